"""`garant contact erase` and the console erase a person in all three services."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from msgspec import structs
from msgspec.json import encode
from sqlalchemy import insert, select

from garant.client import BILLING, SUPPORT
from services.billing import tables as billing_tables
from services.billing.stripe_sync.history import History
from services.console.staff.request import NOTICE_COOKIE
from services.support import tables as support_tables
from services.support.mail.sending.outbox import queue_email
from shared.database import read_transaction, write_transaction
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.cli.kit.erasure import ADDRESS, CLOCK, EVERYWHERE, OTHER, Engines, away, engines, find
from tests.services.console.kit.console import form_token, new_console, open_form, sign_in
from tests.services.status.kit.basics import subscribe
from tests.services.support.kit.basics import store_email
from tests.services.support.kit.outgoing_emails import EMAIL

__all__ = ["engines"]


@pytest.mark.parametrize("engines", ["sqlite", "postgresql"], indirect=True)
def test_nothing_of_the_address_is_left_in_any_database(engines: Engines, tmp_path: Path) -> None:
    assert find(engines, ADDRESS) == EVERYWHERE
    said = garant("contact erase C-1")
    assert find(engines, ADDRESS) == set()
    assert find(engines, OTHER) == EVERYWHERE
    assert "2 emails sent" in said
    assert "A-1 has no email address for invoices now" in said
    assert "rows of the table" not in said
    assert BILLING.get("/customers/A-1")["name"] == "Firm 1"
    for file in filter(Path.is_file, tmp_path.rglob("*")):
        assert ADDRESS.encode() not in file.read_bytes().lower().replace(OTHER.encode(), b""), file
    erasures = {one["action"] for one in garant_json("activity") if "erased" in one["action"]}
    assert erasures == {"contact.erased", "subscriber.erased", "account.address_erased"}


def test_somebody_who_is_not_a_contact_is_erased_by_address_and_not_imported_again(engines: Engines) -> None:
    assert "belongs to contact C-1" in refusal(f"contact erase {ADDRESS}")
    assert find(engines, ADDRESS) == EVERYWHERE
    garant("contact put C-1 --account A-1 --address new@example.ch")
    assert f"The former address {ADDRESS} may be shared" in garant("contact erase C-1")
    assert "erased in status: 3 records" in garant(f"contact erase {ADDRESS.upper()}")
    assert find(engines, ADDRESS) == set()
    assert "has left" in garant("subscriber import -", typed=f"email\n{ADDRESS}\n")
    with read_transaction(engines["billing"]) as connection:
        emails = connection.execute(select(billing_tables.invoice_emails.c["recipient", "problem"]))
        assert set(map(tuple, emails)) == {(None, "no-address"), (OTHER, None)}


@pytest.mark.parametrize("engines", ["sqlite", "postgresql"], indirect=True)
def test_what_is_kept_is_listed(engines: Engines) -> None:
    customer = {"name": ADDRESS, "email": ADDRESS}  # a customer without a name at Stripe
    BILLING.put("/customers/A-1", customer)
    history = encode(History("sub_1", "A-1", "CHF", 1, {}, customer=customer)).decode()
    with write_transaction(engines["billing"]) as connection:
        copy = {"subscription": "sub_1", "account": "A-1", "history": history, "has_ended": False}
        connection.execute(insert(billing_tables.stripe_subscriptions).values(copy))
    garant("incident open --title Slow --impact minor --text", f"Reported by\n{ADDRESS}.")
    garant("incident open --title Slow --impact minor --text", f"Ask {OTHER} or {ADDRESS}.au")
    number = store_email(engines["support"], "beat@example.ch", text=f"See /users?email={ADDRESS}")
    with write_transaction(engines["support"]) as connection:
        alert = structs.replace(EMAIL, subject=f"From {ADDRESS}")
        queue_email(connection, "alert/1", "alert", alert)
    said = garant("contact erase C-1")
    assert f"may be from this person or mention them: {number}" in said
    assert "Status page: rows of the table incident_updates that contain the address: 1." in said
    assert "Support: rows of the table outgoing_emails that contain the address: 1." in said
    assert "Stripe has the address" in said
    assert find(engines, ADDRESS) == {"incident_updates", "messages", "outgoing_emails"}
    assert BILLING.get("/customers/A-1")["name"] == "A-1"
    assert "1 emails received" in garant("contact erase beat@example.ch")


@pytest.mark.parametrize("engines", ["sqlite", "postgresql"], indirect=True)
def test_an_address_that_ends_like_the_erased_one_stays(engines: Engines) -> None:
    others = {
        f"B-{number}": f"{start}{ADDRESS}" for number, start in enumerate(("d'", "'", "a&", "a=", "a/"))
    }
    for account, address in others.items():
        BILLING.put(f"/customers/{account}", {"name": "Pub", "email": address})
    garant("contact erase C-1")
    assert {account: BILLING.get(f"/customers/{account}")["email"] for account in others} == others


@pytest.mark.parametrize("engines", ["sqlite", "postgresql"], indirect=True)
def test_tagged_addresses_are_erased_unless_they_are_another_contacts(engines: Engines) -> None:
    own, other = "eva+news@example.ch", "eva+shop@example.ch"
    garant(f"contact put C-3 --account A-3 --address {other}")
    for number, address in enumerate((own.capitalize(), other), 4):
        subscribe(engines["status"], address, None, CLOCK())
        BILLING.put(f"/customers/A-{number}", {"name": "Firm", "email": address})
    assert "A-4 has no email address for invoices now" in garant("contact erase C-1")
    assert find(engines, own) == set()
    assert find(engines, other) == {"addresses", "subscribers", "subscription_requests", "customers"}


@pytest.mark.parametrize("engines", ["sqlite", "postgresql"], indirect=True)
def test_emails_to_the_earlier_owner_of_an_address_stay_and_are_counted(engines: Engines) -> None:
    with write_transaction(engines["support"]) as connection:
        queue_email(connection, "credit/1", "credit", structs.replace(EMAIL, to=ADDRESS), contact="C-2")
    assert "Support: rows of the table outgoing_emails that contain the address: 1." in garant(
        "contact erase C-1"
    )
    with read_transaction(engines["support"]) as connection:
        email = connection.execute(select(support_tables.outgoing_emails).filter_by(id="credit/1")).one()
    assert (email.contact, email.recipient, email.state) == ("C-2", ADDRESS, "waiting")


def test_a_service_that_is_away_is_named_with_the_command_that_finishes(engines: Engines) -> None:
    with away("BILLING"):
        result = run("contact erase C-1")
    assert result.exit_code == 1
    assert "Nothing was erased in billing" in result.stderr
    assert find(engines, ADDRESS) == {"customers", "invoice_emails", "contact_handovers"}
    assert "has no address left" in garant("contact erase C-1")
    garant(result.stderr.splitlines()[-1].strip().removeprefix("garant "))
    assert find(engines, ADDRESS) == set()


def test_the_console_erases_a_contact_and_offers_to_repeat(engines: Engines, tmp_path: Path) -> None:
    visitor = new_console(tmp_path, CLOCK)
    sign_in(visitor)
    form = {"form": form_token(visitor.get("/customers/people/erase").text), "confirmed": ""}
    with away("BILLING"):
        page = visitor.post("/customers/A-1/contacts/C-1/erase", data=form).text
    assert "nothing was erased in Billing" in page
    assert f'name="address" value="{ADDRESS}"' in page
    page = visitor.post("/customers/people/erase", data=form | {"address": ADDRESS}).text
    assert "now has no email address for invoices" in page
    assert find(engines, ADDRESS) == set()
    sign_in(visitor, "olga")
    form = {"form": form_token(visitor.get("/status-page/subscribers").text), "address": OTHER}
    assert visitor.post("/customers/people/erase", data=form).status_code == 403


def test_saving_a_contact_keeps_an_opt_out_unless_staff_change_it(engines: Engines, tmp_path: Path) -> None:
    visitor, path = new_console(tmp_path, CLOCK), "/customers/A-1/contacts/C-1"
    sign_in(visitor)
    older = open_form(visitor, path, "contact")
    garant("contact put C-1 --account A-1 --no-incident-emails")
    garant("contact put C-1 --account A-1")
    for form, expected in ((older, False), (open_form(visitor, path, "contact"), True)):
        assert visitor.post(path, data=form | {"name": "Eva", "incident_emails": "on"}).status_code == 303
        assert garant_json("contact list --account A-1")[0]["incident_emails"] is expected


def test_a_person_is_erased_and_emails_of_others_that_name_them_are_listed(engines: Engines) -> None:
    mine = store_email(engines["support"], contact="C-1")
    other = store_email(engines["support"], "beat@example.ch", text=f"/?an={ADDRESS}", sender_name="Beat")
    erased = garant("contact erase C-1")
    assert "1 addresses, 1 emails received" in erased
    assert "and 0 subjects" in erased
    assert f"may be from this person or mention them: {other}" in erased
    assert json.loads(garant(f"email show {mine} --json"))["sender"] is None


def test_the_console_lists_all_of_many_emails_that_mention_the_person(
    engines: Engines, tmp_path: Path
) -> None:
    numbers = [store_email(engines["support"], "beat@example.ch", text=f"/?a={ADDRESS}") for _ in range(21)]
    visitor = new_console(tmp_path, CLOCK)
    sign_in(visitor)
    form = {"form": form_token(visitor.get("/customers/people/erase").text), "confirmed": ""}
    answer = visitor.post("/customers/A-1/contacts/C-1/erase", data=form)
    assert ", ".join(f'<a href="/tickets/quarantine/{one}">{one}</a>' for one in numbers) in answer.text
    assert NOTICE_COOKIE not in answer.cookies  # a cookie would be too small for the list


def test_an_address_that_nobody_has_is_reported_and_does_not_fail_a_script(
    engines: Engines, tmp_path: Path
) -> None:
    BILLING.put("/customers/A-3", {"name": "Firm", "email": "bills@example.ch"})
    assert "erased in billing: 1 records" in garant("contact erase bills@example.ch")
    for address in ("bills@example.ch", "typo@example.ch"):
        result = run(f"contact erase {address}")
        assert (result.exit_code, "erased:" in result.stdout) == (0, False)
        assert f"Nobody has the address {address}" in result.stderr
    visitor = new_console(tmp_path, CLOCK)
    sign_in(visitor)
    form = {"form": form_token(visitor.get("/customers/people/erase").text), "address": "typo@example.ch"}
    assert "Support has nothing about" in visitor.post("/customers/people/erase", data=form).text
    page = visitor.post("/customers/people/erase", data=form | {"confirmed": ""}).text
    assert ("Nobody has the address" in page, "has been erased" in page) == (True, False)


def add_mentions(engines: Engines) -> None:
    garant(f"contact put C-1 --account A-1 --address {ADDRESS} --name", "Eva Müller")
    SUPPORT.post("/tickets", {"account": "A-1", "contact": "C-1", "severity": "serious"})
    for text in ("<b>Eva</b> has left.", "Ask Eva Meier."):
        SUPPORT.post("/tickets", {"account": "A-1", "severity": "serious", "text": text, "subject": "Call"})


def test_the_command_previews_the_erasure_and_removes_mentions_later(engines: Engines) -> None:
    add_mentions(engines)
    assert "that the erasure withdraws: T-000001." in garant("contact erase C-1 --dry-run")
    assert find(engines, ADDRESS) >= EVERYWHERE
    assert "garant contact mentions 'Eva Müller' --account A-1 --remove ID" in garant("contact erase C-1")
    namesake, hers = garant_json("contact mentions Eva")
    assert "Ask «Eva» Meier." in garant(f"contact mentions Eva --remove {hers['mention']}")
    assert garant_json("contact mentions Eva") == [namesake]
    assert "only 0 were removed" in refusal(f"contact mentions Eva --remove {hers['mention']}")


def test_the_console_previews_the_erasure_and_removes_mentions_later(
    engines: Engines, tmp_path: Path
) -> None:
    add_mentions(engines)
    visitor = new_console(tmp_path, CLOCK)
    sign_in(visitor)
    form = {"form": form_token(visitor.get("/customers/people/erase").text)}
    page = visitor.post("/customers/A-1/contacts/C-1/erase", data=form).text
    assert "that the erasure withdraws: T-000001." in page
    assert find(engines, ADDRESS) >= EVERYWHERE
    page = visitor.post("/customers/A-1/contacts/C-1/erase", data=form | {"confirmed": ""}).text
    assert "&lt;b&gt;<mark>Eva</mark>&lt;/b&gt; has left." in page
    page = visitor.post("/customers/people/mentions", data=form | {"name": "eva"}).text
    _, hers = re.findall(r'name="(mention-\w+)"', page)
    page = visitor.post("/customers/people/mentions", data=form | {"name": "eva", hers: "on"}).text
    assert ("removed: 1 of 1" in page, "has left" in page, "Meier" in page) == (True, False, True)
