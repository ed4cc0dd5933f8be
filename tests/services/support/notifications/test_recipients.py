"""Alerts go to the invited people by role, until the settings name others."""

from __future__ import annotations

import pytest
from sqlalchemy import update

from garant.choices import Role
from garant.time import DAY, HOUR, MINUTE
from services.support.people.staff.recipients import list_alert_recipients, list_ticket_staff
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from tests.services.support.kit.basics import open_ticket
from tests.services.support.kit.staff import NOW, add_staff


@pytest.mark.parametrize(
    ("roles", "wanted", "names"),
    [
        ({"olga": "operations", "ada": "admin", "sam": "support"}, Role.OPERATIONS, ["olga"]),
        ({"ada": "admin", "sam": "support", "sso": "operations"}, Role.OPERATIONS, ["ada"]),
        ({"bea": "billing", "sam": "support"}, Role.OPERATIONS, ["bea", "sam"]),
        ({"aud": "auditor", "bea": "billing", "sam": "support"}, None, ["bea", "sam"]),
        ({"sso": "admin"}, None, []),
    ],
)
def test_a_role_that_nobody_has_falls_to_the_admins_and_then_to_everybody(engine, roles, wanted, names):
    add_staff(engine, **roles)
    with engine.connect() as connection:
        found = list_alert_recipients(connection, SupportSettings(), wanted)
    assert found == [f"{name}@vendor.example" for name in names]


def test_the_settings_replace_the_invited_people(engine):
    add_staff(engine, sam="support")
    chosen, both = SupportSettings(alert_to="ops@vendor.example"), SupportSettings(staff="all@vendor.example")
    with engine.connect() as connection:
        assert list_alert_recipients(connection, chosen, Role.SUPPORT) == ("ops@vendor.example",)
        assert list_ticket_staff(connection, chosen) == ["sam@vendor.example"]
        assert list_alert_recipients(connection, both) == list_ticket_staff(connection, both) == both.staff


def read_conditions(http):
    """Those that come from the database: the metrics are shared with other tests."""
    found = http.get("/conditions").json()
    names = ("backup_", "assignee_", "alerts_", "emails_")
    return [
        (one["name"], case["subject"] or case["detail"])
        for one in found
        for case in one["cases"]
        if one["name"].startswith(names) and not case["is_pending"]
    ]


def send_alert(engine, http, clock, **outcome):
    clock.now += 1
    alert = {"alert": f"{clock.now:x}", "at": NOW, "zone": "UTC", "about": {"type": "test"}}
    [email] = http.post("/staff-alerts", json=alert).json()["emails"]
    with engine.begin() as connection:
        connection.execute(update(outgoing_emails).filter_by(id=email).values(outcome))


@pytest.mark.parametrize(("state", "doubt_ms"), [("refused", 0), ("bounced", HOUR)])
def test_an_address_that_alerts_do_not_reach_is_a_condition_until_one_arrives(
    engine, http, clock, state, doubt_ms
):
    add_staff(engine, olga="operations")
    send_alert(engine, http, clock, state=state)
    assert read_conditions(http) == [("alerts_undelivered", "")]
    send_alert(engine, http, clock, state="accepted")
    assert bool(read_conditions(http)) == bool(doubt_ms)
    clock.now += doubt_ms + 1
    assert read_conditions(http) == []


@pytest.mark.parametrize(("reason", "minutes"), [("connection refused", 1), (None, 10)])
def test_only_a_relay_that_takes_nothing_counts_as_broken(engine, http, clock, reason, minutes):
    add_staff(engine, olga="operations")
    send_alert(engine, http, clock, purpose="status-change", deferred_at=clock.now)
    clock.now += 2 * HOUR
    assert read_conditions(http) == [("emails_deferred", "")]
    send_alert(engine, http, clock, reason=reason)
    clock.now += minutes * MINUTE
    assert read_conditions(http) == [("emails_deferred", "")]
    clock.now += 1
    assert read_conditions(http) == [("emails_waiting", ""), ("emails_deferred", "")]


@pytest.mark.parametrize(("method", "path"), [("POST", "/remove"), ("DELETE", "")])
def test_the_open_ticket_of_somebody_who_has_left_is_a_condition(engine, http, method, path):
    add_staff(engine, **{"staff-1": "support"})
    ticket = open_ticket(http)
    http.post(f"/tickets/{ticket}/assignee", json={"assignee": "staff-1"}).raise_for_status()
    assert read_conditions(http) == []
    http.request(method, f"/staff/staff-1{path}", json={} if path else None).raise_for_status()
    assert read_conditions(http) == [("assignee_removed", ticket)]


def test_a_failed_backup_is_a_condition_until_one_succeeds(http, clock):
    http.post("/backups").raise_for_status()
    clock.now += 37 * HOUR
    assert read_conditions(http) == [("backup_old", "")]
    for reason in ("The share is not mounted.", "The target is full."):
        http.post("/backups/failure", json={"reason": reason}).raise_for_status()
        assert read_conditions(http) == [("backup_failed", reason)]
    http.post("/backups").raise_for_status()
    assert read_conditions(http) == []


def test_a_backup_that_will_fail_again_alerts_at_once(http, clock):
    http.post("/backups").raise_for_status()
    for is_lasting in (True, False):
        clock.now += HOUR
        http.post("/backups/failure", json={"reason": "Full.", "is_lasting": is_lasting}).raise_for_status()
        (condition,) = (one for one in http.get("/conditions").json() if one["name"] == "backup_failed")
        assert condition["cases"][0]["is_pending"] != is_lasting


def test_hourly_backups_may_fail_once_and_then_alert_once_a_day(http, clock):
    clock.now += DAY - clock.now % DAY
    http.post("/backups").raise_for_status()
    cases = []
    for _ in range(47):
        clock.now += HOUR
        http.post("/backups/failure", json={"reason": "The target is full."}).raise_for_status()
        cases += next(
            one["cases"] for one in http.get("/conditions").json() if one["name"] == "backup_failed"
        )
    assert [one["is_pending"] for one in cases] == [True] * 2 + [False] * 45
    assert len({one["stage"] for one in cases}) == 2
