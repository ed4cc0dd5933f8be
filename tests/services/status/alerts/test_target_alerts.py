"""Staff hear of a target that is down and back, once, whatever happens to the service."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from garant import events
from garant.client.support.staff_alerts import StaffAlert
from garant.time import DAY, HOUR, Instant
from shared.alerts.pacing import BURST
from shared.alerts.wording import describe_alert
from shared.topics import PROBE_TARGETS
from tests.services.sla.kit.story import announced, cancelled, started
from tests.services.status.kit.alerting import AlertingStatus, Instance, words
from tests.services.status.kit.basics import ON_BOTH


def test_a_private_target_that_is_down_and_back_makes_two_alerts(engine):
    ended = started("S-9", "A-9"), cancelled("2026-11-05", "S-9", "A-9")
    here = AlertingStatus(engine, started(), started("S-2"), started("S-3", "A-2"), *ended)
    here.down(
        because=[("tcp:443", "bern", "refused"), ("tcp:443", "paris", "refused"), ("icmp", "bern", None)]
    )
    (down,) = here.alerts(2)
    assert down.title == "Down: app"
    assert words(down) == (
        "app: Down since 10 Nov 2026, 12:00. No announced maintenance covers it. Failed checks: tcp:443 from "
        "bern and paris (refused); icmp from bern.\n"
        "Customers affected: 2\nLeast error budget left: 3 h 34 min\n"
        "What to do: End the outage, and tell your customers with an incident on the status page."
    )
    assert here.alerts(10) == []
    here.up()
    (up,) = here.alerts(1)
    assert up.title == "Back up: app"
    assert "Was down for 12 min, from 10 Nov 2026, 12:00 to 10 Nov 2026, 12:12." in words(up)
    assert here.alerts(60) == []


def test_it_needs_neither_the_sla_service_nor_the_replica(engine):
    here = AlertingStatus(engine, started())
    here.is_sla_away, here.instance.replica.problem = True, "the journal is still being read"
    here.down()
    (alert,) = here.alerts()
    assert (alert.title, alert.about.dependents) == ("Down: app", None)


def test_targets_that_fail_together_make_one_alert_and_a_rolling_failure_few(engine):
    targets = [f"app-{number:03}" for number in range(100)]
    here = AlertingStatus(engine, targets=targets)
    here.down(*targets[:60])
    (alert,) = here.alerts()
    assert alert.title == "Down: app-000, app-001, app-002 and 57 more"
    assert words(alert).count("Down since") == 10
    later = []
    for target in targets[60:]:
        here.down(target)
        later += here.alerts(0.1)
    later += here.alerts(5)
    assert (len(later), sum(one.about.count for one in later)) == (BURST, 40)


def test_a_flapping_target_is_reported_once_and_again_when_it_has_settled(engine):
    here, titles = AlertingStatus(engine), []
    for _ in range(20):
        here.down()
        titles += here.titles(2)
        here.up()
        titles += here.titles(8)
    assert titles == ["Down: app", "Back up: app", "Down: app", "Back up: app", "Flapping: app"]
    here.start()
    assert here.alerts(21) == []
    (up,) = here.alerts(1)
    assert "Was down 18 times, for 36 min in all" in words(up)
    here.wait(60)
    here.down()
    assert here.titles() == ["Down: app"]


def test_unmeasured_time_neither_ends_an_outage_nor_begins_one(engine):
    here = AlertingStatus(engine)
    here.down()
    assert here.titles(1) == ["Down: app"]
    here.publish(events.TargetStateChanged("app", here.clock(), "unmeasured", here.clock(), ()))
    assert here.alerts(5) == []
    here.down()
    assert here.alerts(5) == []
    here.publish(events.TargetStateChanged("app", here.clock(), "unmeasured", here.clock(), ()))
    here.wait(120)
    here.up()
    (up,) = here.alerts()
    assert "Was down for 11 min, from 10 Nov 2026, 12:00 to 10 Nov 2026, 14:11." in words(up)
    assert "There was no monitoring data for 2 h 5 min." in words(up)


def test_maintenance_is_named_and_an_outage_that_outlasts_it_is_reported_again(engine):
    here = AlertingStatus(engine, announced("2026-11-10 12:00", "2026-11-10 13:00"))
    here.down()
    (planned,) = here.alerts(2)
    assert planned.title == "Down during maintenance: app"
    assert "Within maintenance announced until 10 Nov 2026, 13:00." in words(planned)
    assert here.alerts(60) == []
    (overdue,) = here.alerts(4)
    assert (overdue.title, "maintenance is over" in words(overdue)) == ("Maintenance overrunning: app", True)
    alert = StaffAlert(alert="a", at=here.clock(), zone="UTC", about=overdue.about)
    assert describe_alert(alert, "en").path == "/status-page/maintenance/M-1"
    assert here.alerts(60) == []
    here.publish(announced("2026-11-10 12:00", "2026-11-10 15:00", "2026-11-10 14:06"))
    assert here.titles(50) == []
    assert here.titles(10) == ["Maintenance overrunning: app"]


@pytest.mark.parametrize("keeps_snapshot", [True, False])
def test_a_restart_repeats_nothing_and_reports_what_happened_meanwhile(engine, keeps_snapshot):
    here = AlertingStatus(engine, targets=("app", "db", "mail"))
    here.down()
    assert here.titles(1) == ["Down: app"]
    here.start(keeps_snapshot=keeps_snapshot)
    assert here.alerts(1) == []
    here.down("db", "mail")
    here.wait(3)
    here.up("app", "mail")
    here.start(keeps_snapshot=keeps_snapshot)
    assert here.titles(1) == ["Back up: app", "Down: db and mail"]
    assert here.titles() == ["Back up: mail"]


@ON_BOTH
def test_two_instances_alert_once_also_when_one_lags_behind(engine):
    here = AlertingStatus(engine)
    lagging = Instance(here)
    here.down()
    for one in (here.instance, lagging):
        one.read()
    with ThreadPoolExecutor() as pool:
        list(pool.map(Instance.look, (here.instance, lagging)))
    assert len(here.new_alerts()) == 1
    here.wait(5)
    here.up()
    assert here.titles() == ["Back up: app"]
    lagging.dispatcher.start()
    lagging.look()
    lagging.read()
    lagging.look()
    assert here.new_alerts() == []


def test_topics_that_are_restored_record_by_record_repeat_nothing(engine):
    here = AlertingStatus(engine, started())
    here.publish(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", Instant(here.now + 1)))
    here.wait(1)
    for minutes in (120, 80):
        here.down()
        assert here.alerts(minutes)
        here.up()
        assert here.alerts(5)
    changes, journal = here.changes, here.journal
    here.start()
    for count in range(len(journal) + 1):
        here.changes, here.journal = changes[:count], journal[:count]
        here.instance.read()
        here.instance.look()
    assert here.new_alerts() == []


def test_the_first_start_reports_what_is_down_now_and_nothing_that_is_over(engine):
    here = AlertingStatus(engine, targets=("app", "db", "gone"), is_started=False)
    here.down("db", "gone")
    here.targets = ("app", "db")
    here.wait(3 * 24 * 60)
    here.down()
    here.wait(10)
    here.up()
    here.wait(1)
    here.start()
    assert here.titles() == ["Down: db"]


def test_imported_and_corrected_outages_and_removed_targets_are_no_news(engine):
    here = AlertingStatus(engine, started(), targets=("app", "db"))
    here.wait(600)
    since = Instant(here.now - 5 * HOUR)
    for imported in (True, False):
        here.publish(
            events.DowntimeCorrected("app", since, here.clock(), "down", "", "", here.clock(), imported)
        )
    here.down("db")
    here.instance.projection.apply(PROBE_TARGETS, 0, 0, b"", (), here.now + 1, b"db")
    assert here.alerts(1) == []
    here.publish(events.TargetStateChanged("db", here.clock(), "unmeasured", here.clock(), ()))
    assert here.alerts(1) == []


def test_a_state_that_is_dated_far_ahead_hides_no_outage(engine):
    here = AlertingStatus(engine)
    for days, state in ((300, "down"), (301, "up")):
        here.publish(
            events.TargetStateChanged("app", Instant(here.now + days * DAY), state, here.clock(), ())
        )
    assert here.alerts(1) == []
    here.down()
    assert here.titles(1) == ["Down: app"]


def test_targets_that_fail_again_do_not_delay_the_alert_about_a_new_one(engine):
    here = AlertingStatus(engine, targets=("app", "web", "db"))
    for target in ("app", "web") * 3:
        here.down(target)
        here.alerts(0.2)
        here.up(target)
        here.alerts(0.2)
    here.down("db")
    assert here.titles(0.1) == ["Down: db"]


def test_an_outage_that_ends_while_its_alert_is_held_back_is_still_told_as_down(engine):
    others = [f"app-{number}" for number in range(BURST)]
    here = AlertingStatus(engine, targets=[*others, "db"])
    for target in others:
        here.down(target)
        here.alerts(0.1)
    here.down("db")
    assert here.alerts(1) == []
    here.up("db")
    assert here.alerts(1) == []
    (down,) = here.alerts(3)
    assert down.title == "Down: db"
    assert "Was down for 1 min" in words(down)
    assert "Restore the service" not in words(down)
    assert here.titles(0.1) + here.titles(60) == ["Back up: db"]
