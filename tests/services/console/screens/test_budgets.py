"""Error budgets on Today, on their own screen and on a customer's page. Only the budgets are real here."""

from __future__ import annotations

import re
from datetime import date
from functools import partial

import pytest
from fastapi import APIRouter
from fastapi.responses import JSONResponse
from playwright.sync_api import expect

from garant.client import STATUS
from garant.events import SubscriptionChanged, TargetDeclared
from services.audit.figures.api import consequence_routes
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetViews
from services.status.runtime.event_publisher import EventPublisher
from shared.settings import KafkaSettings
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.audit.kit.budgets import ServedBudgets, tight_november
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.reported_story import strict_november
from tests.services.console.kit.console import answer_batches, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.sla.kit.story import announced, observed, started, state
from tests.services.status.kit.gauges import CHECKS, NOON, changed
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage

SUBSCRIPTION = {
    "subscription": "S-4",
    "account": "A-3",
    "starts_on": "2026-11-01",
    "ends_on": None,
    "price": "1200.00",
    "currency": "CHF",
    "term": "year",
    "deployment": "cloud",
    "targets": ["db"],
    "coming": [],
}
DATABASE = {"target": "db", "name": "Database", "state": "down", "since": None, "source": None}


@pytest.fixture
def answers():
    """What the services say beside the budgets, by path."""
    empty = """quarantine worklist/emails held incidents staff customers rejections subscription-events terms
        transfers drafts months credits invoices usage contacts tickets locations unconfirmed-outages
        subscription-names conditions disagreements open-items item-settlements"""
    return {
        **{path: [] for path in empty.split()},
        **dict.fromkeys(("setup", "backups", "seller", "overview", "invoice-hold", "measuring-problems")),
        **{f"accounts/{{account}}/{path}": [] for path in ("early-claims", "quotas")},
        **{f"accounts/{{account}}/{path}": None for path in ("credit-reviews", "domains")},
        "ready": {"wrong": []},
        "profile": {},
        "profile/severities": {},
        "worklist/ticket-groups": {},
        "targets": [DATABASE | {"promised_percent": "99.5"}],
        "measuring": {"db": "measured"},
        "subscriptions": [SUBSCRIPTION],
    }


@pytest.fixture
def served(answers, clean_environment):
    served = ServedBudgets(tight_november())

    def answer(path):
        return JSONResponse(answers[path], headers={"Garant-Total": str(len(answers[path] or ()))})

    for path in answers:
        served.api.add_api_route(f"/{path}", partial(answer, path))
    with serve_api(answer_batches(served.api), "status"):
        for name in ("SLA", "BILLING", "SUPPORT"):
            clean_environment.setenv(f"GARANT_{name}_URL", STATUS.url)
            clean_environment.setenv(f"GARANT_{name}_TOKEN", TOKEN)
        yield served


@pytest.fixture
def read(served, tmp_path):
    """The text of a page's content."""
    console = new_console(tmp_path, SetClock("2026-11-20T11:00:00.000Z"))
    sign_in(console)

    def read(path):
        content = console.get(path).text.partition("<main")[2].partition("</main>")[0]
        return " ".join(re.sub(r"<[^>]*>", " ", content).split())

    return read


def test_a_customers_page_has_the_right_to_terminate_and_what_earned_nothing(read, served, answers):
    story = strict_november()
    served.api.include_router(consequence_routes(replica_of(story), lambda: story.now))
    answers["subscriptions"] = [SUBSCRIPTION | {"account": "A-1", "subscription": "S-1"}]
    at = "2026-11-02T09:00:00.000Z"
    late = {"status": "closed", "received_at": at, "resolution": "missed", "resolution_due_at": at}
    answers["tickets"] = [ticket("T-1", "down", "met") | late]
    words = read("/customers/A-1")
    assert "T-1 Resolved late (due 2 Nov" in words
    assert "in 2 of 3 consecutive periods. Nothing is cancelled automatically." in words
    assert "No credit for the uptime in November 2026" in words


def ticket(name, severity, status):
    due = "2026-11-20T11:30:00.000Z" if status != "overdue" else "2026-11-20T10:30:00.000Z"
    fields = {"ticket": name, "subject": name, "account": "A-1", "severity": severity}
    return {**fields, "sla_status": status, "due_at": due, "assignee": None}


def test_today_has_one_line_for_each_cause_and_the_worst_ticket_first(read, answers):
    answers["worklist/ticket-groups"] = {
        "urgent": {"count": 1, "first": [ticket("Gone", "down", "on-time")]},
        "others": {"count": 1, "first": [ticket("Slow", "serious", "at-risk")]},
    }
    assert (
        "Happening now 2 Gone A-1 · Down due in 30 min "
        "Database is down 1 customer · 3 h 26 min of error budget left · CHF 3.29 at stake "
        "Error budgets All error budgets "
        "app: 13 min of error budget left 2 customers · CHF 9.87 + EUR 3.29 at stake "
        "Awaiting reply 1 Slow"
    ) in read("/today")


def test_today_counts_all_of_a_wide_outage_and_still_shows_its_incident(read, answers, served):
    page, clock = ProjectedPage({"shop": ["app"]}), lambda: NOON
    for name in ("db", *(f"cache-{number}" for number in range(149))):
        page.record(changed(name, "down"))
        page.projection.note_declaration(TargetDeclared(name, name, 60, CHECKS, ("zurich",), 2, 2, NOON))
    results = LatestResults(KafkaSettings(), clock, page.projection.note_declaration)
    views = TargetViews(page.projection, results, SILENT_AFTER)
    real = target_routes(page.projection, views, results, EventPublisher(KafkaSettings(), clock), clock)
    served.api.router.routes[:0] = real.routes
    updates = [{"at": "2026-11-20T10:30:00.000Z"}]
    answers["incidents"] = [{"incident": "I-1", "title": {"en": "Power cut"}, "updates": updates}]

    words = read("/today")

    assert "Happening now 151 " in words
    assert words.count(" is down") == 29
    assert "Power cut" in words
    assert "and 121 more" in words
    assert "db is down 1 customer · 3 h 26 min of error budget left" in words, "though it is last by name"


def test_the_console_tells_planned_downtime_from_an_overrun_and_names_a_gap(read, served):
    page, clock = ProjectedPage({"shop": ["app"]}), lambda: NOON
    for name, ends_at in (("db", "2026-11-10 23:00"), ("mx", "2026-11-10 09:30")):
        page.record(announced("2026-11-10 09:00", ends_at, name=f"M-{name}", target=name))
        page.record(state("2026-11-10 09:10", "down", name), state("2026-11-10 09:20", "unmeasured", name))
        page.record(state("2026-11-10 09:22", "down", name), observed(NOON, name))
        page.projection.note_declaration(TargetDeclared(name, name, 60, CHECKS, ("zurich",), 2, 2, NOON))
    results = LatestResults(KafkaSettings(), clock, page.projection.note_declaration)
    views = TargetViews(page.projection, results, SILENT_AFTER)
    real = target_routes(page.projection, views, results, EventPublisher(KafkaSettings(), clock), clock)
    served.api.router.routes[:0] = real.routes
    served.api.add_api_route("/dependents", lambda: [])

    today, planned, overrun = read("/today"), read("/targets/db"), read("/targets/mx")

    assert "db is under maintenance" in today
    assert "Maintenance overrunning: mx is still down" in today
    assert ("db in maintenance" in planned, "Down: db" in planned) == (True, False)
    assert re.search(r"Down: mx Since [^(]*09:10 \(.*\) · maintenance overran · no data for 2 min", overrun)


def test_today_counts_the_decisions_that_it_does_not_list(read, answers, served):
    fields = {"account": "A-1", "amount": "5.00", "currency": "CHF"}
    held = [
        fields | {"credit": f"S-{one}/uptime/2026-10", "held_at": "2026-11-01T00:00:00.000Z"}
        for one in range(30)
    ]
    billing = APIRouter()
    billing.add_api_route("/held", lambda: JSONResponse(held, headers={"Garant-Total": "738"}))
    served.api.router.routes[:0] = billing.routes
    words = read("/today")
    assert " 738 Credit" in words
    assert "and 708 more" in words

    refused = fields | {
        "credit": "S-1/uptime/2026-10",
        "problem": "refused",
        "changed_at": held[0]["held_at"],
    }
    answers["transfers"] = [refused | {"number": one} for one in range(30)]
    assert " 768+ Credit" in read("/today"), "billing does not say how many more transfers have failed"


def test_a_customer_s_page_says_when_the_budget_runs_out_and_what_that_costs(read):
    assert (
        "Error budget November 2026 · SLA: 99.5% Down now: db. "
        "If this goes on, the budget runs out in 3 h 26 min. "
        "The outage has lasted 10 min; beyond 24 h it earns its own credit of CHF 6.58. "
        "3 h 26 min left of 3 h 36 min A breach would cost CHF 3.29. Used by db (10 min)."
    ) in read("/customers/A-3")


def test_a_customer_s_page_heads_each_month_with_the_promise_that_judged_it(read, answers):
    month = {"subscription": "S-4", "uptime_percent": "99.200", "down_ms": 1, "revision": 1}
    answers["months"] = [
        month | {"month": "2026-06", "met": True, "promised_percent": "99"},
        month | {"month": "2026-08", "met": True, "promised_percent": "99.0"},
        month | {"month": "2026-09", "met": False, "promised_percent": "99.9"},
        month | {"month": "2026-10", "met": None, "promised_percent": "99.9", "period": "quarter"},
    ]
    assert (
        "Monthly uptime SLA: 99% Jun 99.200% Jul – Aug 99.200% "
        "Monthly uptime SLA: 99.9% Sep 99.200% SLA breached "
        "Monthly uptime SLA: 99.9% per quarter Oct 99.200%"
    ) in read("/customers/A-3")


def test_a_target_s_page_has_the_budgets_of_those_who_depend_on_it(read, served, answers):
    lists = ("checks", "locations", "results", "components", "months", "days", "outages", "corrections")
    unknown = ("source", "host", "interval_s", "configured_at", "reported_at")
    details = {**answers["targets"][0], **{name: [] for name in lists}, **dict.fromkeys(unknown)}
    served.api.add_api_route("/targets/db", lambda: details)
    served.api.add_api_route("/dependents", lambda: [])
    assert "Show by customer Database: 3 h 26 min of error budget left 1 customer" in read("/targets/db")
    assert "Error budgets: Database 1 customer" in read("/budgets?cause=db")


def test_a_long_list_of_budgets_comes_in_pages(read, served):
    served.story.record(*(started(f"T-{number:02}", f"B-{number}") for number in range(60)))
    served.catch_up()
    first, second = read("/budgets?cause=app&tight=true"), read("/budgets?cause=app&tight=true&after=50")
    assert (first.count("13 min left"), second.count("13 min left")) == (50, 13)
    assert ("Next page" in first, "Next page" in second) == (True, False)


def test_pages_work_while_the_journal_is_read_and_say_what_is_missing(read, served):
    served.replica.problem = "the journal is still being read"
    for path in ("/today", "/budgets", "/budgets?cause=app", "/customers/A-3"):
        assert "Error budgets are currently unavailable" in read(path)
        assert "unreachable" not in read(path)
    assert "Database is down" in read("/today")


def test_today_follows_an_outage_and_leads_to_its_customers(browser, start_console, served):
    address, polls = start_console(), []
    served.api.add_api_route("/metrics", lambda: polls.append(1))
    with signed_in(browser, address, "Olga", viewport={"width": 360, "height": 740}) as page:
        assert find_accessibility_problems(page) == []
        eventually(lambda: len(polls) > 3)  # the console has seen the budgets as they were
        served.story.record(state("2026-11-20 12:00", "down"))
        served.story.at("2026-11-20 12:20")
        served.catch_up()
        page.get_by_role("link", name="app: SLA breached").click(
            timeout=30_000
        )  # before the reload of each minute
        expect(page.get_by_text("Expected credit: EUR 3.29.")).to_be_visible()
        assert find_accessibility_problems(page) == []
        for language in ("de", "fr"):
            page.context.add_cookies([{"name": "garant-language", "value": language, "url": address}])
            for path in ("/budgets", "/budgets?target=app", "/customers/A-3"):
                assert page.goto(path).status == 200
                assert page.evaluate("document.documentElement.scrollWidth") <= 360, (path, language)
        assert find_accessibility_problems(page) == []


def test_a_target_that_nobody_measures_is_named_with_the_budget(read, served):
    served.story.record(SubscriptionChanged("A-3", "S-4", date(2026, 11, 1), targets=("db", "bd")))
    served.catch_up()
    assert "SLA breached · CHF 3.29 in credits expected · not monitored: bd" in read("/today")
    for path in ("/budgets?cause=db", "/customers/A-3"):
        assert "Not monitored: bd. Until that changes, no time counts as up" in read(path)


def test_today_calls_a_silent_target_by_its_name(read, answers):
    answers["measuring-problems"] = {
        "problems": {"db": "silent"},
        "reported": ["db"],
        "reported_version": "1",
    }
    answers["targets"][0]["source"] = "console"
    targets = [{"target": "db", "subscriptions": 1, "account": "A-3"}]
    imported = {"invoices": 0, "totals": {}}
    overview = {"subscriptions": 1, "targets": targets, "blocked": [], "imported": imported}
    answers["overview"] = overview
    assert "No location reports on Database" in read("/today")
