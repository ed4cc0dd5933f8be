"""Credits on the invoices of a real Tryton.

Tryton numbers a year's invoices by date only. So the customer's year has 2024, and the other tests post on
1 January 2025.
"""

from __future__ import annotations

import json
import time
from datetime import date
from decimal import Decimal
from typing import Any

import pytest
import requests
from msgspec.structs import replace
from pydantic import SecretStr

from cli.local.ports import free_port
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.ledger import read_entries
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits
from services.billing.transfers.connectors.tryton.client import TrytonClient, encode_date
from services.billing.transfers.connectors.tryton.connector import TrytonConnector, TrytonSettings
from services.billing.transfers.connectors.tryton.diagnosis import diagnose
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from services.billing.transfers.store import list_transfers
from tests.services.billing.kit.basics import Billing, credit
from tests.services.billing.kit.capped_credits import (
    TEXTS,
    by_amount,
    capped_terms,
    november,
)
from tests.services.billing.kit.connectors import TRYTON_SERIES, check_with, transfer
from tests.services.billing.kit.customer_year import bill_year
from tests.system.connectors.tryton_books import Books, Customer

OF_A_1 = ["party.code", "=", "A-1"]
MONTH = {"price": 310_00, "description": "Cloud"}
TRAINING = {"price": 500_00, "description": "Training", "tax": None}


class Bookkeeping:
    """Somebody who works with Tryton, over its API. The draft for January is there already."""

    def __init__(self, billing: Billing, connector: TrytonConnector, books: Books) -> None:
        self.billing, self.connector, self.books = billing, connector, books

    def call(self, method: str, *arguments: Any) -> Any:
        return self.books.call(f"account.invoice.{method}", *arguments)

    def drafts(self) -> list[int]:
        found: list[int] = self.call("search", [OF_A_1, ["state", "=", "draft"]], 0, None, None)
        return found

    def issue_invoice(self, day: date) -> None:
        if not self.drafts():
            (first,) = self.call("search", [], 0, 1, [["id", "ASC"]])
            (copied,) = self.call("copy", [first], {})
            self.call("write", [copied], {"invoice_date": encode_date(day)})
        self.transfer_and_post(day)

    def transfer_and_post(self, day: date) -> None:
        assert transfer(self.billing, self.connector) is None
        drafts = self.drafts()
        self.call("write", drafts, {"invoice_date": encode_date(day)})
        self.call("post", drafts)
        assert transfer(self.billing, self.connector) is None

    def settle_rest(self) -> None:
        self.transfer_and_post(date(2024, 10, 2))

    def deducted(self) -> int:
        domain = [["invoice", "where", [OF_A_1]], ["quantity", "<", 0]]
        lines = self.books.client.search("account.invoice.line", domain, ["amount"])
        return sum(int(-Decimal(line["amount"]["decimal"]) * 100) for line in lines)


@pytest.fixture(scope="module")
def books(tryton_settings: TrytonSettings) -> Books:
    return Books(tryton_settings)


@pytest.fixture
def customer(books: Books) -> Customer:
    return Customer(books)


def credit_of(customer: Customer, **changes: Any) -> CreditLine:
    """20.00 for a day in January 2025."""
    reference, day = f"S-7/{customer.code}#1", date(2025, 1, 10)
    line = CreditLine(reference, customer.code, "S-7", "S-7/x", "Outage", Amount(20_00), "CHF", day)
    return replace(line, **changes)


def amounts(*texts: str) -> tuple[Decimal, ...]:
    return tuple(map(Decimal, texts))


def now() -> Instant:
    """Tryton stamps records by its own clock."""
    return Instant(time.time_ns() // 1_000_000 + 1)


@pytest.fixture
def line() -> CreditLine:
    day = date(2023, 12, 3)
    return CreditLine("S-0/x#1", "A-1", "S-0", "S-0/x", "Outage", Amount(10_00), "CHF", day)


def test_a_credit_has_the_vat_of_its_service_and_never_exceeds_the_invoice(
    tryton: TrytonConnector, line: CreditLine, books: Books
) -> None:
    def draft() -> tuple[str, str]:
        fields = ["untaxed_amount", "tax_amount"]
        (found,) = books.client.search("account.invoice", [OF_A_1, ["state", "=", "draft"]], fields)
        return found["untaxed_amount"]["decimal"], found["tax_amount"]["decimal"]

    tryton.put_on_next_invoice(line, None)
    assert draft() == ("90.00", "7.33")  # 8.10 for the month of 2024, less 0.77 for the day of 2023
    (placed,) = tryton.find(line)
    assert (placed.amount, placed.document) == (10_00, None)
    tryton.put_on_next_invoice(replace(line, amount=Amount(200_00)), placed)
    assert draft() == ("0.00", "0.40")
    tryton.put_on_next_invoice(replace(line, amount=Amount(0)), placed)
    assert draft() == ("100.00", "8.10")
    assert tryton.find(line) == []


def test_a_draft_credit_note_follows_corrections(
    tryton: TrytonConnector, line: CreditLine, books: Books
) -> None:
    tryton.issue_credit_note(line)
    (issued,) = tryton.find(line)
    for amount in (Amount(3_00), Amount(18_00)):
        tryton.put_on_next_invoice(replace(line, amount=amount), issued)
        (corrected,) = tryton.find(line)
        assert (corrected.id, corrected.amount) == (issued.id, amount)
    books.call("account.invoice.delete", [books.read("account.invoice.line", int(issued.id), "invoice")])


def test_a_year_with_tryton(billing: Billing, tryton: TrytonConnector, books: Books) -> None:
    bill_year(billing, Bookkeeping(billing, tryton, books))
    checked = check_with(billing, tryton)
    assert (checked.differences, checked.unchecked) == ([], [])


def test_a_new_draft_gets_its_credit_in_the_next_round(
    billing: Billing, tryton: TrytonConnector, customer: Customer
) -> None:
    def run_round() -> list[str | None]:
        billing.clock.now = Instant(billing.clock.now + 1_000)
        plan_transfers(billing.engine, billing.clock)
        transfer_credits(billing.engine, tryton, "UTC", billing.clock)
        return [one.problem for one in billing.read(list_transfers, 0, 100, waiting=True)]

    customer.post(customer.draft("2025-01-01", MONTH, TRAINING))
    billing.start(account=customer.code, price="310.00", term="month", starts_on="2025-01-01")
    billing.clock.now = now()
    billing.book(credit("20.00", period="2025-01", account=customer.code))
    assert run_round() == [None]
    assert tryton.list_changed([customer.code]) == set()
    draft = customer.draft("2025-01-01", MONTH)
    assert run_round() == [None]
    assert customer.totals(draft) == amounts("290.00", "23.49")
    customer.post(draft)
    assert run_round() == []
    assert billing.read(read_entries, "S-1")[-1].document_date == date(2025, 1, 1)


def test_a_deduction_has_the_date_of_its_move_in_the_books(
    tryton: TrytonConnector, customer: Customer, books: Books
) -> None:
    draft = customer.draft("2023-12-31", MONTH, accounting_date=encode_date(date(2023, 11, 30)))
    tryton.put_on_next_invoice(credit_of(customer), None)
    move = books.read("account.invoice", customer.post(draft), "move")
    (placed,) = tryton.find(credit_of(customer))
    assert placed.document_date == date(2023, 11, 30)
    assert books.read("account.move", move, "date") == encode_date(date(2023, 11, 30))


def test_an_invoice_that_was_posted_without_the_credit_gets_a_credit_note(
    tryton: TrytonConnector, customer: Customer, books: Books
) -> None:
    customer.post(customer.draft("2025-01-01", MONTH))
    first = credit_of(customer, waiting_since=now())
    tryton.put_on_next_invoice(first, None)
    assert (customer.drafts(), tryton.list_changed([customer.code])) == ([], {customer.code})
    missed = customer.post(customer.draft("2025-01-01", MONTH))
    assert tryton.list_changed([customer.code]) == {customer.code}
    second = replace(first, reference=f"{first.reference}.2", amount=Amount(400_00))
    for one in (first, second):
        tryton.put_on_next_invoice(one, None)
    (placed,) = tryton.find(second)
    with pytest.raises(CreditWaits, match="post the draft credit note"):  # it has less than the credit
        tryton.put_on_next_invoice(second, placed)
    notes = customer.drafts()
    assert [customer.totals(one) for one in notes] == [amounts("-20", "-1.62"), amounts("-290", "-23.49")]
    number = books.read("account.invoice", missed, "number")
    assert f"invoice {number} was posted without this credit" in placed.problem
    following = customer.draft("2025-02-01", MONTH)
    for corrected in (replace(first, amount=Amount(15_00)), first):
        tryton.put_on_next_invoice(corrected, *tryton.find(first))
    assert customer.totals(following) == amounts("310.00", "25.11")
    books.call("account.invoice.write", notes, {"invoice_date": encode_date(date(2025, 1, 1))})
    customer.post(notes[0])
    (issued,) = tryton.find(first)
    assert (issued.amount, issued.problem, issued.document is None) == (20_00, None, False)


@pytest.mark.parametrize("step", ["validate_invoice", "post"])
def test_a_draft_that_moves_on_while_the_credit_is_written_stays_as_it_is(
    tryton: TrytonConnector, customer: Customer, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    draft, credit = customer.draft("2025-01-01", MONTH), credit_of(customer)
    tryton.put_on_next_invoice(credit, None)
    (placed,) = tryton.find(credit)
    write_lines = tryton._write_lines

    def write_too_late(*arguments: Any) -> None:
        time.sleep(1 if TRYTON_SERIES < "8" else 0)  # on SQLite their timestamps have whole seconds
        customer.books.call(f"account.invoice.{step}", [draft])
        write_lines(*arguments)

    monkeypatch.setattr(tryton, "_write_lines", write_too_late)
    corrected = replace(credit, amount=Amount(50_00))
    with pytest.raises(CreditWaits):
        tryton.put_on_next_invoice(corrected, placed)
    if step != "post":
        with pytest.raises(CreditWaits, match="set it back to draft"):
            tryton.put_on_next_invoice(corrected, placed)
    assert customer.totals(draft) == amounts("290.00", "23.49")
    assert tryton.find(credit)[0].amount == 20_00


@pytest.mark.parametrize("clue", ["price", "description", "note", "product"])
def test_a_credit_has_the_tax_of_the_line_that_charged_its_subscription(
    tryton_settings: TrytonSettings, customer: Customer, clue: str
) -> None:
    marks = {"description": {"description": "Cloud (S-7)"}, "note": {"note": "S-7"}}.get(clue, {})
    if clue == "product":
        marks = customer.books.add_product("CLOUD")
        tryton_settings = tryton_settings.model_copy(update={"products": "CLOUD, ON-PREM"})
    customer.post(customer.draft("2025-01-01", MONTH | marks, TRAINING | {"note": "S-77"}))
    customer.draft("2025-01-05", TRAINING, currency="JPY")
    draft = customer.draft("2025-02-01", MONTH)
    credit = credit_of(customer, price=310_00 if clue == "price" else None)
    TrytonConnector(tryton_settings).put_on_next_invoice(credit, None)
    assert customer.totals(draft) == amounts("290.00", "23.49")


def test_where_taxes_are_ambiguous_the_credit_waits_for_a_note(
    tryton: TrytonConnector, customer: Customer, books: Books
) -> None:
    charged = customer.post(customer.draft("2025-01-01", MONTH))
    customer.post(customer.draft("2025-01-01", TRAINING))
    draft = customer.draft("2025-02-01", MONTH)
    with pytest.raises(CreditWaits, match="write S-7 into the note"):
        tryton.put_on_next_invoice(credit_of(customer), None)
    books.call(
        "account.invoice.line.write", books.find("account.invoice.line", invoice=charged), {"note": "S-7"}
    )
    tryton.put_on_next_invoice(credit_of(customer), None)
    assert customer.totals(draft) == amounts("290.00", "23.49")


def test_another_line_that_mentions_the_subscription_does_not_decide_the_tax(
    tryton: TrytonConnector, tryton_settings: TrytonSettings, customer: Customer
) -> None:
    month = MONTH | customer.books.add_product("SAAS")
    draft = customer.draft("2025-01-01", month, TRAINING | {"description": "Training for S-7"})
    credit = credit_of(customer, price=310_00)
    with pytest.raises(CreditWaits, match="write S-7 into the note"):
        tryton.put_on_next_invoice(credit, None)
    TrytonConnector(tryton_settings.model_copy(update={"products": "SAAS"})).put_on_next_invoice(credit, None)
    assert customer.totals(draft) == amounts("790.00", "23.49")


@pytest.mark.parametrize("difference", ["account", "earlier tax"])
def test_a_credit_does_not_wait_where_its_vat_is_beyond_doubt(
    tryton: TrytonConnector, customer: Customer, books: Books, difference: str
) -> None:
    if difference == "account":
        (other,) = books.call("account.account.copy", [books.revenue], {"code": "3999"})
        customer.draft("2025-01-01", MONTH, {"price": 90_00, "description": "Setup", "account": other})
    else:
        customer.draft("2024-12-01", MONTH | {"tax": None})
        customer.draft("2025-01-01", MONTH)
    tryton.issue_credit_note(credit_of(customer))
    assert customer.totals(customer.drafts()[-1]) == amounts("-20.00", "-1.62")


def test_a_customer_who_was_charged_no_vat_gets_none_back(
    tryton: TrytonConnector, customer: Customer
) -> None:
    customer.post(customer.draft("2025-01-01", MONTH | {"tax": None}))
    draft = customer.draft("2025-02-01", MONTH)
    tryton.put_on_next_invoice(credit_of(customer, price=310_00), None)
    assert customer.totals(draft) == amounts("290.00", "25.11")


def test_a_tax_that_has_ended_does_not_leave_the_credit_without_vat(
    tryton: TrytonConnector, customer: Customer
) -> None:
    customer.post(customer.draft("2023-12-31", MONTH | {"tax": "Old VAT"}))
    credit = credit_of(customer, price=310_00, service_date=date(2024, 1, 10))
    tryton.issue_credit_note(replace(credit, reference=f"{credit.reference}.2"))
    assert customer.totals(*customer.drafts()) == amounts("-20.00", "-1.54")
    draft = customer.draft("2024-01-31", MONTH | {"tax": "New VAT"})
    tryton.put_on_next_invoice(credit, None)
    assert customer.totals(draft) == amounts("290.00", "23.49")


def test_drafts_that_charge_nothing_are_passed_over(tryton: TrytonConnector, customer: Customer) -> None:
    customer.draft("2025-01-02", TRAINING | {"quantity": -1})
    customer.draft("2025-01-03", TRAINING | {"price": -5_00})
    draft = customer.draft("2025-02-01", MONTH)
    tryton.put_on_next_invoice(credit_of(customer), None)
    assert customer.totals(draft) == amounts("290.00", "23.49")


def test_a_credit_in_yen_is_rounded_on_the_invoice_and_settled_in_full(
    tryton: TrytonConnector, customer: Customer
) -> None:
    draft = customer.draft("2025-01-01", {"price": 10_000_00, "tax": None}, currency="JPY")
    credit = credit_of(customer, amount=Amount(328_77), currency="JPY")
    tryton.put_on_next_invoice(credit, None)
    assert customer.totals(draft) == amounts("9671", "0")
    assert tryton.find(credit)[0].amount == 328_77


def test_a_credit_says_why_its_party_gets_no_invoice(tryton: TrytonConnector, customer: Customer) -> None:
    for call in (tryton.issue_credit_note, lambda one: tryton.put_on_next_invoice(one, None)):
        with pytest.raises(CreditWaits, match="no party with the code A-9;"):
            call(credit_of(customer, account="A-9"))
        with pytest.raises(CreditWaits, match=f"no invoice of {customer.code} in CHF"):
            call(credit_of(customer))
    customer.post(customer.draft("2025-01-01", MONTH))
    customer.books.call("party.party.write", [customer.party], {"active": False})
    with pytest.raises(CreditWaits, match="is inactive in Tryton"):
        tryton.put_on_next_invoice(credit_of(customer), None)
    tryton.issue_credit_note(credit_of(customer))
    assert customer.totals(*customer.drafts()) == amounts("-20.00", "-1.62")


def test_a_credit_follows_a_party_that_was_replaced(
    tryton: TrytonConnector, customer: Customer, books: Books
) -> None:
    double = Customer(books)
    customer.post(customer.draft("2025-01-01", MONTH))
    session, _, _ = books.client.call("wizard.party.replace.create")
    data = {"ask": {"source": double.party, "destination": customer.party}}
    context = {"active_model": "party.party", "active_id": double.party, "active_ids": [double.party]}
    books.client.call("wizard.party.replace.execute", session, data, "replace", **context)
    tryton.put_on_next_invoice(credit_of(double), None)
    tryton.list_changed([double.code])
    draft = customer.draft("2025-02-01", MONTH)
    assert tryton.list_changed([double.code]) == {double.code}
    tryton.put_on_next_invoice(credit_of(double), None)
    assert customer.totals(draft) == amounts("290.00", "23.49")


def test_a_user_without_rights_is_told_so(tryton_settings: TrytonSettings, line: CreditLine) -> None:
    for user in ("guest", "homeless"):
        with pytest.raises(CreditWaits, match=f"user {user} .*company"):
            TrytonConnector(tryton_settings.model_copy(update={"user": user})).put_on_next_invoice(line, None)


def test_a_session_that_has_ended_is_opened_again(tryton: TrytonConnector, line: CreditLine) -> None:
    assert tryton.find(line) == []
    tryton._client._post(tryton._client._endpoint, "common.db.logout")
    assert tryton.find(line) == []


@pytest.mark.parametrize(
    ("change", "level", "text"),
    [
        ({}, "ok", "may write invoices"),
        ({"user": "nobody", "password": SecretStr("wröng")}, "error", "or its password"),
        ({"user": "guest"}, "error", "accounting group"),
        ({"user": "homeless"}, "error", "give it a company"),
        ({"products": "CLOWN"}, "error", "no product CLOWN"),
        ({"url": "{server}/other"}, "error", "a database that it has"),
        ({"url": "{server}"}, "error", "a database that it has"),
        ({"url": "127.0.0.1/garant"}, "error", "a database that it has"),
        ({"url": "http://127.0.0.1:{unused}/garant"}, "warning", "does not answer"),
    ],
)
def test_the_diagnosis_says_what_to_change(
    tryton_settings: TrytonSettings, change: dict[str, Any], level: str, text: str
) -> None:
    server = tryton_settings.url.removesuffix("/garant")
    url = change.get("url", tryton_settings.url).format(server=server, unused=free_port())
    *before, last = diagnose(tryton_settings.model_copy(update={**change, "url": url}))
    assert (last.level, text in last.text) == (level, True), last.text
    assert [one for one in before if one.level != "ok"] == []
    assert not before or before[0].text.startswith(f"Tryton {TRYTON_SERIES} accepts")


@pytest.mark.parametrize(("series", "text"), [("5.8.16", "5.8 is too old"), ("9.0", "9.0 is newer than")])
def test_an_old_series_is_refused_and_a_new_one_warned_of(
    monkeypatch: pytest.MonkeyPatch, series: str, text: str
) -> None:
    results = {"common.server.version": series, "common.db.login": [1, "key"], "model.ir.model.get_names": {}}

    def answer(_: object, url: str, method: str, *params: Any) -> requests.Response:
        response = requests.Response()
        response.status_code = 405 if url.endswith("/rpc/") == (series < "8") else 200
        response._content = json.dumps({"result": results.get(method)}).encode()
        return response

    monkeypatch.setattr(TrytonClient, "_post", answer)
    first, *rest = diagnose(TrytonSettings(url="http://127.0.0.1/garant", password=SecretStr("x")))
    assert text in first.text
    assert ["account_invoice" in one.text for one in rest] == ([] if series < "6" else [True])


def test_a_late_and_a_capped_credit_say_what_they_are_for(billing, tryton, customer, books):
    draft = customer.draft("2026-12-01", MONTH)
    november(billing, capped_terms(), "T-1", account=customer.code)
    assert transfer(billing, tryton) is None
    credits = [["invoice", "=", draft], ["quantity", "<", 0]]
    lines = books.client.search("account.invoice.line", credits, ["unit_price", "description"])
    assert by_amount((one["unit_price"]["decimal"], one["description"]) for one in lines) == TEXTS
