"""A price rise that no next invoice settles goes on a final invoice, unless somebody waives it."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from fastapi.testclient import TestClient
from msgspec import structs

from garant.errors import Conflict, InvalidRequest
from garant.money import format_amount
from garant.time import parse_instant
from services.billing.app import issue_and_update_gauges
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.credit_notes import issue_credit_notes, list_credit_notes
from services.billing.invoices.documents.pdf import render_factur_x
from services.billing.invoices.emails import write_email
from services.billing.invoices.issue import issue_due_invoices
from services.billing.invoices.price_waivers import list_waivers
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.invoices.store import read_document, read_invoice
from services.support.mail.writing.render_email import render_email
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, Billing, credit, lines, raise_and_cancel
from tests.services.billing.kit.invoice_documents import scan_qr_code, text_of
from tests.services.billing.kit.seller import (
    close_month,
    issue_credit_note,
    move_to,
    rules_with_seller,
    taxed,
)

RISE = ("price-settlement", "351.78")
"""600 / 365 days x the 214 days from June on."""
FAR = "2027-12-01"


def issue_at(billing: Billing, time: str, rules: InvoicingRules = RULES) -> list[str]:
    billing.clock.now = parse_instant(f"{time}:00.000Z")
    return issue_and_update_gauges(billing.engine, rules, billing.clock)


@ON_BOTH
def test_a_rise_is_charged_once_with_open_credits_deducted(billing: Billing) -> None:
    raise_and_cancel(billing)
    billing.book(credit("33.27"))
    assert billing.unsettled() == [], "nobody is to pay out what the final invoice deducts"
    (final,) = billing.issue(FAR)
    assert (final.is_final, lines(final)) == (True, [RISE, (CREDIT, "-33.27")])
    assert (billing.issue(FAR), billing.unsettled(), billing.invoices_after_end()) == ([], [], [])


def test_it_waits_seven_days_after_the_last_change(billing: Billing) -> None:
    raise_and_cancel(billing)
    close_month(billing, "2025-12")
    assert billing.issue("2026-01-21") == []
    assert issue_at(billing, "2026-01-21T22:59") == []
    billing.change_price("2025-12-01", "1900.00")
    assert issue_at(billing, "2026-01-27T22:59") == []
    assert issue_at(billing, "2026-01-27T23:00") == ["2026-000002"]


@pytest.mark.parametrize("is_closed", [True, False])
def test_it_waits_for_the_end_and_the_last_month_but_not_for_ever(billing: Billing, is_closed: bool) -> None:
    billing.start(starts_on="2026-01-01")
    billing.issue("2026-01-01")
    billing.change_price("2026-02-01", "1800.00")
    billing.cancel("2026-03-10")
    assert issue_at(billing, "2026-04-01T03:00") == []
    if is_closed:
        close_month(billing, "2026-03")
    assert len(issue_at(billing, "2026-04-01T21:59")) == is_closed
    assert len(issue_at(billing, "2026-04-01T22:00")) != is_closed


def test_several_changes_and_terms_are_settled_together(billing: Billing) -> None:
    billing.start()
    billing.issue("2026-01-01")
    for day, price in (("2025-12-01", "835.00"), ("2026-02-01", "1565.00"), ("2026-03-01", "1930.00")):
        billing.change_price(day, price)
    billing.cancel("2026-04-01")
    (final,) = billing.issue(FAR)  # 2026: 31 days at -1, 28 at +1, 31 at +2; 2025: 31 days at -1
    assert lines(final) == [("price-settlement", "59.00"), ("price-settlement", "-31.00")]


def test_credit_beyond_the_rise_follows_on_a_credit_note(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH", language="en")
    raise_and_cancel(billing, rules)
    billing.book(credit("400.00"))
    close_month(billing, "2025-12")
    assert issue_credit_notes(billing.engine, rules, billing.clock) == []
    final, note = (billing.read(read_document, one) for one in issue_at(billing, "2026-01-22T12:00", rules))
    assert final.total == 0
    assert "We will refund your remaining credit of CHF 48.22." in " ".join(" ".join(final.notes).split())
    assert (note.kind, note.is_final, taxed(note)) == ("credit-note", False, [("48.22", "8.1")])


@pytest.mark.parametrize(
    ("language", "title"),
    [("de", "Schlussrechnung"), ("en", "Final invoice"), ("fr", "Facture finale"), ("it", "Fattura finale")],
)
def test_the_customer_can_read_and_pay_it(
    billing: Billing, tmp_path: Path, language: str, title: str
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH", language=language)
    raise_and_cancel(billing, rules)
    document = billing.read(read_document, billing.issue_final(rules=rules).number)
    email = write_email(document, "billing@muster.example")
    assert f"{title} 2026-000002" in text_of(email.pdf)
    assert re.search(r"31\.? \w+ 2025", text_of(email.pdf)), "the subscription's last day"
    assert scan_qr_code(email.pdf)[0][18] == "380.25"
    assert b"<ram:DuePayableAmount>380.25<" in render_factur_x(document)
    values = email.model_dump(include={"number", "total", "due_on", "credited"})
    names = {"vendor": "Beispiel", "product": "Shop", "support_address": "support@beispiel.example"}
    assert re.search(
        "2026-000002.*380[.,]25", render_email(email.kind, email.language, names | values).subject
    )


def test_the_period_of_supply_begins_no_earlier_than_the_subscription(billing: Billing) -> None:
    billing.start(starts_on="2025-11-12")
    billing.issue("2025-11-12")
    billing.change_price("2025-12-01", "1800.00")
    billing.cancel("2026-01-01")
    billing.book(credit("3.27", period="2025-11"))
    final = billing.read(read_document, billing.issue_final().number)
    assert (str(final.first_day), str(final.last_day)) == ("2025-11-12", "2025-12-31")


@pytest.mark.parametrize(
    ("cause", "period", "first", "last"),
    [
        ("uptime", "2025-11", "2025-11-12", "2025-11-30"),
        ("uptime", "2025", "2025-11-12", "2025-12-19"),
        ("response", "2025-11-03T08:00:00.000Z", "2025-11-12", "2025-11-12"),
        ("response", "2025-12-22T08:00:00.000Z", "2025-12-19", "2025-12-19"),
    ],
)
def test_a_credit_notes_period_of_supply_lies_within_the_days_in_service(
    billing: Billing, tmp_path: Path, cause: str, period: str, first: str, last: str
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(starts_on="2025-11-12")
    billing.issue("2025-11-12", rules)
    billing.cancel("2025-12-20")
    billing.book(credit("3.27", cause=cause, period=period))
    close_month(billing, "2025-11")
    note = issue_credit_note(billing, rules, "2025-12")
    assert (str(note.first_day), str(note.last_day)) == (first, last)


# Voiding


@ON_BOTH
def test_a_replacement_charges_the_same(billing: Billing) -> None:
    raise_and_cancel(billing)
    billing.book(credit("33.27"))
    final = billing.issue_final()
    assert lines(billing.void("2026-000001", replace=True)) == [("fee", "1200.00")]
    again = billing.void(final.number, replace=True)
    assert (again.is_final, again.lines) == (True, final.lines)
    assert billing.void(final.number, replace=True) == again
    assert billing.issue(FAR) == []


def test_a_voided_one_comes_back_only_if_somebody_asks(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    raise_and_cancel(billing, rules)
    final = billing.issue_final(rules=rules)
    billing.void(final.number, rules=rules)
    assert [one.total for one in billing.read(list_credit_notes)] == [final.total]
    assert issue_at(billing, "2026-06-01T12:00", rules) == billing.issue(FAR, rules) == []
    assert [one.needs_approval for one in billing.read(list_pending_invoices, rules, billing.clock())] == [
        True
    ]
    assert billing.issue_final(rules=rules).lines == final.lines


def test_the_rise_is_given_back_where_its_term_is_voided(billing: Billing) -> None:
    raise_and_cancel(billing)
    billing.issue_final()
    billing.void("2026-000001")
    assert billing.unsettled() == [("S-1/price/2025-01-01", "351.78", "subscription-ended")]


@pytest.mark.parametrize(("change", "why"), [("end", "no longer ends on"), ("price", "no price increase of")])
def test_one_that_is_no_longer_called_for_is_not_replaced(billing: Billing, change: str, why: str) -> None:
    raise_and_cancel(billing)
    final = billing.issue_final()
    billing.cancel(None) if change == "end" else billing.change_price("2025-06-01", "1200.00")
    with pytest.raises(InvalidRequest, match=why):
        billing.void(final.number, replace=True)
    assert billing.read(read_invoice, final.number).voided_at is None


# A cancellation that is withdrawn or moved


@ON_BOTH
def test_the_term_that_begins_on_its_date_is_invoiced_once_the_cancellation_is_withdrawn(
    billing: Billing,
) -> None:
    billing.start()
    _, after_end = billing.issue("2026-01-01")
    billing.change_price("2025-06-01", "1800.00")
    billing.cancel("2026-01-01")
    billing.void(after_end.number)
    final = billing.issue_final()
    billing.cancel(None)
    (again,) = billing.issue("2026-12-31")
    assert (again.term_start, lines(again)) == (final.term_start, [("fee", "1800.00")])
    replaced = [billing.read(read_invoice, one.number).replaced_by for one in (after_end, final)]
    assert replaced == [again.number, None]


def test_a_moved_end_charges_or_gives_back_the_days_between(billing: Billing) -> None:
    raise_and_cancel(billing, ends_on="2025-07-01")
    assert lines(billing.issue_final()) == [("price-settlement", "49.32")]
    billing.cancel("2026-01-01")
    assert lines(*billing.issue(FAR)) == [("price-settlement", "302.46")]
    billing.cancel("2025-07-01")
    assert billing.unsettled() == [("S-1/price/2025-01-01", "302.46", "subscription-ended")]
    assert billing.invoices_after_end() == []


def test_it_waits_until_the_invoice_after_the_end_that_settled_a_fall_is_void(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "600.00")
    (after_end,) = billing.issue("2026-01-01")
    billing.cancel("2025-07-01")
    assert billing.issue(FAR) == []
    with pytest.raises(InvalidRequest, match=f"garant invoice void {after_end.number}"):
        billing.issue_final()
    billing.void(after_end.number)
    assert billing.issue(FAR) == []
    assert billing.unsettled() == [("S-1/price/2025-01-01", "49.32", "subscription-ended")]


def test_there_is_none_where_another_system_issues_the_invoices(billing: Billing) -> None:
    raise_and_cancel(billing)
    rules = structs.replace(RULES, credits_only=True)
    assert issue_at(billing, "2026-06-01T12:00", rules) == []
    with pytest.raises(InvalidRequest, match="no final invoice"):
        billing.issue_final(rules=rules)


# Waiving


@ON_BOTH
def test_a_waived_rise_is_not_charged_and_credits_are_paid_out_whole(
    billing: Billing, tmp_path: Path
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    raise_and_cancel(billing, rules)
    billing.book(credit("33.27"))
    with pytest.raises(Conflict, match=r"is 351\.78"):
        billing.waive(amount="300.00")
    assert [billing.waive(amount="351.78") for _ in range(2)] == ["351.78", "0.00"]
    assert [(one.author, one.note) for one in billing.read(list_waivers, "S-1")] == [
        ("anna", "waived: goodwill")
    ]
    assert billing.issue(FAR, rules) == []
    assert format_amount(issue_credit_note(billing, rules, "2025-12").net) == "33.27"


def test_a_waiver_at_the_last_moment_counts(billing: Billing) -> None:
    raise_and_cancel(billing)
    billing.clock.now = parse_instant("2026-06-01T12:00:00.000Z")
    pending = billing.read(list_pending_invoices, RULES, billing.clock())
    assert pending[0].is_due(billing.clock())
    billing.waive()
    assert issue_due_invoices(billing.engine, pending, RULES, billing.clock, lambda: None) == []


@pytest.mark.parametrize("undo", ["price", "end", "invoice"])
def test_what_was_waived_never_becomes_a_refund(billing: Billing, undo: str) -> None:
    raise_and_cancel(billing)
    billing.waive()
    match undo:
        case "price":
            billing.change_price("2025-06-01", "1200.00")
        case "end":
            billing.cancel("2025-07-01")
        case "invoice":
            billing.void("2026-000001")
    assert (billing.unsettled(), billing.issue(FAR)) == ([], [])


def test_waived_days_stay_waived_where_the_subscription_runs_on(billing: Billing) -> None:
    raise_and_cancel(billing, ends_on="2025-07-01")
    assert billing.waive() == "49.32"
    billing.cancel(None)
    assert lines(*billing.issue("2026-01-01"))[1:] == [("price-settlement", "302.46")]
    with pytest.raises(InvalidRequest, match="still gets an invoice for the term from 2027-01-01"):
        billing.waive()


def test_a_waiver_does_not_swallow_a_later_discount(billing: Billing) -> None:
    raise_and_cancel(billing, ends_on="2025-10-01")
    assert billing.waive() == "200.55"
    billing.cancel(None)
    billing.change_price("2025-10-01", "600.00")
    first, second = billing.issue("2027-01-01")
    assert lines(first)[1:] == [("price-settlement", "-151.23")]
    assert lines(second) == [("fee", "600.00")]


def test_the_api_shows_issues_and_waives_it(billing: Billing, http: TestClient) -> None:
    assert http.get("/drafts?through=2026-02-01&only_final=true").json() == []
    raise_and_cancel(billing)
    billing.start("S-2", starts_on="2026-01-16")
    (draft,) = http.get("/drafts?through=2026-02-01&only_final=true").json()
    assert (draft["is_final"], draft["total"], draft["not_before"]) == (
        True,
        "351.78",
        "2026-01-21T23:00:00.000Z",
    )
    assert http.get("/subscriptions/S-1/next-invoice").json()["lines"] == draft["lines"]
    assert http.post("/invoices", json={"through": "2026-01-15"}).json()["issued"] == []
    number = http.post("/subscriptions/S-1/final-invoice").json()["number"]
    waiver = {"author": "anna", "reason": "goodwill"}
    assert "void that first" in http.post("/subscriptions/S-1/waivers", json=waiver).text
    assert "no final invoice" in http.post("/subscriptions/S-1/final-invoice").text
    billing.void(number)
    assert http.post("/subscriptions/S-1/waivers", json={"reason": "goodwill"}).status_code == 422
    assert http.post("/subscriptions/S-1/waivers", json=waiver).json() == {"waived": "351.78"}
    assert [one["author"] for one in http.get("/subscriptions/S-1/waivers").json()] == ["anna"]
    assert (http.get("/drafts").json(), http.get("/subscriptions/S-1/next-invoice").json()) == ([], None)
    assert http.get("/subscriptions/S-9/waivers").status_code == 404
