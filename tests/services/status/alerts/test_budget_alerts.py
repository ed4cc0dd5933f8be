"""Staff hear of budgets that an outage uses up, and of an outage that is about to earn a credit."""

from __future__ import annotations

import socket
import time
from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant import events
from garant.terms import BUILT_IN, Cap, CreditTerms, OutageTerms, PerDay, StartedDay, Termination
from garant.time import HOUR, Instant
from services.status.alerts import dispatch
from shared.web.peer_client import PeerClient
from tests.services.audit.kit.exclusions import excluded
from tests.services.sla.kit.other_terms import promise, publish, tiers, uptime
from tests.services.sla.kit.story import announced, started, terms_with
from tests.services.status.kit.alert_emails import support
from tests.services.status.kit.alerting import AlertingStatus, published, words
from tests.services.support.kit import basics as desk

__all__ = ["support"]


def correction(here, hours, state="down", imported=True):
    """Of so many hours that ended now."""
    since = Instant(here.now - int(hours * HOUR))
    return events.DowntimeCorrected("app", since, here.clock(), state, "", "", here.clock(), imported)


def test_all_customers_of_a_server_make_one_alert_at_half_and_one_at_nine_tenths(engine):
    customers = [started(f"S-{number}", f"A-{number:04}") for number in range(1_000)]
    here = AlertingStatus(engine, *customers, replace(started("S-EUR", "A-0000"), currency="EUR"))
    here.down()
    assert here.alerts(107, "budget") == []
    (half,) = here.alerts(1, "budget")
    assert half.title == "Half of the error budget used: 1,000 customers"
    assert words(half).splitlines()[:4] == [
        "Caused by: app",
        "Runs out: 10 Nov 2026, 15:36, if the outage goes on",
        "A breach would cost: CHF 3,290.00 and EUR 3.29",
        "A-0000 (S-0): 1 h 48 min left of 3 h 36 min in 2026-11",
    ]
    assert words(half).endswith("Not listed: 991")
    here.start()
    assert here.alerts(86, "budget") == []
    assert here.titles(1, "budget") == ["90% of the error budget used: 1,000 customers"]
    assert here.alerts(60, "budget") == []


def test_targets_that_are_judged_alone_alert_for_their_own_budgets(engine):
    terms = publish(promise(uptime(targets="worst")))
    here = AlertingStatus(engine, terms, started(targets=["app", "db"]), targets=("app", "db"))
    for target in here.targets:
        here.down(target)
        assert here.alerts(21, "budget") == []
        (half,) = here.alerts(1, "budget")
        assert half.title == "Half of the error budget used: A-1"
        assert words(half).startswith(f"Caused by: {target}\n")
        assert here.alerts(8, "budget") == []
        here.up(target)
        assert here.alerts(60, "budget") == []


def test_an_excluded_outage_alerts_only_for_the_customers_for_whom_it_counts(engine):
    here = AlertingStatus(engine, started(), started("S-2", "A-2"))
    here.down()
    here.publish(excluded(here.now, here.now + HOUR, "S-1"))
    assert here.titles(110, "budget") == ["Half of the error budget used: A-2"]
    assert here.titles(60, "budget") == ["Half of the error budget used: A-1"]


def test_of_two_thresholds_crossed_while_the_service_was_stopped_the_higher_is_reported(engine):
    here = AlertingStatus(engine, started())
    here.down()
    here.wait(200)
    here.up()
    here.wait(30)
    here.start()
    assert here.titles() == ["90% of the error budget used: A-1", "Down: app"]
    assert here.titles() == ["Back up: app"]
    assert here.alerts(5) == []


def test_customers_who_cross_minutes_apart_in_one_outage_wait_for_each_other(engine):
    targets = [f"app-{number}" for number in range(12)]
    here = AlertingStatus(
        engine, *(started(f"S-{one}", f"A-{one}", [one]) for one in targets), targets=targets
    )
    for target in targets:
        here.down(target)
        here.wait(1)
    here.wait(95)
    counts = [one.about.customers for _ in range(17) for one in here.alerts(1, "budget")]
    assert counts == [1, 11]


def test_an_alert_that_is_held_back_comes_although_the_outage_is_over(engine):
    here = AlertingStatus(engine, started(), started("S-2", "A-2", ["db"]), targets=("app", "db"))
    here.down()
    here.wait(2)
    here.down("db")
    assert len(here.alerts(106, "budget")) == 1
    assert here.alerts(3, "budget") == []
    here.up("app", "db")
    assert [one for _ in range(4) for one in here.titles(5, "budget")] == [
        "Half of the error budget used: A-2"
    ]


def test_imported_outages_are_no_cause_but_count_towards_the_next_threshold(engine):
    here = AlertingStatus(engine, started())
    here.wait(600)
    here.publish(correction(here, 3))
    assert here.alerts(1) == []
    here.down()
    assert here.alerts(10, "budget") == []
    assert here.titles(5, "budget") == ["90% of the error budget used: A-1"]


def test_customers_who_are_imported_after_an_outage_are_no_news(engine):
    here = AlertingStatus(engine)
    here.down()
    here.wait(200)
    here.up()
    assert here.titles() + here.titles(1) == ["Down: app", "Back up: app"]
    here.publish(started())
    assert here.alerts(1) == []
    here.start()
    assert here.alerts(1) == []


def test_the_first_start_reports_no_threshold_that_was_crossed_before(engine):
    here = AlertingStatus(engine, started(), is_started=False)
    here.down()
    here.wait(150)
    here.start()
    assert here.titles(1) == ["Down: app"]
    assert here.titles(50) == ["90% of the error budget used: A-1"]


def test_an_outage_that_the_journal_gets_late_is_still_a_cause(engine):
    here = AlertingStatus(engine, started())
    here.is_sla_away = True
    here.down()
    here.wait(110)
    here.up()
    assert here.titles() + here.titles(10) == ["Down: app", "Back up: app"]
    here.is_sla_away = False
    assert here.titles(1) == ["Half of the error budget used: A-1"]


def test_a_budget_that_a_correction_has_restored_is_reported_again(engine):
    here = AlertingStatus(engine, started())
    for _ in range(2):
        here.down()
        assert here.titles(120, "budget") == ["Half of the error budget used: A-1"]
        here.up()
        here.publish(correction(here, 2, "up", imported=False))
        assert here.alerts(1, "budget") + here.alerts(60, "budget") == []


def test_a_new_month_has_a_new_budget(engine):
    here = AlertingStatus(engine, started())
    here.wait((20 * 24 + 10) * 60)
    here.down()
    assert [one.about.subscriptions[0].period for one in here.alerts(119, "budget")] == ["2026-11"]
    assert [one.about.subscriptions[0].period for one in here.alerts(119, "budget")] == ["2026-12"]


def test_excluded_maintenance_uses_no_budget(engine):
    maintenance = announced("2026-11-10 12:00", "2026-11-11 12:00")
    here = AlertingStatus(engine, published(terms_with(excluded=True)), started(), maintenance)
    here.down()
    assert here.titles(20 * 60) == ["Down during maintenance: app"]


def test_without_an_uptime_promise_the_customers_are_counted_and_have_no_budget(engine):
    here = AlertingStatus(engine, published(replace(BUILT_IN, uptime=None, outage=None)), started())
    here.down()
    (alert,) = here.alerts(20 * 60)
    assert "Customers affected: 1\nWhat to do" in words(alert)


def test_an_outage_is_reported_once_at_three_quarters_of_its_credit_threshold(engine):
    here = AlertingStatus(engine, started(), started("S-2", "A-2"))
    here.down()
    assert here.alerts(18 * 60 - 1, "outage") == []
    (alert,) = here.alerts(1, "outage")
    assert alert.title == "Outage nearing its credit threshold: 2 customers"
    assert "Credits at stake: CHF 13.16" in words(alert)
    assert "The threshold of 24 h falls on 11 Nov 2026, 12:00." in words(alert)
    here.start()
    assert here.alerts(10 * 60) == []


def test_the_next_tier_is_at_stake_once_the_promise_is_broken(engine):
    terms = promise(uptime(target_percent=Decimal(100), credit=tiers(("100", "10"), ("99", "25"))))
    here = AlertingStatus(engine, publish(terms), started(price="3000.00", term="month"))
    here.down()
    assert "Credits at stake: CHF 450.00" in words(*here.alerts(5, "budget"))


@pytest.mark.parametrize(
    ("terms", "minutes", "sentence"),
    [
        (terms_with(longer_than_hours=0), 1, "The terms set no minimum length."),
        (terms_with(longer_than_hours=60), 45 * 60, "The threshold of 60 h falls"),
        (
            replace(terms_with(target_percent="99.99", uptime_credit=PerDay(150, Decimal(24))), outage=None),
            120,
            "The threshold of 2 h 30 min falls",
        ),
    ],
)
def test_a_threshold_is_not_rounded(engine, terms, minutes, sentence):
    here = AlertingStatus(engine, published(terms), started())
    here.down()
    (alert,) = here.alerts(minutes, "outage")
    assert sentence in words(alert)


def test_the_first_start_reports_no_outage_that_is_past_its_threshold(engine):
    here = AlertingStatus(engine, started(), is_started=False)
    here.down()
    here.wait(25 * 60)
    here.start()
    assert here.titles() == ["Down: app"]


def test_under_credits_per_day_the_threshold_is_that_of_the_rule(engine):
    terms = replace(terms_with(target_percent="99.99", uptime_credit=PerDay(20, Decimal(24))), outage=None)
    here = AlertingStatus(engine, published(terms), started())
    here.down()
    assert here.alerts(14, "outage") == []
    (alert,) = here.alerts(1, "outage")
    assert "Credits at stake: CHF 3.29" in words(alert)
    assert "The threshold of 20 min falls on 10 Nov 2026, 12:20." in words(alert)
    here.wait(10)
    here.up()
    here.wait(60)
    here.down()
    assert here.alerts(16, "outage") == []  # this date has earned its credit


def test_the_first_downtime_beside_an_unmeasured_target_is_a_breach_that_names_it(engine):
    here = AlertingStatus(engine, started(targets=["app", "apq"]))
    here.down()
    (alert,) = here.alerts(2, "budget")
    assert alert.title == "Error budget used up: A-1"
    assert "Not monitored, so no time counts as up: apq" in words(alert)


def test_failed_requests_use_the_budget_without_an_outage(engine):
    terms = publish(promise(uptime(measure="requests")))
    here = AlertingStatus(engine, terms, started(targets=["app", "db"]), targets=("app", "db"))
    found = []
    for _ in range(4):
        assert here.alerts(60) == []
        here.publish(events.RequestsCounted("db", Instant(here.now - HOUR), here.clock(), 6, 1))
        found.append([(one.about.percent, one.about.targets) for one in here.alerts()])
    assert found == [[], [], [(50, ["db"])], [(90, ["db"])]]
    here.start()
    assert [one for _ in range(3) for one in here.alerts(24 * 60)] == []


@pytest.mark.parametrize(
    "terms",
    [
        promise(outage=OutageTerms(0, StartedDay(), 8)),
        promise(uptime(credit=PerDay(8, percent_of_fee=Decimal(5), even_if_met=True))),
    ],
)
def test_a_short_outage_is_reported_with_what_the_cap_leaves(engine, terms):
    terms = replace(terms, credits=CreditTerms("price", caps=(Cap("period", Decimal(1)),)))
    here = AlertingStatus(engine, publish(terms), started())
    here.down()
    assert here.alerts(5, "outage") == []
    assert "Credits at stake: CHF 1.00" in words(*here.alerts(1, "outage"))
    here.wait(5)
    here.up()
    here.wait(24 * 60)
    here.down()
    assert here.alerts(6, "outage") == []


def test_a_right_to_terminate_is_reported_once_whatever_is_restated(engine):
    terms = promise(uptime(termination=(Termination(1, 1, Decimal(95)),)))
    here = AlertingStatus(engine, publish(terms), started())
    longer = correction(here, 50)
    here.publish(correction(here, 48))
    assert here.alerts() == []
    (alert,) = here.alerts(21 * 24 * 60)
    assert alert.title == "Right to terminate: A-1"
    assert words(alert).startswith("A-1 (S-1): Uptime was below 95% in November 2026.")
    here.publish(longer)
    here.start()
    assert here.alerts(60) == []


@pytest.mark.slow
def test_a_customer_is_named_as_support_knows_it_and_else_once_by_its_id(engine, support):
    here = AlertingStatus(engine, started("A-1", "A-1"), is_started=False)
    with desk.serve_api(support, here.clock) as url, desk.api_client(url) as http:
        names = {"A-1": "Muster & Söhne AG"}
        http.put("/customer-names", json={"names": names, "is_first": True}).raise_for_status()
        assert http.get("/customer-names", params={"account": ["A\0", "A-1", "B-1"]}).json() == names
        here.support = PeerClient(url, lambda: desk.TOKEN, "X")
        here.start()
        here.down()
        (named,) = here.alerts(108, "budget")
    assert named.title == "Half of the error budget used: Muster & Söhne AG"
    assert "\nMuster & Söhne AG: 1 h 48 min left" in words(named)
    (unnamed,) = here.alerts(87, "budget")
    assert "\nA-1: 21 min left" in words(unnamed)


@pytest.mark.real_timeouts
def test_a_silent_support_is_not_waited_for(engine, monkeypatch):
    monkeypatch.setattr(dispatch, "_NAMES_WAIT_S", 0.05)
    here = AlertingStatus(engine, *(started(f"A-{n}", f"A-{n}") for n in range(5)), is_started=False)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        here.support = PeerClient(f"http://127.0.0.1:{silent.getsockname()[1]}", lambda: desk.TOKEN, "X")
        here.start()
        here.down()
        began = time.monotonic()
        (alert,) = here.alerts(108, "budget")
    assert time.monotonic() - began < 20  # other calls to support wait for 30 seconds
    assert "\nA-4: " in words(alert)
