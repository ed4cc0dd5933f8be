"""A subscription's plan in billing's API and commands, and the months that follow from it."""

import re
from datetime import date

import pytest
from msgspec.structs import replace

from garant.events import SubscriptionChanged
from garant.events.codec import encode
from garant.events.sla import QuarterFigures
from garant.terms import BUILT_IN, Maintenance, Plan
from services.billing.api import build_api
from services.billing.credits.holds.store import store_closed_months
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.schedule import is_last_month_closed, list_pending_invoices
from services.billing.subscriptions.closed_months import describe_months, list_months
from services.billing.subscriptions.published import store_published
from services.billing.subscriptions.store import read_subscription, record_event
from services.billing.tables import BILLING_DATABASE
from shared.database import migrate, open_engine
from shared.kafka.blocking_reader import Record
from tests.cli.kit.commands import TOKEN, run, serve_api
from tests.kit.databases import SetClock, empty_url
from tests.kit.plans import NO_UPTIME, QUARTERLY, with_plans
from tests.kit.stored_terms import store_terms
from tests.kit.target_list import serve_targets
from tests.services.billing.kit.basics import (
    ON_BOTH,
    RULES,
    STARTED,
    Billing,
    credit,
    month_closed,
    start,
    started,
)
from tests.services.billing.kit.seller import move_to, rules_with_seller
from tests.services.billing.kit.short_outage import publish_short_outage
from tests.system.upgrade.releases import load_dump, unpack_database

AS_UP = Plan(uptime=replace(QUARTERLY.uptime, maintenance=Maintenance(True, 48, counts_as_up=True)))
LEFT_OUT = Plan(uptime=replace(QUARTERLY.uptime, maintenance=Maintenance(True, 48)))
YEARLY = Plan(uptime=replace(QUARTERLY.uptime, period="year"))
TERMS = with_plans(
    "gold", "silver", yearly=YEARLY, quarterly=QUARTERLY, none=NO_UPTIME, up=AS_UP, out=LEFT_OUT
)
QUARTER = QuarterFigures(1_000, 100, 10, 9, "98.988", False)


@pytest.fixture
def billing(billing):
    store_terms(billing.engine, TERMS)
    return billing


def change(http, on, **fields):
    return http.post("/subscriptions/S-1/changes", json={"effective_on": on, **fields})


def plan_on(http, day):
    return http.get("/subscriptions/S-1", params={"on": day}).json()["plan"]


def refusal(response):
    assert response.status_code == 422
    return response.json()["detail"][0]["msg"]


@ON_BOTH
@pytest.mark.parametrize("base", [None, ""])
def test_a_plan_is_kept_until_a_change_names_another_or_the_base(http, base):
    start(http, plan="gold")
    change(http, "2025-06-01", price="1.00")
    change(http, "2026-03-01", plan="silver")
    shown = change(http, "2026-04-01", plan=base).json()
    assert (shown["plan"], shown["plan_unknown"], shown["promised_percent"]) == ("gold", False, "99.9")
    assert [one["plan"] for one in shown["coming"]] == ["silver", None]
    assert [plan_on(http, day) for day in ("2026-02-28", "2026-03-01", "2026-04-01")] == [
        "gold",
        "silver",
        None,
    ]
    events = [one["event"] for one in http.get("/subscription-events?account=A-1").json()]
    assert [one.get("plan", "kept") for one in events] == ["gold", "kept", "silver", None]


def test_subscriptions_are_listed_by_plan_in_pages(http):
    for id, plan in (("S-1", "gold"), ("S-2", None), ("S-3", "gold")):
        start(http, id, plan=plan)
    first = http.get("/subscriptions?plan=gold&limit=1")
    pages = (first, http.get(f"/subscriptions{first.links['next']['url'].removeprefix('/subscriptions')}"))
    assert [[one["subscription"] for one in page.json()] for page in pages] == [["S-1"], ["S-3"]]
    assert [one["subscription"] for one in http.get("/subscriptions?plan=").json()] == ["S-2"]


def test_a_plan_that_the_terms_lack_is_refused_with_those_they_have(http, billing):
    assert "they have 'gold', 'silver'" in refusal(
        http.post("/subscriptions", json=STARTED | {"plan": "Gold"})
    )
    store_terms(billing.engine, with_plans("silver", "new"), "2", date(2026, 7, 1))
    start(http)
    assert "The plan exists from 2026-07-01" in refusal(change(http, "2026-06-30", plan="new"))
    assert "on 2026-07-01 (version 2) have no plan 'gold'" in refusal(change(http, "2026-02-01", plan="gold"))
    assert change(http, "2026-07-01", plan="new").status_code == 201
    assert change(http, "2026-02-01", plan="gold").status_code == 201, "it has another one by July"


def test_a_cancellation_is_not_undone_into_a_plan_that_was_dropped_meanwhile(http, billing):
    start(http, plan="gold")
    billing.cancel("2026-07-01")
    store_terms(billing.engine, BUILT_IN, "2", date(2026, 7, 1))
    assert "no plan 'gold'" in refusal(http.delete("/subscriptions/S-1/cancellation"))
    change(http, "2026-07-01", plan=None)
    assert http.delete("/subscriptions/S-1/cancellation").json()["ends_on"] is None


def test_an_unknown_plan_of_another_producer_is_stored_and_shown_as_the_base(http, billing):
    events = (
        replace(started(), plan="legacy"),
        SubscriptionChanged("A-1", "S-1", date(2027, 1, 1), plan=None),
    )
    records = [
        Record(
            partition=0,
            offset=n,
            timestamp_ms=n,
            key=b"A-1",
            value=encode(one),
            headers={},
        )
        for n, one in enumerate(events)
    ]
    store_published(billing.engine, records, billing.clock)
    shown = http.get("/subscriptions/S-1").json()
    assert (shown["plan"], shown["plan_unknown"], shown["promised_percent"]) == ("legacy", True, "99.5")
    assert change(http, "2026-02-01", price="1.00").status_code == 201
    assert plan_on(http, "2027-01-01") is None


@pytest.mark.parametrize(
    ("old", "new", "on", "promise_from", "whole_periods_from"),
    [
        ("yearly", "gold", "2026-03-01", "2027-01-01", None),
        ("yearly", "gold", "2027-01-01", None, None),
        ("quarterly", "none", "2026-02-01", "2026-04-01", None),
        ("quarterly", "yearly", "2026-02-01", "2026-04-01", "2027-01-01"),
        ("gold", "yearly", "2026-03-01", None, "2027-01-01"),
        ("none", "gold", "2026-03-02", "2026-04-01", None),
        ("gold", "silver", "2026-03-02", None, None),  # both promise the same
    ],
)
def test_a_check_says_when_the_new_promise_begins(
    billing, http, old, new, on, promise_from, whole_periods_from
):
    record_event(billing.engine, replace(started(), plan=old), billing.clock)
    checked = http.post("/subscriptions/S-1/changes/check", json={"effective_on": on, "plan": new}).json()
    assert (checked.get("promise_from"), checked.get("whole_periods_from")) == (
        promise_from,
        whole_periods_from,
    )


def test_the_command_warns_of_a_later_promise_without_asking(billing, serve_billing):
    record_event(billing.engine, replace(started(), plan="yearly"), billing.clock)
    result = run("subscription change S-1 2026-03-01 --plan gold --price 1500")
    assert "only on 2027-01-01; the price changes on 2026-03-01" in result.stderr
    assert "gold from 2026-03-01" in result.stdout


def test_the_commands_set_show_and_filter_the_plan(billing, serve_billing):
    sold = ("--account", "A-1", "--price", "1200", "--starts-on", "2025-01-01", "--target", "shop")
    sold += ("--allow-unknown-targets",)
    assert "plan" not in run("subscription start S-0", *sold).output
    assert "gold" in run("subscription start S-1 --plan gold", *sold).output
    assert "gold, none from 2026-03-01" in run("subscription change S-1 2026-03-01 --no-plan").output
    assert "gold, none from" in run("subscription change S-1 2026-02-01 --price 1300").output
    assert "S-0" not in run("subscription list --plan gold").output
    assert "S-1" not in run("subscription list --no-plan").output
    assert "they have 'gold'" in str(run("subscription change S-1 2026-02-01 --plan tin").exception)
    assert run("subscription change S-1 2026-02-01 --plan gold --no-plan").exit_code == 2


@pytest.fixture
def serve_billing(billing):
    with serve_api(build_api(billing.engine, RULES, TOKEN, billing.clock, list, list), "billing"):
        yield


def test_only_a_promise_of_uptime_needs_a_target(serve_billing):
    sold = ("--account", "A-1", "--price", "1200", "--starts-on", "2025-01-01")
    assert run("subscription start S-1 --plan none", *sold).exit_code == 0
    with serve_targets([]):
        for plan in ((), ("--plan", "gold")):
            assert "Missing option '--target'" in run("subscription start S-2", *sold, *plan).output
    assert "they have 'gold'" in str(run("subscription start S-2 --plan None", *sold).exception)


def test_no_target_is_missed_where_no_uptime_is_promised(http):
    start(http, targets=["until-february"])
    change(http, "2026-01-02", plan="none")
    start(http, "S-2", targets=[], plan="gold")
    start(http, "S-3", targets=[], plan="none")
    start(http, "S-4", targets=["unpromised"], plan="none")
    listed = [(one["target"], one["subscriptions"]) for one in http.get("/overview").json()["targets"]]
    assert listed == [("until-february", 1), (None, 1)]


def test_an_ended_subscription_keeps_the_promise_of_a_plan_that_was_dropped_since(http, billing):
    start(http, plan="gold")
    billing.cancel("2025-07-01")
    store_terms(billing.engine, BUILT_IN, "2", date(2026, 7, 1))
    shown = http.get("/subscriptions/S-1?on=2026-08-01").json()
    assert (shown["plan"], shown["plan_unknown"], shown["promised_percent"]) == ("gold", False, "99.9")


def test_a_dry_run_shows_the_credits_of_a_backdated_plan(topics, billing, serve_billing):
    billing.start()
    publish_short_outage(topics, TERMS)
    shown = run("subscription change S-1 2025-11-01 --plan gold --dry-run").output
    assert re.search(r"S-1/uptime/2025-11 +new +CHF +0\.00 +3\.29", shown)
    assert "No credit changes" in run("subscription change S-1 2025-11-02 --plan gold --dry-run").output
    assert "they have 'gold'" in str(run("subscription change S-1 2025-11-01 --plan tin --dry-run").exception)
    assert billing.read(read_subscription, "S-1").changes == ()


def start_on(billing, *plans):
    """A monthly subscription since October, invoiced to December. Each of `plans` is a date and a plan."""
    billing.start(term="month", starts_on="2025-10-01")
    for day, plan in plans:
        event = SubscriptionChanged("A-1", "S-1", date.fromisoformat(day), plan=plan)
        record_event(billing.engine, event, billing.clock)
    billing.issue("2025-12-01")


def awaited(billing):
    (draft,) = billing.read(list_pending_invoices, RULES, billing.clock())
    return draft.waits_for_month and draft.waits_for_month.month


def close(billing, month, **fields):
    store_closed_months(billing.engine, [replace(month_closed(month), **fields)], "sla.credits/0", -1)


@pytest.mark.parametrize(
    ("plans", "month"),
    [
        ([("2025-10-01", "none")], None),
        ([("2025-12-01", "none")], 11),
        ([("2025-12-02", "none")], 12),
        ([("2025-10-01", "none"), ("2025-12-02", None)], None),
        ([("2025-10-01", "none"), ("2025-11-01", "quarterly")], 12),
        ([("2025-10-01", "quarterly"), ("2025-11-01", "none")], 12),
    ],
)
def test_an_invoice_waits_only_for_a_month_with_a_promise_of_uptime(billing, plans, month):
    start_on(billing, *plans)
    assert awaited(billing) == month


def test_without_a_promise_of_uptime_an_ended_subscription_has_no_month_to_close(billing):
    store_terms(billing.engine, replace(BUILT_IN, uptime=None, outage=None), "2", date(2001, 1, 1))
    start_on(billing)
    billing.cancel("2025-12-15")
    assert billing.read(is_last_month_closed, billing.read(read_subscription, "S-1"))


def test_credit_is_not_refunded_before_the_end_where_no_month_is_left_to_close(billing, tmp_path):
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(starts_on="2026-01-01")
    billing.issue("2026-01-15", rules)
    record_event(
        billing.engine, SubscriptionChanged("A-1", "S-1", date(2026, 2, 1), plan="none"), billing.clock
    )
    billing.cancel("2027-01-01")
    billing.book(credit("20.00", period="2026-01"))
    close(billing, "2026-01")
    assert issue_credit_notes(billing.engine, rules, SetClock("2026-12-31T22:59:00.000Z")) == []
    assert len(issue_credit_notes(billing.engine, rules, SetClock("2026-12-31T23:00:00.000Z"))) == 1


@ON_BOTH
@pytest.mark.parametrize("length", ["quarter", "year"])
def test_the_last_month_of_a_longer_period_is_awaited_until_it_has_its_figures(billing, length):
    start_on(billing, ("2025-10-01", f"{length}ly"))
    close(billing, "2025-11", met=None)
    assert awaited(billing) == 12
    close(billing, "2025-12", met=None, **{length: QUARTER})
    assert awaited(billing) is None
    billing.cancel("2025-12-01")
    ended = billing.read(read_subscription, "S-1")
    assert not billing.read(is_last_month_closed, ended)
    close(billing, "2025-11", met=None, revision=2, **{length: QUARTER})
    assert billing.read(is_last_month_closed, ended)


def test_a_month_has_the_promise_of_its_first_day(http, billing):
    start(http)
    change(http, "2025-11-15", plan="gold")
    for month in ("2025-11", "2025-12"):
        close(billing, month)
    months = http.get("/months?account=A-1&since=2025-11-01").json()
    assert [one["promised_percent"] for one in months] == ["99.5", "99.9"]


@ON_BOTH
@pytest.mark.parametrize(
    ("plan", "month_ms", "quarter_ms"), [("out", 290, 890), ("up", 390, 990), ("quarterly", 390, 990)]
)
def test_months_and_quarters_have_the_measured_time_of_their_terms(http, billing, plan, month_ms, quarter_ms):
    """The plan `quarterly` excludes no maintenance, so its excluded time is an exclusion's, which is up."""
    close(billing, "2025-12", window_ms=400, excluded_ms=100, unmeasured_ms=10, met=None, quarter=QUARTER)
    start_on(billing, ("2025-10-01", plan))
    (month,) = http.get("/months?account=A-1&since=2025-12-01").json()
    assert (month["measured_ms"], month["met"]) == (month_ms, None)
    assert month["quarter"] == {
        "quarter": "2025-Q4",
        "measured_ms": quarter_ms,
        "down_ms": 9,
        "uptime_percent": "98.988",
        "met": False,
    }


@ON_BOTH
def test_the_closed_months_of_a_released_database_keep_their_figures(kind, tmp_path):
    with empty_url(kind, tmp_path) as url:
        if kind == "sqlite":
            url = unpack_database("0.1.0", "billing", tmp_path)
        else:
            load_dump("0.1.0", "billing", url)
        billing = Billing(open_engine(url, BILLING_DATABASE), SetClock("2030-01-01T12:00:00.000Z"))
        try:
            with billing.engine.connect() as connection:
                before = connection.exec_driver_sql(
                    "SELECT account, measured_ms FROM closed_months ORDER BY account, subscription, month"
                ).all()
            migrate(billing.engine, BILLING_DATABASE)
            rows = billing.read(list_months, before[0].account, date(2000, 1, 1))
            after = [(one["account"], one["measured_ms"]) for one in billing.read(describe_months, rows)]
            assert after == [tuple(one) for one in before if one.account == before[0].account]
        finally:
            billing.engine.dispose()


def test_a_cancellation_says_what_lapses(topics, billing, serve_billing):
    billing.start()
    billing.book(credit("30.00", rule="none", at_end="forfeited"))
    publish_short_outage(topics, TERMS)
    for options in ("--dry-run", ""):
        assert billing.read(read_subscription, "S-1").ends_on is None
        shown = run(f"subscription cancel S-1 2026-01-01 {options}")
        assert shown.exit_code == 0
        assert "CHF 30.00 lapses:\n  S-1/uptime/2025-11  30.00\nIt stays owed if" in shown.output
    billing.start("S-2", starts_on="2026-01-01")
    assert "because S-2 takes over" in run("subscription cancel S-1 2026-01-01 --dry-run").output
    assert run("subscription cancel S-1 --withdraw --dry-run").exit_code == 2
