"""The explanation of a credit follows from the journal alone, and its calculation gives the credit's
total."""

from __future__ import annotations

import io
from datetime import date
from fractions import Fraction

import pytest
from msgspec.structs import replace
from rich.console import Console

from cli.audit.explanation_page import print_explanation
from garant.client.status.explanations import Explanation
from garant.events import (
    ClockAdvanced,
    DowntimeCorrected,
    Event,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    State,
    SubscriptionCancelled,
    TargetsObserved,
)
from garant.events.codec import encode
from garant.money import Amount, round_half_up
from garant.time import HOUR, Instant, parse_instant
from services.audit.explanations.explanation import CreditNotInJournal, explain_credit
from services.audit.figures.format_values import format_local_time
from services.sla.checkpoints.credit_revisions import CreditRevision, replay_records
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.figures.credit_calculation import format_fraction
from shared.locales.durations import format_duration
from tests.services.audit.kit.example_journal import (
    BECAUSE,
    OUTAGE,
    UPTIME,
    Recorded,
    changed,
    credits,
    explanation,
    journal,
    october_with_outages,
    started,
    terms,
)

CORRECTION = DowntimeCorrected(
    "shop",
    parse_instant("2026-10-10T20:00:00.000Z"),
    parse_instant("2026-10-11T06:00:00.000Z"),
    "up",
    "customers could work",
    "staff-7",
    parse_instant("2026-11-03T08:00:00.000Z"),
)
CORRECTED = [*october_with_outages(), ("2026-11-03T08:00:00.000Z", CORRECTION)]


def page(history: Recorded, credit: str = OUTAGE) -> str:
    out = io.StringIO()
    print_explanation(Console(file=out, width=100, highlight=False), explanation(history, credit), [])
    return out.getvalue()


def test_an_outage_is_explained_with_its_length_states_reasons_and_terms() -> None:
    found = explanation(october_with_outages())
    assert (found.down_ms, found.counted_ms, found.is_ongoing) == (30 * HOUR, 30 * HOUR, False)
    assert found.starts_at == parse_instant("2026-10-10T00:00:00.000Z")
    assert found.ends_at == parse_instant("2026-10-11T06:00:00.000Z")
    assert [(period.state, period.because) for period in found.target_periods] == [
        ("up", ()),
        ("down", BECAUSE),
    ]
    assert (found.credit.terms, found.terms_used["credited"]) == ("2023-02-02", "outages of more than 24 h")
    assert "24 heures" in found.promise.page
    assert [(change.event, change.origin) for change in found.changes] == [
        (changed("2026-10-10T00:00:00.000Z", "down"), "probe.results/2/2/0"),
        (changed("2026-10-11T06:00:00.000Z", "up"), "probe.results/2/3/0"),
    ]


def test_the_calculation_has_a_step_for_each_started_24_hours_and_is_rounded_once() -> None:
    found = explanation(october_with_outages())
    assert [(step.how, step.exact) for step in found.steps] == [("CHF 1200.00 / 365 days", "240/73")] * 2
    assert [step.what for step in found.steps] == [
        "24 hours no. 1, begun on 2026-10-10",
        "24 hours no. 2, begun on 2026-10-11",
    ]
    assert (found.credit.calculation["exact"], found.credit.total) == ("480/73", Amount(658))


@pytest.mark.parametrize("credit", [OUTAGE, UPTIME])
@pytest.mark.parametrize("rule", ["started-day", "exact", "tiers"])
def test_under_every_rule_the_steps_add_up_to_the_credit(rule: str, credit: str) -> None:
    found = explanation([("2026-09-01T00:00:00.000Z", terms(rule)), *october_with_outages()], credit)
    assert found.credit.terms == f"with-{rule}"
    assert found.credit.total > 0
    total = sum((Fraction(step.exact) for step in found.steps), Fraction(0))
    assert total == Fraction(found.credit.calculation["exact"])
    assert round_half_up(total * 100) == found.credit.total


def test_a_month_separates_what_counts_from_what_was_credited_as_an_outage() -> None:
    found = explanation(october_with_outages(), UPTIME)
    assert found.figures is not None
    assert (found.figures.down_ms, found.counted_ms) == (35 * HOUR, 5 * HOUR)
    assert (found.figures.met, found.figures.uptime_percent) == (False, "95.302")
    assert [(period.state, period.ends_at - period.starts_at) for period in found.target_periods] == [
        ("down", 30 * HOUR),
        ("down", 5 * HOUR),
    ]
    text = page(october_with_outages(), UPTIME)
    assert "30 h of it in outages credited separately" in text
    assert "95.302 %: the promise was missed" in text


def explain_later(history: Recorded, credit: str) -> Explanation:
    """The explanation that the console gives: it knows what came after the credit's last revision, too."""
    records = journal(history)
    revisions = credits(records)[credit]
    replay = replay_records(records, revisions)
    assert replay.entries < len(records)
    projection = SlaProjection(replay.history)
    for record in records[replay.entries :]:
        projection.apply(record.offset, record.value or b"")
    return explain_credit(revisions, replay)


@pytest.mark.parametrize(
    ("state", "starts_at", "ends_at", "down_hours", "counted_hours"),
    [
        ("down", "2026-10-15T00:00:00.000Z", "2026-10-15T03:00:00.000Z", 38, 8),
        ("up", "2026-10-11T02:00:00.000Z", "2026-10-11T06:00:00.000Z", 31, 5),
        ("up", "2026-10-10T00:00:00.000Z", "2026-10-11T06:00:00.000Z", 5, 5),
    ],
)
def test_a_month_is_explained_as_it_is_now_though_a_correction_left_its_credit_the_same(
    state: State, starts_at: str, ends_at: str, down_hours: int, counted_hours: int
) -> None:
    """More downtime of the month, a shorter outage, and none of more than 24 hours any more."""
    corrected = replace(
        CORRECTION, state=state, starts_at=parse_instant(starts_at), ends_at=parse_instant(ends_at)
    )
    found = explain_later([*october_with_outages(), ("2026-11-03T08:00:00.000Z", corrected)], UPTIME)
    assert (found.down_ms, found.counted_ms) == (down_hours * HOUR, counted_hours * HOUR)


def test_the_calculation_of_a_month_fits_its_downtime_though_a_correction_left_it_in_the_same_tier() -> None:
    starts_at = parse_instant("2026-10-15T00:00:00.000Z")
    corrected = replace(CORRECTION, state="down", starts_at=starts_at, ends_at=Instant(starts_at + 10 * HOUR))
    history = [("2026-09-01T00:00:00.000Z", terms("tiers")), *october_with_outages()]
    found = explain_later([*history, ("2026-11-03T08:00:00.000Z", corrected)], UPTIME)
    assert found.counted_ms == 15 * HOUR
    assert [step.how for step in found.steps] == ["uptime 97.986 %, fee CHF 7440/73"]


def test_an_outage_that_ended_after_the_month_closed_is_explained_up_to_its_end() -> None:
    """It ended within the same 24 hours, so the credit has no other revision."""
    history: list[tuple[str, Event]] = [
        *october_with_outages()[:2],
        ("2026-10-30T06:01:00.000Z", changed("2026-10-30T06:00:00.000Z", "down")),
        ("2026-11-01T05:00:00.000Z", TargetsObserved(("shop",), parse_instant("2026-11-01T05:00:00.000Z"))),
        ("2026-11-01T05:31:00.000Z", changed("2026-11-01T05:00:00.000Z", "up")),
    ]
    found = explain_later(history, "S-1/outage/2026-10-30T06:00:00.000Z")
    assert (found.down_ms, found.counted_ms, found.is_ongoing) == (47 * HOUR, 47 * HOUR, False)
    assert found.ends_at == parse_instant("2026-11-01T05:00:00.000Z")


def test_a_correction_is_shown_with_its_reason_its_author_and_the_revision_it_caused() -> None:
    found = explanation(CORRECTED)
    assert [(one.amount, one.total) for one in found.revisions] == [(658, 658), (-658, 0)]
    assert found.revisions[1].cause == "correction by staff-7: customers could work"
    assert [(one.author, one.reason) for one in found.corrections] == [("staff-7", "customers could work")]
    assert [(period.state, period.ends_at - period.starts_at) for period in found.target_periods] == [
        ("up", HOUR),
        ("down", 20 * HOUR),
        ("up", 11 * HOUR),
    ]
    assert (found.down_ms, found.credit.total) == (30 * HOUR, 0)
    assert "the outage when it was credited" in page(CORRECTED)


def test_corrected_time_is_marked_also_where_it_has_only_shortened_the_outage() -> None:
    def stated(start: str, end: str, state: State, imported: bool = False) -> DowntimeCorrected:
        span = parse_instant(f"2026-10-{start}:00:00.000Z"), parse_instant(f"2026-10-{end}:00:00.000Z")
        at = parse_instant("2026-11-02T00:00:00.000Z")
        return DowntimeCorrected("shop", *span, state, "", "anna", at, imported)

    shortened = october_with_outages()
    shortened[3:3] = [("2026-10-11T06:00:00.000Z", stated("11T04", "11T06", "up"))]
    assert "(corrected)" in page(shortened)

    history = october_with_outages()
    both = stated("25T00", "25T20", "down", True), stated("25T02", "25T03", "down")
    history[-2:-2] = [("2026-10-26T00:00:00.000Z", event) for event in both]
    found = explanation(history, UPTIME)
    assert [(one.source, (one.ends_at - one.starts_at) // 3_600_000) for one in found.stated_times] == [
        ("imported", 2),
        ("corrected", 1),
        ("imported", 17),
    ]
    assert found.target_periods[-1].because == (), "these votes were about the outage before"
    assert "(partly corrected)" in page(history, UPTIME)


def test_imported_history_is_named_as_such_and_only_its_longest_outages_are_listed() -> None:
    first = parse_instant("2026-10-20T00:00:00.000Z")
    outages = [
        replace(CORRECTION, state="down", starts_at=Instant(at), ends_at=Instant(at + 60_000), imported=True)
        for at in range(first, first + 30 * HOUR, HOUR)
    ]
    first_entry, *others = october_with_outages()
    text = page([first_entry, *((first_entry[0], one) for one in outages), *others], UPTIME)
    assert "Imported from a former monitor" in text
    assert (text.count("shop down: "), "and 10 shorter ones" in text) == (20, True)
    assert "Corrections by an operator" not in text


def test_what_is_recorded_first_after_a_months_close_is_not_named_as_its_cause() -> None:
    """Here the end of an outage, of another customer's or of this one's, which then revises the credit."""
    closed = "a month closed, or the service window ended"
    other = replace(changed("2026-11-01T05:00:00.000Z", "up"), target="mail")
    history = [*october_with_outages()[:-1], ("2026-11-01T05:00:00.100Z", other)]
    assert [one.cause for one in explanation(history, UPTIME).revisions] == [closed]

    history = [
        *october_with_outages()[:2],
        ("2026-10-29T00:01:00.000Z", changed("2026-10-29T00:00:00.000Z", "down")),
        ("2026-11-01T03:00:00.000Z", TargetsObserved(("shop",), parse_instant("2026-11-01T03:00:00.000Z"))),
        ("2026-11-01T05:00:00.100Z", changed("2026-11-01T04:59:00.000Z", "up")),
    ]
    revisions = explanation(history, "S-1/outage/2026-10-29T00:00:00.000Z").revisions
    assert [one.cause for one in revisions] == [closed, "shop up from 2026-11-01T04:59:00.000Z"]


def test_the_replay_agrees_with_the_topic_to_the_byte_or_says_so() -> None:
    records = journal(CORRECTED)
    revisions = credits(records)[OUTAGE]
    replay = replay_records(records, revisions)
    found = explain_credit(revisions, replay)
    assert (found.replay_agrees, found.replayed_entries) == (True, 9)
    forged = CreditRevision(revisions[0].credit, revisions[0].data.replace(b'"6.58"', b'"9.87"'))
    assert not explain_credit([forged, revisions[1]], replay).replay_agrees
    assert not explain_credit([revisions[1]], replay).replay_agrees


def test_a_credit_that_the_journal_does_not_cause_is_an_error() -> None:
    records = journal(october_with_outages())
    forged = credits(records)[OUTAGE][0].credit
    forged = replace(forged, subscription="S-9", credit=OUTAGE.replace("S-1", "S-9"))
    revisions = [CreditRevision(forged, encode(forged))]
    with pytest.raises(CreditNotInJournal, match="Do not pay it"):
        explain_credit(revisions, replay_records(records, revisions))


def test_a_replay_stops_at_the_entry_that_caused_the_last_revision() -> None:
    records = journal([*october_with_outages(), ("2026-12-01T05:00:00.000Z", ClockAdvanced())])
    assert replay_records(records, credits(records)[OUTAGE]).entries == 4


def test_an_ongoing_outage_is_counted_up_to_the_end_of_the_closed_month() -> None:
    history: list[tuple[str, Event]] = [
        *october_with_outages()[:2],
        ("2026-10-30T00:01:00.000Z", changed("2026-10-30T00:00:00.000Z", "down")),
        ("2026-11-01T03:00:00.000Z", TargetsObserved(("shop",), parse_instant("2026-11-01T03:00:00.000Z"))),
        ("2026-11-01T05:00:00.000Z", ClockAdvanced()),
    ]
    found = explanation(history, "S-1/outage/2026-10-30T00:00:00.000Z")
    assert found.is_ongoing
    assert found.ends_at == parse_instant("2026-10-31T23:00:00.000Z")
    assert "It had not ended" in page(history, found.credit.credit)


@pytest.mark.parametrize(
    ("excluded", "notice_days", "cancelled", "told"),
    [
        (False, 10, False, "no: terms with-started-day count maintenance like any other time"),
        (True, 10, False, "yes"),
        (True, 1, False, "no: announced less than 48 h before"),
        (True, 10, True, "no: cancelled before it began"),
    ],
)
def test_maintenance_says_whether_it_is_excluded_and_why(
    excluded: bool, notice_days: int, cancelled: bool, told: str
) -> None:
    start = parse_instant("2026-10-10T02:00:00.000Z")
    announced = MaintenanceAnnounced(
        "shop", "M-1", start, Instant(start + HOUR), Instant(start - notice_days * 24 * HOUR)
    )
    rule = replace(terms("started-day").terms.uptime.maintenance, excluded=excluded)
    history: list[tuple[str, Event]] = [
        ("2026-09-01T00:00:00.000Z", terms("started-day", maintenance=rule)),
        ("2026-09-30T00:00:00.000Z", announced),
        *october_with_outages(),
    ]
    if cancelled:
        cancellation = MaintenanceCancelled("shop", "M-1", Instant(start - HOUR))
        history.insert(2, ("2026-09-30T01:00:00.000Z", cancellation))
    (found,) = explanation(history).maintenance
    assert found.excluded == told


def test_only_the_targets_of_the_subscription_are_shown() -> None:
    other = replace(changed("2026-10-10T03:00:00.000Z", "down"), target="mail")
    history = [("2026-09-30T22:00:00.000Z", other), *october_with_outages()]
    assert {period.target for period in explanation(history).target_periods} == {"shop"}
    history[1] = ("2026-09-30T22:00:00.000Z", started(targets=("shop", "mail")))
    assert {period.target for period in explanation(history).target_periods} == {"shop", "mail"}


def test_a_month_without_service_is_explained_after_its_credit_was_taken_back() -> None:
    """The subscription was cancelled back to its start, so nothing was measured and the credit goes to 0."""
    cancelled = SubscriptionCancelled("A-1", "S-1", date(2026, 10, 1))
    history = [*october_with_outages(), ("2026-11-05T00:00:00.000Z", cancelled)]
    found = explanation(history, UPTIME)
    assert (found.credit.total, found.target_periods) == (0, ())
    assert "not evaluated" in page(history, UPTIME)


@pytest.mark.parametrize("credit", [OUTAGE, UPTIME])
def test_the_page_fits_100_columns_and_has_what_a_customer_asks_for(credit: str) -> None:
    text = page(CORRECTED, credit)
    assert max(len(line) for line in text.splitlines()) <= 100
    for part in ("The promise", "length", "Terms used", "The calculation", "Corrections", "replay agrees"):
        assert part in text
    assert "Sat 10 Oct 2026 02:00:00 CEST" in text
    assert "tcp:443 refused from geneva, zurich" in text


@pytest.mark.parametrize(
    ("ms", "text"),
    [(0, "0 s"), (30 * HOUR, "30 h"), (3_725_000, "1 h 2 min 5 s"), (86_400_001, "24 h 0.001 s")],
)
def test_durations_are_exact(ms: int, text: str) -> None:
    assert format_duration(ms) == text


def test_local_times_have_their_zone_and_fractions_four_decimals() -> None:
    at = parse_instant("2026-10-25T00:30:00.250Z")
    assert format_local_time(at, "Europe/Zurich") == "Sun 25 Oct 2026 02:30:00.250 CEST"
    assert format_local_time(at + HOUR, "Europe/Zurich") == "Sun 25 Oct 2026 02:30:00.250 CET"
    assert format_fraction(Fraction(240, 73)) == "3.2877"
