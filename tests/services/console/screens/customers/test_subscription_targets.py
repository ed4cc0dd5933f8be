"""How the console's forms check, choose, date and remove the targets of subscriptions."""

import re

import pytest
from fastapi import FastAPI

from garant.client import BILLING
from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.target_list import listed, serve_targets
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.customers import unavailable

NEW, CHANGE = "/customers/subscriptions/new", "/customers/subscriptions/S-1/change"
SOLD = {"account": "A-1", "subscription": "S-1", "price": "100", "currency": "CHF", "term": "year"}
SOLD |= {"starts_on": "2025-04-01", "deployment": "cloud", "language": "en"}


@pytest.fixture
def targets():
    return [listed("shop", is_public=True), listed("api"), listed("old", source=None)]


@pytest.fixture
def console(tmp_path, clean_environment, targets):
    clean_environment.setenv("GARANT_KAFKA_BOOTSTRAP", "127.0.0.1:1")
    clock, support = SetClock("2026-01-15T12:00:00.000Z"), FastAPI()
    for path in ("/accounts", "/account-ids"):
        support.get(path)(lambda: list[str]())
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock, list, list), "billing"),
        serve_targets(targets),
        serve_api(unavailable(support), "support"),
    ):
        console = new_console(tmp_path, clock)
        sign_in(console, "bruno")
        yield console


def send(console, path, **fields):
    return console.post(path, data=SOLD | {"form": form_token(console.get(path).text)} | fields)


def targets_on(*days):
    return [BILLING.get("/subscriptions/S-1", on=day)["targets"] for day in days]


@pytest.mark.parametrize("named", [{"targets": "zebra", "targets_confirmed": "zebra"}, {"picked": "old"}])
def test_an_unknown_or_removed_target_is_refused(console, named):
    assert "field-targets-error" in send(console, NEW, **named).text
    send(console, NEW, targets="own")
    assert targets_on(None) == [["own"]]


def test_a_cloud_subscription_gets_the_only_public_target(console):
    send(console, NEW)
    assert targets_on(None) == [["shop"]]


def test_a_person_is_asked_if_several_targets_are_public(console, targets):
    targets.append(listed("blog", is_public=True))
    assert "Your terms promise uptime" in send(console, NEW).text
    send(console, NEW, no_targets_confirmed="yes")
    assert targets_on(None) == [[]]


@pytest.mark.parametrize(
    ("answer", "days"),
    [
        ({"targets_from": "2026-01-01"}, ("2025-12-31", "2026-01-01")),
        ({"targets_from": "other", "targets_day": "2026-01-14"}, ("2026-01-13", "2026-01-14")),
    ],
)
def test_the_date_of_first_targets_is_asked_for_and_has_no_default(console, answer, days):
    BILLING.post("/subscriptions", SOLD | {"targets": []})
    change = {"picked": "shop", "effective_on": "2026-01-14", "last_event": "1"}
    offered = re.findall('name="targets_from" value="([^"]+)">', send(console, CHANGE, **change).text)
    assert offered == ["2025-04-01", "2026-01-01", "other"]
    assert "field-targets_day-error" in send(console, CHANGE, **change, targets_from="other").text
    assert "on their own" in send(console, CHANGE, **change, targets_from="2026-01-01", price="120").text
    assert send(console, CHANGE, **change, **answer).status_code == 303
    assert targets_on(*days) == [[], ["shop"]]


def test_a_target_is_removed_only_as_previewed_and_answered(console, targets):
    BILLING.post("/subscriptions", SOLD | {"targets": ["shop"]})
    sign_in(console, "olga")
    path = "/targets/shop/remove"
    assert "changed in the meantime" in send(console, path, seen="0", no_replacement="on").text
    assert "would lose its last target" in send(console, path, seen="1").text
    assert "one other target" in send(console, path, seen="1", picked="shop").text
    assert send(console, path, seen="1", no_replacement="on").status_code == 303
    assert (targets_on("2026-01-14", "2026-01-15"), targets[0]["source"]) == ([["shop"], []], None)
