"""Every change has an author, and is listed by the command and the console."""

import json
from types import SimpleNamespace
from typing import get_args

import pytest
from fastapi.routing import iter_route_contexts

from garant.choices import LANGUAGES
from garant.client import BILLING, SUPPORT
from garant.events.codec import encode
from services.billing.customers.parties import read_seller
from services.billing.customers.seller.store import store_seller
from services.billing.tables import EVENT_OUTBOX, activity
from services.sla.runtime.journal_entries import encode_record, read_entry
from services.status import tables as status_tables
from shared.activity.actions import ACTIONS
from shared.activity.published import find_published
from shared.activity.requests import LENIENT_ROUTES
from shared.activity.store import activity_row
from shared.database import write_transaction
from shared.locales.locale import read_translations
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.garant.kit.apis import SUBSCRIPTION, build_api, name_route
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, UNTAXED_SELLER, Billing, book, credit, started
from tests.services.console.kit.console import new_console, sign_in
from tests.services.support.kit.basics import add_subscription
from tests.shared.kit.apis import APIS

CHANGE_NOTHING = ("/check", "/preview", "/warnings", "/trials", "/viewers", "/alerts/test", "/search")
OWN_PREFERENCES = ("/ticket-emails",)
SIGN_IN = ("/sessions", "/sign-in-links", "/passkey-options")
BETWEEN_SERVICES = {
    *("POST /notifications", "POST /staff-alerts", "POST /alerts", "POST /invoice-emails"),
    *("POST /statement-emails", "POST /statement-corrections", "POST /credit-emails", "PUT /staff/{}"),
    *("POST /notifications/customers", "POST /notifications/opt-outs", "DELETE /incident-emails/{}"),
    *("DELETE /contacts/status-{}", "DELETE /contact-handovers/{}", "POST /backups", "POST /backups/failure"),
    "POST /backups/review",
    "PUT /outages",
    "PUT /customer-names",
}


def listed(options=""):
    return sorted(
        (one["action"], one["subject"], one["author"]) for one in garant_json(f"activity {options}")
    )


@pytest.mark.slow
def test_every_changing_route_and_event_has_an_action_in_every_language():
    topics = (SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES)
    causes = {kind.__name__ for topic in topics for kind in topic.records}
    causes |= {
        name_route(method.upper(), path.replace("{change}", verb))
        for service in APIS
        for path, methods in build_api(service).openapi()["paths"].items()
        if not any(part in path for part in CHANGE_NOTHING + SIGN_IN + OWN_PREFERENCES)
        for method in methods.keys() - {"get"}
        for verb in ("close", "reopen", "withdraw")
    }
    assert causes - BETWEEN_SERVICES == set(ACTIONS)
    for language in LANGUAGES:
        words = read_translations("shared.activity", "translations", language)
        assert set(words) == {
            *ACTIONS.values(),
            "seller.iban_changed",
            "seller.instructions_changed",
            "restore.noticed",
            "ticket.lost",
            "contact.signed_in",
        }


@pytest.mark.slow
@pytest.mark.parametrize("service", APIS)
def test_the_bodies_that_the_log_reads_have_no_unknown_fields(service):
    for route in iter_route_contexts(build_api(service).routes):
        if name_route(min(route.methods), route.path) in ACTIONS.keys() - LENIENT_ROUTES and route.body_field:
            kind = route.body_field.field_info.annotation
            assert (*get_args(kind), kind)[0].model_config["extra"] == "forbid", route.path


@ON_BOTH
def test_changes_are_listed_once_by_customer_person_and_date(engines):
    for _ in range(2):
        BILLING.post("/subscriptions", SUBSCRIPTION)
    Billing(engines["billing"], SetClock()).add_addresses()
    with write_transaction(engines["billing"]) as connection:
        store_seller(connection, read_seller(UNTAXED_SELLER), SetClock())
    [number] = BILLING.post("/invoices", {"through": "2026-01-01"})["issued"]
    garant("invoice void", number, "--reason", "Wrong address")
    refusal("invoice void 7 --reason none")
    book(engines["billing"], credit("12.50"), SetClock())
    for _ in range(2):
        garant(f"credit settle {CREDIT} 1.00 --key K --reason paid")
    add_subscription(engines["support"])
    garant("--by anna ticket open --account A-1 --severity serious")
    for verb in ("close", "reopen", "close"):
        garant(f"ticket {verb} T-000001 --by anna")
    by_anna = [(f"ticket.{verb}", "T-000001", "anna") for verb in ("closed", "closed", "opened", "reopened")]
    assert listed("--account A-1 --from 15.01.2026 --to 2026-01-15") == [
        ("credit.settled", CREDIT, "bruno"),
        ("invoice.issued", number, None),
        ("invoice.voided", number, "bruno"),
        ("subscription.started", "S-1", None),
        *by_anna,
    ]
    assert listed("--by anna") == by_anna
    assert listed("--account A-2") == listed("--to 2026-01-14") == listed("--from 2026-01-16") == []
    assert "Wrong address" in garant("activity")
    first = run("activity --limit 5 --json")
    rest = garant_json("activity --after", first.stderr.split()[-1])
    assert json.loads(first.stdout) + rest == garant_json("activity")


def test_a_customers_changes_include_those_of_its_targets(engines):
    BILLING._replace(author="Łuk").post("/subscriptions", SUBSCRIPTION | {"targets": ["own"]})
    rows = [activity_row(one, 0, 1, "target.corrected", {"target": one}) for one in ("own", "other")]
    with engines["status"].begin() as connection:
        connection.execute(status_tables.activity.insert(), rows)
    assert listed("--account A-1") == [*listed("--by Łuk"), ("target.corrected", "own", None)]


def test_neither_addresses_nor_dry_runs_are_recorded(engines):
    SUPPORT.delete("/senders/emilie@example.ch")
    SUPPORT.post("/quarantine/discard", {"sender": "emilie@example.ch", "reason": "emilie has left"})
    contacts = [{"account": "A-1", "address": "zoe@example.ch"}]
    for dry_run in (True, False, False):
        SUPPORT.post("/contact-imports", {"contacts": contacts, "dry_run": dry_run})
    assert len(listed()) == 3
    for name in ("emilie", "zoe"):
        assert name not in garant("activity --json")


def test_an_auditor_sees_changes_and_which_service_is_missing(engines, tmp_path, monkeypatch):
    BILLING._replace(author="olga").post("/subscriptions", SUBSCRIPTION)
    monkeypatch.setenv("GARANT_STATUS_TOKEN", "outdated-token-of-the-test")
    browser, link = new_console(tmp_path, SetClock()), '<a href="/customers/A-1">Started subscription'
    sign_in(browser, "aude")
    page = browser.get("/activity?by=Olga&customer=A-1").text
    assert link in page
    assert 'class="note warn"' in page
    assert link not in browser.get("/activity?by=anna").text
    assert browser.get("/activity?from=soon").status_code == 422
    result = run("activity --from 1970-01-01")
    assert (result.exit_code, "olga" in result.stdout) == (1, True)
    assert "status service are missing" in result.stderr


def test_a_change_is_answered_and_its_event_has_an_author_although_the_log_fails(engines):
    activity.drop(engines["billing"])
    BILLING._replace(author="Zoë Ł").post("/subscriptions", SUBSCRIPTION)
    with engines["billing"].connect() as connection:
        assert [one.headers["author"] for one in EVENT_OUTBOX.read_unsent(connection)] == ["Zoë %C5%81"]


def record(**headers):
    return SimpleNamespace(
        value=encode(started()), headers=list(headers.items()), partition=0, offset=1, timestamp=SetClock()()
    )


@pytest.mark.parametrize(
    ("header", "author"),
    [(b"anna", "anna"), (None, None), (b"\xff\0", "\ufffd\ufffd"), (b"a" * 900_000, "a" * 200)],
    ids=["plain", "empty", "unreadable", "huge"],
)
def test_journal_and_activity_log_take_the_author_from_the_header(header, author):
    entry, problem = read_entry(record(author=header), SUBSCRIPTION_EVENTS)
    assert (problem, encode_record(entry, 0, 0, []).headers.get("author")) == (None, author)
    [row] = find_published([record(author=header), record(ce_source=b"/garant/billing")])
    assert (row["author"], row["account"]) == (author, "A-1")


def test_the_journal_keeps_the_producer_of_an_input():
    entry, _ = read_entry(record(ce_source=b"/acme/crm"), SUBSCRIPTION_EVENTS)
    assert encode_record(entry, 0, 0, []).headers["producer"] == "/acme/crm"
