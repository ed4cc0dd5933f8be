"""Values that no email or no column can hold do not cause a server error."""

import json

import pytest

from services.support.people.staff.staff_access import find_due_link
from shared.requests.support.staff import StaffLinkRequest
from tests.services.support.kit.staff import NOW, add_staff

ALERT = {"alert": "a1", "at": NOW, "zone": "UTC", "about": {"type": "test"}}
TO = {"to": "anna@customer.example", "language": "en"}
INVOICE = TO | {"kind": "invoice", "number": "2026-000001", "total": "CHF 1.00", "pdf": "JVBERg=="}


def notification(zone, **about):
    page = {"vendor": "V", "product": "P", "zone": zone, "page_url": "https://status.example/"}
    return {"notifications": [TO | page | {"id": "n1", "contact": "status-1", "about": about}]}


DOWN = {"kind": "change", "condition": "down", "components": [{"name": "Shop", "at": NOW}]}
CORRECTED = {"kind": "corrected", "components": ["Shop"]}


@pytest.mark.parametrize(
    ("route", "body", "advice"),
    [
        ("POST /staff-alerts", ALERT | {"zone": ""}, "like Europe/Zurich"),
        ("POST /staff-alerts", ALERT | {"at": 10**30}, "1970 to 2099"),
        ("POST /notifications", notification("Zurich", **DOWN), "like Europe/Zurich"),
        ("POST /notifications", notification("UTC", **CORRECTED, periods=["2026-02-30"]), "that exists"),
        ("POST /notifications", notification("UTC", **CORRECTED, periods=["2026-13"]), "that exists"),
        ("POST /invoice-emails", INVOICE | {"account": "a" * 201}, "at most 200 characters"),
        ("POST /invoice-emails", INVOICE | {"account": "a\0"}, "should match pattern"),
        ("PUT /organizations/1", {"account": "a" * 201}, "at most 200 characters"),
        ("POST /staff", {"address": "anna@vendor,example", "roles": ["admin"]}, "like anna@example.com"),
    ],
)
def test_an_unusable_value_is_refused_with_advice(http, route, body, advice):
    answer = http.request(*route.split(), json=body)
    assert answer.status_code == 422
    assert advice in answer.text


def test_the_longest_account_of_an_invoice_email_is_stored(http):
    assert http.post("/invoice-emails", json=INVOICE | {"account": "a" * 200}).json()["state"] == "waiting"


@pytest.mark.parametrize("name", ["a\0", "a\ud83d"])
def test_an_alert_is_sent_although_the_database_cannot_look_up_its_ids(engine, http, name):
    add_staff(engine, ada="admin")
    ticket = {"ticket": "T-1", "account": name, "at": NOW, "due_at": None}
    iban = {"at": NOW, "author": name, "source": "database", "currency": "CHF", "old": None, "new": "CH93"}
    for about in (
        {"type": "ticket.down", "count": 1, "tickets": [ticket | {"was_raised": False, "is_answered": True}]},
        {"type": "iban.changed", **iban},
    ):
        body = json.dumps(ALERT | {"about": about})
        answer = http.post("/staff-alerts", content=body, headers={"Content-Type": "application/json"})
        assert answer.json()["state"] == "queued"


def test_an_invalid_address_that_an_earlier_release_invited_gets_no_email_and_stops_none(engine, http, clock):
    add_staff(engine, **{"ada": "admin", "olga,meier": "admin"})
    assert len(http.post("/staff-alerts", json=ALERT).json()["emails"]) == 1
    asked = StaffLinkRequest(address="olga,meier@vendor.example", browser="b" * 43, language="en")
    with engine.connect() as connection:
        assert find_due_link(connection, asked, clock.now) is None
