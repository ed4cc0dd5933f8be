"""Suggested corrections and conditions of the locations that report over HTTPS, without Kafka."""

from __future__ import annotations

from typing import Any
from unittest.mock import patch

import pytest

from garant.errors import InvalidRequest
from garant.events import (
    AgentCondition,
    Check,
    DowntimeCorrected,
    LocationConfigured,
    LocationHeard,
    MonitorReported,
    ReportedChange,
    TargetConfigured,
    TargetStateChanged,
)
from garant.time import HOUR, MINUTE, parse_instant
from services.status.alerts.conditions.finders import find_in_events
from services.status.page.history import target_history
from services.status.page.history.projection import ConfiguredTarget
from services.status.page.history.target_history import TargetHistory, apply_event
from services.status.registry.locations import suggestions
from services.status.registry.locations.changes import apply_change
from services.status.registry.locations.findings import find_in_locations, list_agents_conditions
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.targets.latest_results import LatestResults
from shared.conditions.collect import collect_conditions
from shared.conditions.declarations import group_findings, read_declarations
from shared.conditions.wording import word_case
from shared.locales.locale import Locale
from shared.locations.heard import HeardLocations
from shared.locations.monitors import MAX_ALERTS, choose_alerts_to_forget
from shared.requests.status.locations import LocationChange
from shared.settings import KafkaSettings
from tests.services.status.kit.projected_page import ProjectedPage

START = parse_instant("2026-11-02T08:00:00Z")
NOW = START + 5 * HOUR
KINDS = {
    "agent": {},
    "quiet": {"monitor": "json"},
    "lively": {"monitor": "json", "silent_after_s": 600},
}


def minute(number: float) -> Any:
    return START + int(number * MINUTE)


class LocatedTarget:
    """The target `shop` with these `locations`. Those that are named after a kind were added at START."""

    def __init__(self, *locations: str, **options: Any) -> None:
        projection = ProjectedPage({"shop": ["shop"]}).projection
        self.state, self.heard = projection.state, HeardLocations(KafkaSettings(), "test")
        self.heard.is_read = True
        self.views = LocationViews(projection, self.heard)
        self.results = LatestResults(KafkaSettings(), lambda: NOW, lambda _: None)
        target = TargetConfigured("shop", "Shop", "shop.ch", 10, (Check("icmp", True),), locations, 2, 2, "a")
        self.state.configured["shop"] = ConfiguredTarget(target, START)
        for name in locations:
            if (kind := KINDS.get(name.rstrip("123"))) is not None:
                self.state.locations[name] = LocationConfigured(name, "digest", START, "a", **kind, **options)
        self.history = self.state.targets["shop"] = TargetHistory()

    def measure(self, *states: tuple[float, Any]) -> None:
        for at, state in states:
            apply_event(self.history, TargetStateChanged("shop", minute(at), state, minute(at), ()))

    def report(self, *changes: tuple[float, Any, float], alert: str = "a", name: str = "Shop") -> None:
        """Each change has its minute, its state, and the minute in which it arrived."""
        reported = tuple(ReportedChange(minute(at), state, minute(came)) for at, state, came in changes)
        self.heard.apply(MonitorReported("quiet", alert, name, reported))
        self.heard.apply(LocationHeard("quiet", reported[-1].received_at))

    def suggested(self) -> list[str]:
        found = self.views.describe_fully(self.state.locations["quiet"], NOW).suggestions
        return [f"{one.state} {(one.starts_at or '')[11:16]}-{one.ends_at[11:16]}" for one in found]

    def untested(self, name: str = "quiet") -> list[str]:
        return self.views.describe(self.state.locations[name], NOW).untested_targets

    def conditions(self, now: int = NOW) -> set[str]:
        return {name for name, _ in find_in_locations(self.state, self.views, self.results, now)}


@pytest.mark.parametrize(
    ("measured", "reported", "suggested"),
    [
        pytest.param([(30, "down")], [(30, "down", 30)], [], id="in time"),
        pytest.param([(30, "down")], [(10, "down", 30)], ["down 08:10-08:30"], id="late beginning"),
        pytest.param([(10.5, "down")], [(10, "down", 30)], [], id="agents saw it"),
        pytest.param([(0.6, "down")], [(-60, "down", 0.5)], ["down 07:00-08:00"], id="before the history"),
        pytest.param([], [(10, "down", 20), (10.5, "up", 20)], ["down 08:10-08:10"], id="short and late"),
        pytest.param([], [(10, "down", 10.7), (10.5, "up", 10.7)], ["down 08:10-08:10"], id="both at once"),
        pytest.param([], [(10, "down", 20), (10.2, "up", 20)], [], id="too short to count"),
        pytest.param(
            [(10, "down"), (50, "up")], [(10, "down", 10), (20, "up", 50)], ["up 08:20-08:50"], id="late end"
        ),
        pytest.param([], [(10, "down", 10), (30, "up", 30)], ["down 08:10-08:30"], id="ended unassigned"),
        pytest.param([(30, "down")], [(10, "down", 10)], ["down 08:10-08:30"], id="assigned while down"),
        pytest.param([], [(40, "up", 40)], ["down -08:40"], id="lost beginning"),
        pytest.param([(20, "down"), (38, "up")], [(40, "up", 40)], [], id="lost, but agents saw it"),
        pytest.param([(10, "down")], [(10, "down", 10), (15, "down", 15)], ["up -08:15"], id="lost end"),
    ],
)
def test_a_correction_is_suggested_where_the_history_says_otherwise(
    measured: list[Any], reported: list[Any], suggested: list[str]
) -> None:
    site = LocatedTarget("quiet")
    site.measure((0, "up"), *measured)
    site.report(*reported)
    assert site.suggested() == suggested
    assert ("correction_suggested" in site.conditions()) == bool(suggested)


def test_nothing_is_suggested_for_time_that_staff_have_decided_on() -> None:
    site = LocatedTarget("quiet")
    site.measure((0, "up"))
    site.report((10, "down", 30))
    apply_event(
        site.history, DowntimeCorrected("shop", minute(10), minute(20), "up", "false alarm", "a", NOW)
    )
    assert site.suggested() == []
    cleared = LocatedTarget("quiet", cleared={"Shop": minute(20)})
    cleared.measure((0, "up"), (10, "down"))
    cleared.report((10, "down", 10), (60, "down", 60))
    assert cleared.suggested() == []


def test_the_late_end_of_one_alert_suggests_nothing_while_another_lasts() -> None:
    site = LocatedTarget("quiet")
    site.measure((0, "up"), (10, "down"))
    site.report((10, "down", 10), (20, "up", 50))
    site.report((15, "down", 15), alert="b")
    assert site.suggested() == []
    (name,) = site.views.describe_fully(site.state.locations["quiet"], NOW).names
    assert (name.state, name.since) == ("down", "2026-11-02T08:15:00.000Z")


def test_a_change_forgets_what_concerns_no_known_report() -> None:
    site = LocatedTarget("quiet", cleared={"Shop": START, "Gone": START}, dismissed=("old",))
    site.report((10, "down", 10))
    before = site.state.locations["quiet"]
    after = apply_change(before, LocationChange(), ["shop"], site.heard, NOW)
    assert (after.cleared, after.dismissed) == ({"Shop": START}, ())
    site.heard.is_read = False
    assert apply_change(before, LocationChange(), ["shop"], site.heard, NOW) == before


@pytest.mark.parametrize(
    ("name", "called", "silent_from"), [("agent", 0, 16), ("agent", 1, 6), ("lively", 1, 12)]
)
def test_a_silent_location_is_urgent_unless_another_reports(name: str, called: int, silent_from: int) -> None:
    site = LocatedTarget(name, "local", dismissed=("shop",))
    if called:
        site.heard.apply(LocationHeard(name, START))
    assert site.conditions(minute(silent_from - 1)) == set()
    assert site.conditions(minute(silent_from)) == {"last_location_not_calling"}
    site.results.locations["local"] = minute(silent_from)
    assert site.conditions(minute(silent_from)) == {"location_not_calling"}


def test_a_monitor_without_a_sign_of_life_is_never_silent_and_stands_in_for_no_agent() -> None:
    site = LocatedTarget("quiet", "agent", dismissed=("shop",))
    site.heard.apply(LocationHeard("quiet", START))
    found = find_in_locations(site.state, site.views, site.results, NOW)
    assert [(name, case.subject) for name, case in found] == [("last_location_not_calling", "agent")]


def test_a_refused_call_and_an_outage_without_a_target_need_a_person() -> None:
    site = LocatedTarget("quiet")
    site.report((10, "down", 10), name="Mail")
    site.heard.apply(LocationHeard("quiet", minute(10), problem="it is no JSON", problem_at=minute(11)))
    assert site.conditions() == {"outage_without_target", "location_call_wrong", "targets_untested"}


def test_a_good_report_does_not_hide_a_refused_one_before_staff_have_heard_of_it() -> None:
    site = LocatedTarget("quiet")
    site.heard.apply(LocationHeard("quiet", minute(11), minute(11), "it is no JSON", minute(10)))
    shown = [site.views.describe(site.state.locations["quiet"], minute(n)).problem for n in (12, 26)]
    assert shown == ["it is no JSON", None]


def test_a_call_from_when_the_clock_was_ahead_is_no_sign_of_life() -> None:
    site = LocatedTarget("lively")
    site.heard.apply(LocationHeard("lively", minute(600)))
    assert site.views.describe(site.state.locations["lively"], minute(10)).state == "silent"
    site.heard.apply(LocationHeard("lively", minute(10)))
    assert site.views.describe(site.state.locations["lively"], minute(12)).state == "reporting"


def test_an_agents_own_conditions_are_passed_on_but_no_text_of_its_own() -> None:
    site = LocatedTarget("agent")
    sent = (
        AgentCondition("target_certificate_expiring", "shop", 1e300, 2),
        AgentCondition("results_lost", value=7),
        AgentCondition("check_warning", "Call +1 555 0100"),
        AgentCondition("disk_filling"),
    )
    site.heard.apply(LocationHeard("agent", minute(10), conditions=sent))
    found = list_agents_conditions(site.state, site.views, minute(11))
    assert [word_case(one, one.cases[0], Locale("en", {}), "UTC")[:50] for one in found] == [
        "The certificate of the target shop is valid only u",
        "Results that an agent had to drop: 7",
    ]
    assert found[1].cases[0].detail == "at the location agent"
    assert list_agents_conditions(site.state, site.views, NOW) == []


def test_nothing_is_claimed_of_locations_while_their_topic_cannot_be_read() -> None:
    site = LocatedTarget("agent")
    site.heard.is_read = False
    assert site.views.describe(site.state.locations["agent"], START).state == "silent"
    assert site.conditions() == {"locations_unreadable"}
    site.state.locations.clear()
    assert site.conditions() == set()


@pytest.mark.parametrize(("locations", "is_missed"), [(["quiet"], False), (["quiet", "local"], True)])
@pytest.mark.parametrize("votes", [{}, {"quiet": NOW}])
def test_only_agents_count_for_missing_probe_results(
    locations: list[str], is_missed: bool, votes: Any
) -> None:
    site = LocatedTarget(*locations)
    site.results.locations = votes
    assert ("no_probe_results" in dict(find_in_events(site.state, site.results, NOW))) == is_missed


def test_a_silent_location_is_reported_by_one_service_only() -> None:
    site = LocatedTarget("agent")
    ((name, case),) = find_in_locations(site.state, site.views, site.results, NOW)
    by_sla = [("location_silent", case.model_copy(update={"subject": one})) for one in ("agent", "local")]
    kinds = {**read_declarations("services.status"), **read_declarations("services.sla")}
    found = collect_conditions([], group_findings(kinds, [(name, case), *by_sla]))
    assert [(one.name, [each.subject for each in one.cases]) for one in found] == [
        (name, ["agent"]),
        ("location_silent", ["local"]),
    ]


def test_suggestions_go_through_a_flapping_targets_history_once() -> None:
    site = LocatedTarget("quiet")
    changes = [(5 * number, "down" if number % 2 else "up") for number in range(1, 49)]
    site.measure((0, "up"), *changes)
    site.report(*((at, state, at + 2) for at, state in changes))
    with (
        patch.object(suggestions, "spans_between", wraps=suggestions.spans_between) as spans,
        patch.object(target_history, "staff_corrections", return_value=[]) as corrections,
    ):
        assert site.suggested() == []
    assert (sum(call.args[2] == NOW for call in spans.call_args_list), corrections.call_count) == (1, 0)


def test_gatus_cannot_be_expected_to_repeat_more_often_than_it_allows() -> None:
    gatus, heard = LocationConfigured("main", "digest", START, "a", "gatus"), LocatedTarget().heard

    def expect(minutes: int) -> int | None:
        return apply_change(
            gatus, LocationChange(repeats_every_minutes=minutes), (), heard, NOW
        ).repeats_every_s

    assert [expect(0), expect(5)] == [None, 300]
    with pytest.raises(InvalidRequest, match="choose 5 or more"):
        expect(4)


def test_a_target_is_untested_at_each_monitor_until_its_first_alert_from_there() -> None:
    site = LocatedTarget("quiet", "quiet2", "agent")
    assert "targets_untested" not in site.conditions()  # no monitor has called yet
    site.heard.apply(LocationHeard("quiet", START, reported_at=START))  # as after an ignored notification
    site.report((5, "down", 5), alert="b", name="garant-test-mail")
    assert site.untested() == ["shop"]
    assert "targets_untested" in site.conditions()
    site.report((10, "down", 10))
    assert [site.untested(name) for name in ("quiet", "quiet2", "agent")] == [[], ["shop"], []]
    assert "targets_untested" not in site.conditions()
    site.heard.is_read = False
    assert site.untested("quiet2") == []


@pytest.mark.parametrize("name", ["garant-test-shop", "Garant-Test-SHOP", "garant-test-Web store"])
def test_a_test_alert_is_no_outage_of_its_target_and_leaves_nothing_to_do(name: str) -> None:
    site = LocatedTarget("quiet", names={"Web store": "shop"})
    site.measure((0, "up"))
    site.report((10, "down", 10), name=name)
    assert (site.untested(), site.conditions()) == ([], set())
    site.report((10, "down", 10), (30, "up", 30), name=name)
    assert (site.untested(), site.conditions()) == ([], set())
    assert site.views.describe_fully(site.state.locations["quiet"], NOW).names == []


@pytest.mark.parametrize("name", ["Shop", "garant-test-shop"])
def test_the_latest_alert_of_a_target_is_never_forgotten(name: str) -> None:
    site = LocatedTarget("quiet")
    site.report((1, "down", 1), alert="firing", name="Mail")
    site.report((3, "up", 3), alert="latest", name=name)
    site.report((2, "up", 2), alert="earlier", name=name)
    for number in range(MAX_ALERTS):
        site.report((4, "up", 4 + number), alert=str(number), name="Mail")
    location, targets = site.state.locations["quiet"], site.views.targets_of("quiet")
    forgotten = choose_alerts_to_forget(site.heard.alerts(location).values(), location, targets)
    assert [one.alert for one in forgotten] == ["earlier", "0"]


def test_a_dismissal_lasts_while_its_target_is_assigned() -> None:
    site, others = LocatedTarget("quiet"), [f"other-{number}" for number in range(2_000)]
    added = site.state.locations
    for body in ({"dismiss": ["shop"]}, {"dismiss": others}, {"trusted": True}):
        change = LocationChange.model_validate(body)
        added["quiet"] = apply_change(added["quiet"], change, {"shop", *others}, site.heard, NOW)
        assert site.untested() == []
    assert apply_change(added["quiet"], LocationChange(), (), site.heard, NOW).dismissed == ()


def test_a_test_alert_whose_name_matches_no_target_stays_in_view() -> None:
    site = LocatedTarget("quiet")
    site.report((10, "down", 10), (30, "up", 30), name="garant-test-Store")
    [shown] = site.views.describe_fully(site.state.locations["quiet"], NOW).names
    assert (shown.name, shown.is_passed_test, site.untested()) == ("garant-test-Store", False, ["shop"])
