"""What the status page makes of events: statuses, changes, outages, maintenance, and missing reports."""

from __future__ import annotations

import cProfile
from datetime import date
from pathlib import Path
from typing import Any

import pytest

from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from garant.events import DowntimeCorrected, Evidence, TargetsObserved, TargetStateChanged
from garant.events.codec import encode
from garant.events.origin import Origin
from garant.events.terms import terms_event
from garant.time import HOUR, MINUTE
from services.status.page.content.model import FailureCause
from services.status.page.history.projection import UnusableRecord
from services.status.page.history.target_history import failure_cause
from services.status.page.rendering.page_folder import PageFolder
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES
from tests.services.sla.kit.story import (
    When,
    announced,
    corrected,
    instant,
    maintenance_cancelled,
    observed,
    published,
    state,
    terms_with,
)
from tests.services.status.kit.projected_page import ProjectedPage, changes_of

UP, DOWN, UNMEASURED, SILENT = (
    UptimeStatus.UP,
    UptimeStatus.DOWN,
    UptimeStatus.UNMEASURED,
    UptimeStatus.SILENT,
)
EXCLUDING = published(terms_with(excluded=True), "t", "2026-01-01")
"""Terms by which announced maintenance does not count."""


def down(at: When, *errors: str | None, target: str = "app", confirmed: When | None = None) -> Any:
    """A state that agents gave these reasons for."""
    because = tuple(Evidence("tcp:443", f"inner-{number}", error) for number, error in enumerate(errors))
    return TargetStateChanged(target, instant(at), "down", instant(confirmed or at), because)


def shop(*events: Any) -> ProjectedPage:
    """A page of the component "shop" with the target "app"."""
    return ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00").record(*events)


def shop_of_two(*events: Any) -> ProjectedPage:
    """The component has the targets "app" and "db", both up since midnight."""
    page = ProjectedPage({"shop": ("app", "db")}, "2026-11-20 00:00")
    return page.record(state("2026-11-20 00:00", "up"), state("2026-11-20 00:00", "up", "db"), *events)


def test_a_component_without_any_report_is_silent() -> None:
    site = shop().at("2026-11-20 12:00")
    component = site.components["shop"]
    assert (site.silent, site.last_report_at) == (True, None)
    assert (component.status, component.since, component.as_of) == (SILENT, None, None)
    assert (component.days, component.months, component.outages) == ((), (), ())


def test_each_change_has_its_cause_and_when_it_was_confirmed() -> None:
    page = shop(
        state("2026-11-20 00:00", "up"),
        down("2026-11-20 10:00", "timeout", "refused", "timeout", confirmed="2026-11-20 10:02"),
        state("2026-11-20 10:30", "up"),
        observed("2026-11-20 11:00"),
    )
    site = page.at("2026-11-20 11:00")
    assert changes_of(site) == [
        (instant("2026-11-20 00:00"), SILENT, UP),
        (instant("2026-11-20 10:00"), UP, DOWN),
        (instant("2026-11-20 10:30"), DOWN, UP),
    ]
    (change,) = [one for month in site.changes.values() for one in month if one.status is DOWN]
    assert (change.confirmed_at, change.corrected) == (instant("2026-11-20 10:02"), False)
    assert change.causes == (FailureCause.REFUSED, FailureCause.TIMEOUT)


def test_an_outage_is_shown_at_once_and_keeps_its_id_until_it_is_over() -> None:
    page = shop(state("2026-11-20 00:00", "up"), observed("2026-11-20 10:00"))
    page.at("2026-11-20 10:29")
    page.record(down("2026-11-20 10:30", "refused"))
    component = page.component("2026-11-20 10:31")
    assert (component.status, component.since) == (DOWN, instant("2026-11-20 10:30"))
    (outage,) = component.outages
    assert (outage.starts_at, outage.ends_at, outage.down_ms) == (instant("2026-11-20 10:30"), None, MINUTE)
    assert outage.causes == (FailureCause.REFUSED,)
    page.record(observed("2026-11-20 11:00"))
    (lasting,) = page.component("2026-11-20 11:00").outages
    assert (lasting.id, lasting.ends_at, lasting.down_ms) == (outage.id, None, 30 * MINUTE)
    page.record(state("2026-11-20 11:15", "up"))
    (over,) = page.component("2026-11-20 11:16").outages
    assert (over.id, over.ends_at, over.down_ms) == (outage.id, instant("2026-11-20 11:15"), 45 * MINUTE)


def test_a_short_unmeasured_time_between_downtimes_is_part_of_one_outage() -> None:
    page = shop(
        state("2026-11-20 00:00", "up"),
        down("2026-11-20 10:00", "timeout"),
        state("2026-11-20 11:00", "unmeasured"),
        down("2026-11-20 12:00", "dns: no such name"),
        observed("2026-11-20 13:00"),
    )
    assert page.statuses("2026-11-20 13:00") == [UP, DOWN]
    (outage,) = page.component("2026-11-20 13:00").outages
    assert (outage.down_ms, outage.causes) == (3 * HOUR, (FailureCause.TIMEOUT, FailureCause.NAME))


def test_a_restart_adds_no_change_but_is_in_the_figures() -> None:
    page = shop(state("2026-11-20 00:00", "up"), state("2026-11-20 10:00", "unmeasured"))
    assert page.statuses("2026-11-20 10:01") == [UP]
    component = page.record(state("2026-11-20 10:02", "up")).component("2026-11-20 10:05")
    assert page.statuses("2026-11-20 10:05") == [UP]
    assert (component.since, component.days[-1].figure.unmeasured_ms) == (
        instant("2026-11-20 00:00"),
        2 * MINUTE,
    )
    page.record(state("2026-11-20 10:10", "unmeasured"), down("2026-11-20 10:11", "refused"))
    assert changes_of(page.at("2026-11-20 10:12"))[1:] == [(instant("2026-11-20 10:11"), UP, DOWN)]
    page.record(state("2026-11-20 10:15", "up"), state("2026-11-20 10:20", "unmeasured"))
    assert page.statuses("2026-11-20 10:23") == [UP, DOWN, UP, UNMEASURED]
    page.record(state("2026-11-20 10:23", "up"))
    assert page.statuses("2026-11-20 10:24") == [UP, DOWN, UP, UNMEASURED, UP]


def test_unmeasured_time_is_neither_up_nor_down() -> None:
    page = shop(state("2026-11-20 00:00", "up"), state("2026-11-20 10:00", "unmeasured"))
    component = page.record(observed("2026-11-20 11:00")).component("2026-11-20 11:00")
    assert (component.status, component.since) == (UNMEASURED, instant("2026-11-20 10:00"))
    assert (component.days[-1].figure.unmeasured_ms, component.outages) == (HOUR, ())


def test_a_component_is_down_while_any_of_its_targets_is() -> None:
    page = shop_of_two(
        *(down("2026-11-20 10:00", "refused"), down("2026-11-20 10:10", "timeout", target="db")),
        *(state("2026-11-20 10:20", "up"), state("2026-11-20 10:30", "up", "db")),
        *(observed("2026-11-20 11:00"), observed("2026-11-20 11:00", "db")),
    )
    (outage,) = page.component("2026-11-20 11:00").outages
    assert (outage.down_ms, outage.causes) == (30 * MINUTE, (FailureCause.REFUSED, FailureCause.TIMEOUT))
    assert page.statuses("2026-11-20 11:00") == [UP, DOWN, UP]


def test_an_observation_of_many_targets_means_one_of_each() -> None:
    page, same = shop_of_two(), shop_of_two()
    page.record(TargetsObserved(("inner-db", "db", "app"), instant("2026-11-20 11:00")))
    same.record(observed("2026-11-20 11:00", "db"), observed("2026-11-20 11:00"))
    assert page.at("2026-11-20 11:10") == same.at("2026-11-20 11:10")
    assert page.component("2026-11-20 11:10").as_of == instant("2026-11-20 11:00")


@pytest.mark.slow
def test_pages_are_not_written_for_an_hour_in_which_nothing_happened(tmp_path: Path) -> None:
    """Neither is the page told to hurry, nor does any page of a component show anything new."""
    names = [f"t{number}" for number in range(50)]
    page = ProjectedPage({name: (name,) for name in names}, "2026-11-20 00:00")
    page.record(*(state("2026-11-20 00:00", "up", name) for name in names))
    folder = PageFolder(tmp_path)
    folder.write(page.at("2026-11-20 01:00"))

    hour = encode(TargetsObserved(tuple(names), instant("2026-11-20 01:00")))
    assert not page.projection.apply(UPTIME_CHANGES, 0, len(names), hour)
    written = folder.write(page.at("2026-11-20 01:00"))

    assert page.component("2026-11-20 01:00", "t7").as_of == instant("2026-11-20 01:00")
    assert [path for path in written if not path.startswith("api/")] == []


def test_a_report_after_a_long_silence_is_shown_at_once() -> None:
    page = shop(state("2026-11-20 00:00", "up"))
    assert page.component("2026-11-20 02:00").status is SILENT
    observation = encode(TargetsObserved(("app",), instant("2026-11-20 02:00")))
    assert page.projection.apply(UPTIME_CHANGES, 0, 1, observation)
    assert page.component("2026-11-20 02:00").status is UP


def test_a_target_keeps_its_state_until_its_hourly_report_is_overdue() -> None:
    page = shop_of_two(observed("2026-11-20 11:00"), observed("2026-11-20 10:00", "db"))
    component = page.component("2026-11-20 11:10")
    assert page.statuses("2026-11-20 11:10") == [UP]
    assert (component.status, component.as_of) == (UP, instant("2026-11-20 11:00"))
    assert component.days[-1].figure.window_ms == 11 * HOUR + 10 * MINUTE
    page.record(observed("2026-11-20 12:00"))
    component = page.component("2026-11-20 12:00")
    assert (component.status, component.since) == (UNMEASURED, instant("2026-11-20 10:00"))
    assert page.statuses("2026-11-20 12:00") == [UP, UNMEASURED]
    assert component.days[-1].figure.unmeasured_ms == 2 * HOUR


def test_after_ninety_minutes_without_a_report_the_page_is_silent() -> None:
    page = shop(state("2026-11-20 00:00", "up"), observed("2026-11-20 10:00"))
    site = page.at("2026-11-20 11:30")
    assert (site.silent, site.components["shop"].status) == (False, UP)
    site = page.at("2026-11-20 11:31")
    component = site.components["shop"]
    assert (site.silent, site.last_report_at) == (True, instant("2026-11-20 10:00"))
    assert (component.status, component.since) == (SILENT, instant("2026-11-20 10:00"))
    site = page.record(observed("2026-11-20 12:00")).at("2026-11-20 12:00")
    component = site.components["shop"]
    assert (site.silent, component.status, component.since) == (False, UP, instant("2026-11-20 00:00"))


def test_a_correction_changes_the_history_and_is_marked() -> None:
    page = shop(
        state("2026-11-20 00:00", "up"),
        down("2026-11-21 10:00", "timeout"),
        state("2026-11-21 12:00", "up"),
        observed("2026-11-22 00:00"),
    )
    (before,) = page.component("2026-11-22 00:10").outages
    page.record(corrected("2026-11-21 11:00", "2026-11-21 12:00", "up", "2026-11-23 09:00"))
    site = page.at("2026-11-22 00:11")
    (outage,) = site.components["shop"].outages
    assert (outage.down_ms, outage.corrected, outage.id) == (HOUR, True, before.id)
    changes = [one for month in site.changes.values() for one in month]
    assert [(one.at, one.status, one.corrected) for one in changes] == [
        (instant("2026-11-21 11:00"), UP, True),
        (instant("2026-11-21 10:00"), DOWN, False),
        (instant("2026-11-20 00:00"), UP, False),
    ]
    assert changes[0].confirmed_at == instant("2026-11-23 09:00")
    page.record(corrected("2026-11-21 10:00", "2026-11-21 12:00", "up"))
    assert page.component("2026-11-22 00:12").outages == ()
    assert page.statuses("2026-11-22 00:12") == [UP]


def test_maintenance_is_announced_running_and_done() -> None:
    page = shop(state("2026-11-20 00:00", "up"), announced("2026-11-21 10:00", "2026-11-21 12:00"))
    phases = []
    for now in ("2026-11-21 09:59", "2026-11-21 10:00", "2026-11-21 11:59", "2026-11-21 12:00"):
        site = page.at(now)
        (window,) = site.maintenance
        phases.append((window.phase, site.components["shop"].maintenance_now))
    running = (Phase.RUNNING, True)
    assert phases == [(Phase.ANNOUNCED, False), running, running, (Phase.DONE, False)]
    assert (window.components, window.excluded) == (("shop",), False)
    assert "M-1" not in window.id


def test_maintenance_that_is_cancelled_while_it_runs_is_done_then() -> None:
    page = shop(
        announced("2026-11-21 10:00", "2026-11-21 12:00", name="M-1"),
        announced("2026-11-22 10:00", "2026-11-22 12:00", name="M-2"),
        maintenance_cancelled("2026-11-21 09:00", "M-1"),
        maintenance_cancelled("2026-11-22 11:00", "M-2"),
    )
    second, first = page.at("2026-11-22 11:30").maintenance
    assert (first.phase, first.ends_at) == (Phase.CANCELLED, instant("2026-11-21 12:00"))
    assert (second.phase, second.ends_at) == (Phase.DONE, instant("2026-11-22 11:00"))


def test_maintenance_of_several_components_is_shown_once() -> None:
    page = ProjectedPage({"shop": ("app",), "desk": ("app", "db"), "mail": ("mx",)}, "2026-11-20 00:00")
    page.record(
        announced("2026-11-21 10:00", "2026-11-21 12:00"),
        announced("2026-11-21 10:00", "2026-11-21 13:00", target="db"),
        announced("2026-11-21 10:00", "2026-11-21 12:00", name="M-9", target="not-public"),
    )
    (window,) = page.at("2026-11-20 00:00").maintenance
    assert (window.components, window.ends_at) == (("shop", "desk"), instant("2026-11-21 13:00"))


def test_maintenance_is_announced_anew_when_its_times_change_and_not_when_they_are_repeated() -> None:
    page = ProjectedPage({"shop": ("app", "db")}, "2026-11-20 00:00")
    first, second = ("2026-11-21 10:00", "2026-11-21 12:00"), ("2026-11-22 10:00", "2026-11-22 12:00")

    def announced_at(*recorded: Any) -> int:
        (window,) = page.record(*recorded).at("2026-11-20 00:00").maintenance
        return window.announced_at

    page.record(announced(*first, "2026-11-01 10:00"))
    assert announced_at(announced(*first, "2026-11-01 10:01", target="db")) == instant("2026-11-01 10:01")
    again = [announced(*first, "2026-11-02 10:00", target=one) for one in ("app", "db")]
    assert announced_at(*again) == instant("2026-11-01 10:01")
    for times, at in ((second, "2026-11-03 10:00"), (first, "2026-11-04 10:00")):
        assert announced_at(announced(*times, at, target="db")) == instant(at)
    cancelled = maintenance_cancelled("2026-11-05 10:00", target="db")
    resumed = announced(*first, "2026-11-06 10:00", target="db")
    assert announced_at(cancelled, resumed) == instant("2026-11-06 10:00")


def test_maintenance_is_excluded_if_the_terms_say_so_and_it_was_announced_in_time() -> None:
    page = shop(
        announced("2026-11-21 10:00", "2026-11-21 12:00", "2026-11-19 10:00", name="M-1"),
        announced("2026-11-22 10:00", "2026-11-22 12:00", "2026-11-20 10:01", name="M-2"),
    )
    page.record(EXCLUDING, at="2026-11-20 00:00")
    second, first = page.at("2026-11-20 12:00").maintenance
    assert (first.excluded, second.excluded) == (True, False)


def test_downtime_in_excluded_maintenance_is_shown_and_counts_for_no_outage() -> None:
    page = shop(state("2026-11-20 00:00", "up"), announced("2026-11-21 10:00", "2026-11-21 12:00"))
    page.record(EXCLUDING, at="2026-11-20 00:10")
    page.record(observed("2026-11-21 10:00"), down("2026-11-21 10:30", "refused"))
    component = page.component("2026-11-21 10:31")
    assert (component.status, component.since) == (DOWN, instant("2026-11-21 10:30"))
    assert (component.maintenance_now, component.outages) == (True, ())


def test_events_that_the_sla_service_rejects_change_nothing() -> None:
    page = shop(state("2026-11-20 00:00", "up"), observed("2026-11-20 10:00"))
    page.record(published(terms_with(), "t", "2026-01-01"), at="2026-11-20 10:10")
    before = page.at("2026-11-20 10:10")
    page.record(
        corrected("2026-11-20 09:00", "2026-11-20 08:00", "down"),
        announced("2026-11-21 12:00", "2026-11-21 10:00"),
        maintenance_cancelled("2026-11-21 12:00", "M-7"),
    )
    too_late = published(terms_with(), "late", "2026-11-01")
    page.record(too_late, at="2026-11-20 10:10")
    assert [one.version for one in page.projection.state.terms.versions] == ["t"]
    assert page.at("2026-11-20 10:10") == before


def test_a_record_published_twice_is_applied_once() -> None:
    page = shop(state("2026-11-20 00:00", "up"))

    def apply(offset: int, event: Any, index: int) -> bool:
        headers = [("origin", str(Origin("probe.results", 0, 7, index)).encode())]
        return page.projection.apply(UPTIME_CHANGES, 0, offset, encode(event), headers, 0)

    assert apply(1, state("2026-11-20 01:00", "down"), 0)
    assert apply(2, state("2026-11-20 02:00", "up"), 1)
    assert not apply(3, state("2026-11-20 01:00", "up"), 0)
    assert not apply(4, state("2026-11-20 03:00", "down"), 1)
    assert page.component("2026-11-20 02:30").status is UP
    assert page.projection.positions == {"uptime.changes/0": 5}
    terms_origin = [("origin", str(Origin("probe.results", 0, 1_000)).encode())]
    page.projection.apply(TERMS_EVENTS, 0, 0, encode(EXCLUDING), terms_origin, 0)
    assert apply(5, state("2026-11-20 04:00", "down"), 2)  # each topic has origins of its own


@pytest.mark.parametrize(
    ("data", "headers"),
    [
        (b"", []),
        (b"\xff\xfe", []),
        (b"[" * 100_000, []),
        (b'{"type":"TargetObserved"}', []),
        (b'{"type":"Nonsense","target":"app"}', []),
        (encode(state("2026-11-20 01:00", "down")), [("origin", b"\xff")]),
        (encode(state("2026-11-20 01:00", "down")), [("origin", b"no place")]),
        (encode(EXCLUDING), []),  # it belongs on another topic
    ],
)
def test_an_unusable_record_is_skipped(data: bytes, headers: Any) -> None:
    page = shop(state("2026-11-20 00:00", "up"))
    before = page.at("2026-11-20 00:10")
    with pytest.raises(UnusableRecord):
        page.projection.apply(UPTIME_CHANGES, 0, 1, data, headers, 0)
    assert page.at("2026-11-20 00:10") == before
    assert page.projection.positions == {"uptime.changes/0": 2}
    assert page.record(state("2026-11-20 00:05", "down")).component("2026-11-20 00:10").status is DOWN


def test_events_of_any_date_break_nothing() -> None:
    page = shop(state("1970-01-02 00:00", "up"), state("2099-12-30 00:00", "down"))
    page.record(corrected("1970-01-02 00:00", "2099-12-30 00:00", "up"))
    page.record(announced("1970-01-02 00:00", "2099-12-30 00:00"))
    component = page.record(observed("2026-11-20 10:00")).component("2026-11-20 10:10")
    assert component.status in (UP, DOWN)
    assert len(component.days) == 90


def test_nothing_is_shown_of_a_target_that_is_not_public() -> None:
    page = shop(state("2026-11-20 00:00", "up"), down("2026-11-20 00:00", "timeout", target="inner-db"))
    shown = repr(page.at("2026-11-20 00:10"))
    assert "app" not in shown
    assert "inner" not in shown


def test_a_change_of_one_component_leaves_the_others_untouched() -> None:
    page = ProjectedPage({f"c{number}": (f"t{number}",) for number in range(5)}, "2026-11-20 00:00")
    for number in range(5):
        page.record(state("2026-11-18 00:00", "up", f"t{number}"), observed("2026-11-20 10:00", f"t{number}"))
    before = page.at("2026-11-20 10:10").components
    page.record(down("2026-11-20 10:05", "refused", target="t3"))
    after = page.at("2026-11-20 10:10").components
    assert [name for name in before if after[name] is not before[name]] == ["c3"]
    days = zip(before["c3"].days, after["c3"].days, strict=True)
    assert [old is new for old, new in days] == [True, True, False]


def test_components_are_refreshed_one_at_a_time() -> None:
    targets = {f"c{number}": (f"t{number}",) for number in range(5)}
    events = [down("2026-11-20 10:05", "refused", target=f"t{number}") for number in range(5)]
    page = ProjectedPage(targets, "2026-11-20 00:00").record(*events)
    now = instant("2026-11-20 10:10")
    assert len(list(page.projection.refresh(now))) == 5
    assert len(list(page.projection.refresh(now))) == 0
    assert page.at(now) == ProjectedPage(targets, "2026-11-20 00:00").record(*events).at(now)


def test_first_terms_in_another_time_zone_move_every_day() -> None:
    page = shop(state("2026-11-20 00:00", "up"), observed("2026-11-21 12:00"))
    assert [one.day.day for one in page.component("2026-11-21 12:00").days] == [20, 21]
    page.record(
        terms_event("t", date(2027, 1, 1), False, terms_with(zone="Asia/Tokyo")), at="2026-11-21 12:00"
    )
    site = page.at("2026-11-21 12:00")
    assert site.zone == "Asia/Tokyo"
    hours = {one.day.day: one.figure.window_ms / HOUR for one in site.components["shop"].days}
    assert hours == {20: 24, 21: 20}


def test_terms_in_another_time_zone_move_no_day() -> None:
    """The SLA service rejects them, so the page has to do the same."""
    page = shop(state("2026-11-20 00:00", "up"), observed("2026-11-21 12:00"))
    before = page.at("2026-11-21 12:00")
    page.record(published(terms_with(zone="Asia/Tokyo"), "t", "2026-01-01"), at="2026-11-21 12:00")
    assert page.at("2026-11-21 12:00") == before


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        ("refused", FailureCause.REFUSED),
        ("timeout", FailureCause.TIMEOUT),
        ("network down", FailureCause.UNREACHABLE),
        ("dns: no answer", FailureCause.NAME),
        ("tls: certificate expired", FailureCause.SECURITY),
        ("status 503", FailureCause.ANSWER),
        ("closed without an answer", FailureCause.ANSWER),
        ("body stalled", FailureCause.TIMEOUT),
        ("body cut short", FailureCause.ANSWER),
        ("redirect loop", FailureCause.ANSWER),
        ("http2 error", FailureCause.ANSWER),
        ("required text missing", FailureCause.ANSWER),
        ("db7.inner.example said no", FailureCause.OTHER),
        (None, FailureCause.OTHER),
    ],
)
def test_causes_are_public_words_without_inner_names(error: str | None, cause: FailureCause) -> None:
    assert failure_cause(error) is cause


def test_the_cause_is_other_only_if_nothing_says_more() -> None:
    for errors, cause in (((None, "timeout"), FailureCause.TIMEOUT), ((None,), FailureCause.OTHER)):
        page = shop(state("2026-11-20 00:00", "up"), down("2026-11-20 10:00", *errors))
        assert page.component("2026-11-20 10:01").outages[0].causes == (cause,)


@pytest.mark.parametrize(("stated", "imported"), [("down", False), ("unmeasured", False), ("down", True)])
def test_the_work_grows_only_in_proportion_to_corrected_outages(stated: Any, imported: bool) -> None:
    def count_calls(outages: int) -> int:
        page = shop()
        for number in range(outages):
            start = instant(instant("2026-11-10 00:00") + number * 10 * MINUTE)
            end = instant(start + MINUTE)
            page.record(down(start, "reported by Gatus"), TargetStateChanged("app", end, "up", end, ()))
            page.record(DowntimeCorrected("app", start, end, stated, "why", "olga", end, imported))
        with cProfile.Profile() as profile:
            page.at("2026-11-20 00:00")
        return sum(function.callcount for function in profile.getstats())

    assert count_calls(200) < 4 * count_calls(50)
