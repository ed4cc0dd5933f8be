"""What Today says is left to set up, and what it says of subscriptions that nobody measures."""

from __future__ import annotations

from typing import Any

import pytest
from fastapi import FastAPI
from fastapi.responses import JSONResponse

from garant.client.billing.overview import GET_OVERVIEW
from garant.client.billing.seller import GET_SELLER
from garant.client.status.terms import LIST_TERMS
from garant.client.support.setup import GET_SETUP
from garant.terms import BUILT_IN_VERSION
from garant.time import parse_instant
from services.console.screens.today.setup_steps import lacks_history, list_steps
from services.console.screens.today.subscription_tasks import find_unmeasured
from services.console.settings import ConsoleSettings
from tests.cli.kit.commands import serve_api
from tests.services.console.kit.console import answer_batches, new_console, sign_in
from tests.services.status.kit.basics import clock

BUILT_IN = {"version": "built-in", "effective_on": None, "state": "in force"}
OWN = {"version": "2027", "effective_on": "2027-01-01", "state": "coming"}
DEMO = {"version": "demo-every-outage", "effective_on": "2026-01-01", "state": "in force"}
SELLER = {"invoiced_here": True, "source": None, "is_required": True}
SETUP = {"address": None, "skipped": []} | dict.fromkeys(
    ("sends", "receives", "authenticates", "has_help_desk"), False
)
MAILBOX = SETUP | {"address": "a@vendor.example", "sends": True, "receives": True, "authenticates": True}
ALL = {"terms", "seller", "targets", "customers", "mailbox", "incoming"}


def name_steps(**answers: Any) -> list[str]:
    """The names of the steps that remain, given the services' answers as JSON."""
    endpoints = {"terms": LIST_TERMS, "seller": GET_SELLER, "overview": GET_OVERVIEW, "setup": GET_SETUP}
    read = {name: endpoint.read(answers.get(name)) for name, endpoint in endpoints.items()}
    return [step.name for step in list_steps(**{"measuring": None, **answers, **read})]


@pytest.mark.parametrize(
    ("answers", "gone"),
    [
        ({}, set()),
        ({"terms": [OWN, BUILT_IN]}, {"terms"}),
        ({"terms": [DEMO, BUILT_IN]}, ALL),
        ({"terms": [OWN, DEMO | {"state": "past"}]}, {"terms"}),
        ({"terms": None, "measuring": None}, {"terms", "targets"}),
        ({"seller": SELLER | {"source": "file"}}, {"seller"}),
        ({"seller": SELLER | {"invoiced_here": False}}, set()),
        ({"seller": SELLER | {"invoiced_here": False}, "setup": SETUP | {"skipped": ["seller"]}}, {"seller"}),
        ({"measuring": {"shop": "silent"}}, {"targets"}),
        ({"measuring": {"shop": "removed"}}, set()),
        ({"overview": {"subscriptions": 1}}, {"customers"}),
        ({"setup": MAILBOX}, {"mailbox", "incoming"}),
        ({"setup": MAILBOX | {"address": None}}, set()),
        ({"setup": MAILBOX | {"authenticates": False}}, {"mailbox"}),
        ({"setup": MAILBOX | {"sends": False}}, {"incoming"}),
        ({"has_tickets": False}, set()),
        ({"has_tickets": False, "terms": [OWN]}, {"terms", "incoming"}),
        ({"setup": SETUP | {"has_help_desk": True}}, {"incoming"}),
        ({"seller": SELLER | {"source": "database"}}, {"seller"}),
        ({"setup": SETUP | {"skipped": ["terms", "seller", "mailbox"]}}, {"terms", "mailbox", "incoming"}),
    ],
)
def test_a_step_is_gone_when_it_is_done_or_does_not_apply(answers: dict[str, Any], gone: set[str]) -> None:
    new = {"terms": [BUILT_IN], "seller": SELLER, "measuring": {}, "overview": {"subscriptions": 0}}
    assert set(name_steps(**{**new, "setup": SETUP, **answers})) == ALL - gone


@pytest.mark.parametrize(
    ("before", "starts_on", "skipped", "names"),
    [
        (BUILT_IN_VERSION, "2026-12-31", [], ["built_in"]),
        (BUILT_IN_VERSION, "2027-01-01", [], []),
        (BUILT_IN_VERSION, "2026-12-31", ["terms"], []),
        (BUILT_IN_VERSION, "2026-12-31", ["built_in"], []),
        ("none", "2026-12-31", [], []),
    ],
)
def test_unchosen_built_in_terms_are_a_step_if_they_cover_a_subscription(
    before: str, starts_on: str, skipped: list[str], names: list[str]
) -> None:
    terms, overview = (
        [OWN, BUILT_IN | {"version": before}],
        {"subscriptions": 1, "first_starts_on": starts_on},
    )
    assert name_steps(terms=terms, overview=overview, setup=MAILBOX | {"skipped": skipped}) == names


@pytest.mark.parametrize(("skipped", "is_told"), [([], True), (["france"], False)])
def test_a_french_seller_is_told_of_the_limit_until_somebody_has_understood(
    skipped: list[str], is_told: bool
) -> None:
    seller = SELLER | {"source": "database", "seller": {"country": "FR"}}
    assert ("france" in name_steps(seller=seller, setup=SETUP | {"skipped": skipped})) == is_told


def test_each_target_that_nobody_measures_has_its_reason() -> None:
    targets = ["shop", "shpo", "old", "far", None]
    dependents = [{"target": one, "subscriptions": count} for count, one in enumerate(targets, 1)]
    overview = GET_OVERVIEW.read({"targets": dependents})
    found = find_unmeasured(overview.targets, {"shop": "measured", "old": "removed", "far": "silent"})
    reasons = [(one["target"], one["reason"]) for one in found]
    assert reasons == [(None, "missing"), ("far", "silent"), ("old", "removed"), ("shpo", "unknown")]


def test_today_is_not_quiet_while_the_services_cannot_say_what_is_measured(tmp_path, clean_environment):
    starting = answer_batches(FastAPI())
    starting.add_api_route("/ready", lambda: {"wrong": []})
    for path in ("/conditions", "/staff"):
        starting.add_api_route(path, lambda: [])
    starting.add_api_route("/{path:path}", lambda: JSONResponse({"detail": "still starting"}, 503))
    with (
        serve_api(starting, "sla"),
        serve_api(starting, "billing"),
        serve_api(starting, "support"),
        serve_api(starting, "status"),
    ):
        browser = new_console(tmp_path, clock())
        sign_in(browser)
        assert "Some information is unavailable" in browser.get("/today").text


def test_named_staff_take_the_place_of_the_made_up_people(clean_environment: pytest.MonkeyPatch) -> None:
    people = ConsoleSettings(local_staff="vera, urs").local_people
    assert [(one.id, len(one.roles)) for one in people] == [("vera", 4), ("urs", 4)]


@pytest.mark.parametrize(
    ("first_starts_on", "monitored_since", "is_lacking"),
    [
        ("2025-03-01", "2026-12-30T23:30:00Z", True),
        ("2026-12-30", "2026-12-30T23:30:00Z", True),
        ("2026-12-31", "2026-12-30T23:30:00Z", False),
        ("2025-03-01", "2026-11-01T00:00:00Z", False),
        ("2025-03-01", None, False),
        (None, "2026-12-30T23:30:00Z", False),
    ],
)
def test_only_a_young_installation_with_older_subscriptions_lacks_history(
    first_starts_on: str | None, monitored_since: str | None, is_lacking: bool
) -> None:
    overview, now = (
        GET_OVERVIEW.read({"first_starts_on": first_starts_on}),
        parse_instant("2026-12-31T09:00:00Z"),
    )
    assert lacks_history(overview, monitored_since, now, "Europe/Berlin") == is_lacking


@pytest.mark.parametrize(("skipped", "names"), [([], ["outages"]), (["outages"], [])])
def test_past_outages_are_a_step_that_can_be_skipped(skipped: list[str], names: list[str]) -> None:
    assert name_steps(setup=MAILBOX | {"skipped": skipped}, needs_history=True) == names


@pytest.mark.parametrize(
    ("settings", "skipped", "names"),
    [
        ({}, [], ["sign_in", "portal"]),
        ({"local_sign_in": True}, ["portal"], ["sign_in"]),
        ({"email_sign_in": True}, [], ["portal"]),
        ({"oidc_issuer": "https://id.example", "portal_url": "https://my.example"}, [], []),
    ],
)
def test_sign_in_and_portal_are_steps(settings: dict[str, Any], skipped: list[str], names: list[str]) -> None:
    assert name_steps(setup=MAILBOX | {"skipped": skipped}, console=ConsoleSettings(**settings)) == names
