"""What an import publishes, in which order, and the credits that its preview shows."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise

from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from cli.outages import review
from cli.outages.credit_report import print_credits
from garant.events.codec import encode
from garant.terms import Exact
from garant.time import DAY, HOUR, MINUTE
from services.audit.previews.credit_preview import preview_partition
from services.sla.projections.measures.subscriptions import all_targets
from services.status.page.rendering.feeds import _subjects
from services.status.page.subscribers.announcements import find_announcements
from services.status.registry.outage_import.batches import divide_into_batches
from services.status.registry.outage_import.plan import plan_import
from shared.imports.outages.run_import import KeptSpan
from shared.imports.outages.spans import ObservedSpan, correction_event
from tests.services.sla.kit.held_batches import restarted, wait
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    corrected,
    granted,
    instant,
    months,
    observed,
    published,
    started,
    state,
    terms_with,
    totals,
)
from tests.services.status.kit.projected_page import ProjectedPage

START, END, NOW = (int(instant(f"2026-{day} 00:00")) for day in ("10-01", "12-01", "12-10"))


def history(*outages, target="app", end=END):
    """October and November: up except for `outages`, each a start in hours and a length in ms."""
    edges = [edge for hours, ms in outages for edge in (START + hours * HOUR, START + hours * HOUR + ms)]
    pairs = enumerate(pairwise([START, *edges, end]))
    return [ObservedSpan(target, *span, "down" if number % 2 else "up") for number, span in pairs]


def customers(*targets):
    story = Story().at(NOW)
    for number, own in enumerate(targets or [("app",)], 1):
        story.record(started(f"S-{number}", f"A-{number}", own, starts_on="2026-10-01"))
    return story


class Importer:
    def __init__(self, story):
        self.story, self.imported = story, set()

    def plan(self, spans):
        known = self.story.projection.history
        return plan_import(spans, known.targets, known.terms, self.imported, self.story.now)

    def events(self, spans):
        return [correction_event(one, self.story.now) for one in self.plan(spans).corrections]

    def batches(self, spans):
        """The events as `preview_import` makes them, which plans on a copy with what is held."""
        known, copy = self.story.projection.history, restarted(self.story)
        copy.projection.release_corrections()
        plan = plan_import(spans, copy.projection.history.targets, known.terms, self.imported, self.story.now)
        subscribed = map(all_targets, known.subscriptions.values())
        divided = divide_into_batches(plan.corrections, subscribed, str(len(self.story.entries)), known.held)
        return [correction_event(one, self.story.now) for one in divided]

    def run(self, spans, most=None, in_batches=False):
        events = (self.batches if in_batches else self.events)(spans)[:most]
        self.imported |= {(one.target, one.starts_at, one.ends_at, one.at) for one in events}
        return self.story.record(*events)


def preview(story, *events):
    return preview_partition(story.projection, events, story.now)


def shown(found):
    return [(one.credit, one.kind, one.before, one.after) for one in found.changes]


def test_a_short_outage_costs_nothing_with_its_period_and_a_month_without():
    story = customers()
    assert not granted(Importer(story).run(history((100, 5 * MINUTE))))
    alone = preview(customers(), corrected(START + 100 * HOUR, START + 100 * HOUR + 5 * MINUTE, "down"))
    assert shown(alone) == [("S-1/uptime/2026-10", "new", 0, 329)]
    assert [one.uptime_percent for one in alone.due_to_gaps] == ["0.000"]


OUTAGES = st.lists(
    st.tuples(st.integers(0, 27).map(lambda n: 50 * n), st.integers(1, 48 * 60).map(lambda n: n * MINUTE)),
    max_size=6,
    unique_by=lambda one: one[0],
).map(sorted)


@settings(max_examples=40, derandomize=True)
@given(OUTAGES, st.integers(0, 7), st.booleans())
def test_an_interrupted_import_never_overpays_and_ends_as_if_garant_had_measured(outages, most, is_exact):
    terms = published(terms_with(uptime_credit=Exact() if is_exact else None))
    spans, story, measured = history(*outages), customers(), Story()
    story.record(terms)
    importer = Importer(story)
    revisions = granted([*importer.run(spans, most), *importer.run(spans)])
    assert all(one.amount > 0 for one in revisions)
    assert importer.plan(spans).corrections == []
    measured.record(terms, started(starts_on="2026-10-01"))
    measured.observe(START, END, *((one.starts_at, one.ends_at) for one in spans if one.state == "down"))
    measured.pass_time(NOW)
    assert totals(story.emitted) == totals(measured.emitted)


def test_a_common_outage_of_several_targets_is_granted_once():
    spans = [*history((5, HOUR), (101, 30 * HOUR), target="a"), *history((100, 2 * HOUR), target="b")]
    story = customers(("a", "b"))
    story.record(published(terms_with(uptime_credit=Exact())))
    assert all(one.amount > 0 for one in granted(Importer(story).run(spans)))
    assert list(totals(story.emitted)) == ["S-1/outage/2026-10-05T02:00:00.000Z", "S-1/uptime/2026-10"]


JOINED = [*history((100, 20 * HOUR), target="a"), *history((115, 20 * HOUR), target="b")]
"""Each target alone breaks the month; together they are one long outage, which has its own credit."""
JOINED_CREDIT = "S-1/outage/2026-10-05T02:00:00.000Z"


@settings(max_examples=20, derandomize=True, deadline=None)
@given(OUTAGES, OUTAGES, OUTAGES, st.integers(0, 7))
def test_a_file_and_its_correction_revise_everything_once_even_if_they_are_resumed(a, b, mended, most):
    batched, single = (customers(("a",), ("a", "b"), ("b",)) for _ in range(2))
    importer, one_by_one = Importer(batched), Importer(single)
    for outages in a, mended:
        spans = [*history(*outages, target="a"), *history(*b, target="b")]
        emitted = [*importer.run(spans, most, True), *importer.run(spans, None, True)]
        assert batched.projection.history.held is None
        revised = [(one.subscription, one.month) for one in months(emitted)]
        assert set(Counter([*revised, *(one.credit for one in granted(emitted))]).values()) <= {1}
        one_by_one.run(spans)
        assert totals(batched.emitted) == totals(single.emitted)


def test_only_targets_that_subscriptions_link_share_a_batch():
    story = customers(("a", "c", "shared"), ("c", "e"), ("b", "shared"))
    events = Importer(story).batches([one for name in "abcde" for one in history((5, HOUR), target=name)])
    assert [(one.target, one.batch.size) for one in events if one.state == "up"] == [
        *((name, 6) for name in "ace"),
        *((name, 2) for name in "bd"),
    ]


def test_the_preview_after_an_interruption_shows_what_follows_from_both_parts():
    story = customers(("a", "b"))
    importer = Importer(story)
    importer.run(JOINED, 3, True)
    assert shown(preview(restarted(story), corrected(START, START + HOUR, "up", target="b"))) == []
    other_file = [*JOINED[:3], *history((115, 20 * HOUR), (800, MINUTE), target="b")]
    found = preview(restarted(story), *importer.batches(other_file))
    assert (shown(found), importer.run(other_file, None, True)) == ([(JOINED_CREDIT, "new", 0, 658)], [])
    assert [one.credit for one in granted(wait(story))] == [JOINED_CREDIT]


def test_without_batches_a_credit_that_no_order_avoids_is_shown_as_temporary():
    story = customers(("a", "b"))
    outage, month = preview(story, *Importer(story).events(JOINED)).changes
    assert (outage.kind, outage.after) == ("new", 658)
    assert (month.kind, month.after, month.highest) == ("temporary", 0, 329)


def test_what_was_measured_or_corrected_is_kept_and_reported():
    story, since = customers(), START + 40 * DAY
    story.record(state(since, "up"), observed(NOW - MINUTE), corrected(START, START + HOUR, "unmeasured"))
    plan = Importer(story).plan(history((41 * 24, 30 * HOUR), end=NOW))
    assert plan.corrections == [ObservedSpan("app", START + HOUR, since, "up")]
    assert plan.targets[0].kept == [
        KeptSpan(START, START + HOUR, "corrected", HOUR),
        KeptSpan(since, NOW, "measured", 30 * HOUR),
    ]


def test_a_mended_file_replaces_the_earlier_import():
    story = customers()
    importer = Importer(story)
    importer.run(history((100, 50 * HOUR), (800, 5 * HOUR)))
    mended = history((100, 30 * HOUR))
    assert importer.plan(mended).targets[0].replaced_ms == 25 * HOUR
    assert shown(preview(story, *importer.events(mended))) == [
        ("S-1/outage/2026-10-05T02:00:00.000Z", "changed", 986, 658),
        ("S-1/uptime/2026-11", "withdrawn", 329, 0),
    ]


def test_customers_that_come_after_the_outages_have_their_credits_shown():
    story = Story().at(NOW)
    Importer(story).run(history((800, 5 * HOUR)))
    found = preview(story, started(starts_on="2026-10-01"), started(starts_on="2026-10-01"))
    assert shown(found) == [("S-1/uptime/2026-11", "new", 0, 329)]
    assert found.rejected == ["subscription S-1 has already started"]


def test_the_credit_of_an_open_month_is_shown_as_expected():
    story = customers()
    events = Importer(story).events(history((63 * 24, 5 * HOUR), end=NOW))
    found = preview(story, *events)
    assert shown(found) == [("S-1/uptime/2026-12", "expected", 0, 329)]
    assert [(one.difference, one.expected) for one in found.totals] == [(0, 329)]
    later = customers()
    later.record(*events)
    later.observe(NOW, "2027-01-02 00:00")
    assert totals(later.emitted) == {"S-1/uptime/2026-12": "3.29"}


def test_the_status_page_counts_imported_history_but_announces_none_of_it():
    spans = history((100, 5 * HOUR), (69 * 24, HOUR), end=NOW)
    events = [replace(one, imported=True) for one in Importer(customers()).events(spans)]
    page = ProjectedPage({"shop": ["app"]}, NOW)
    site = page.record(state(NOW, "up"), observed(NOW + HOUR), *events).at(NOW + HOUR)
    shop = site.components["shop"]
    assert [one.down_ms for one in shop.outages] == [HOUR, 5 * HOUR]
    assert [one.figure.uptime_percent for one in shop.months[1:]] == ["100.000", "99.328"]
    assert not any(one.corrected for one in (*shop.outages, *shop.months, *shop.days))
    assert (list(find_announcements(site, 0)), list(_subjects(site))) == ([], [])
    site = page.record(state(NOW + HOUR, "down")).at(NOW + HOUR)
    assert [one.kind for one in find_announcements(site, 0)] == ["change"]


def test_a_correction_that_is_not_imported_keeps_its_bytes():
    assert b"imported" not in encode(corrected(START, END, "up"))


def test_the_preview_says_that_ended_subscriptions_get_credit_notes(capsys):
    story = customers(("app",), ("app",), ("app",))
    story.record(cancelled("2026-12-01", "S-1", "A-1"), cancelled("2027-01-01", "S-2", "A-2"))
    found = preview(story, *Importer(story).events(history((100, 10 * HOUR))))
    assert (found.credited, [one.subscription for one in found.refunded]) == ({"S-1", "S-2", "S-3"}, ["S-1"])
    print_credits(found)
    assert "have ended: 1. If Garant issues your invoices, it issues and emails" in capsys.readouterr().out


def test_the_preview_points_out_outages_of_more_than_three_days(capsys):
    review.print_plan(Importer(customers()).plan(history((2, 3 * DAY), (242, 4 * DAY))), ())
    (line,) = (one for one in capsys.readouterr().out.splitlines() if one.startswith("app: "))
    assert line.startswith("app: down for 4 days from 2026-10-11T00:00:00.000Z; check")
