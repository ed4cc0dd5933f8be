"""Late credits and caps in the ledger, with events of the real projection. The price is CHF 3,000 a month,
a late response earns 60, a missed month 300, and the cap is 240."""

import json
import re

import pytest
from msgspec.structs import replace

from cli.audit.checks.billing_credits import _compare_approvals
from garant.errors import InvalidRequest
from garant.terms import Claim, RepeatedMisses
from services.billing.credits.ledger import read_entries
from services.billing.invoices.documents.pdf import render_factur_x
from shared.terms.credit_periods import split_credit_id
from tests.services.billing.kit.basics import ON_BOTH, lines
from tests.services.billing.kit.capped_credits import TEXTS, by_amount, capped_terms, late, november
from tests.services.billing.kit.connectors import ACCEPTED, spreadsheet, transfer, webhook  # noqa: F401
from tests.services.billing.kit.credits_only import approved, events
from tests.services.billing.kit.missed_months import CREDIT, consume
from tests.services.billing.kit.released_database import upgraded_billing
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.seller import issue_credit_note, move_to, rules_with_seller, taxed
from tests.services.sla.kit.other_terms import run_november
from tests.services.sla.kit.story import corrected, granted, lasting
from tests.services.sla.kit.support_story import answered

LATE = "S-1/response/T-1"


@pytest.mark.parametrize(
    "parts", [("S", "response", "outage/7"), ("a/b", "response", "7"), ("a/response", "uptime", "2026-11")]
)
def test_ids_may_contain_slashes(parts):
    assert split_credit_id("/".join(parts)) == parts


@ON_BOTH
def test_a_ledger_of_the_first_release_books_two_tickets_with_one_deadline(kind, tmp_path):
    first, second = (
        replace(one, journal=replace(one.journal, partition=99))
        for one in granted(run_november(capped_terms()).record(*late("T-1", "desk/2")))
    )
    with upgraded_billing(kind, tmp_path) as billing:
        results = [billing.book(one) for one in (first, second, second, replace(second, credit=LATE))]
    assert results == ["booked", "booked", "repeat", "quarantined"]


def test_the_other_system_is_told_the_ticket_and_the_cap(billing, spreadsheet):  # noqa: F811
    november(billing, capped_terms(), "desk/2")
    assert transfer(billing, spreadsheet.connector) is None
    month, ticket = ((one["text"].replace("\xa0", " "), one["service_date"]) for one in spreadsheet.rows())
    assert "capped at CHF 240.00 for the month, less CHF 60.00 of earlier credits" in month[0]
    assert ticket == ("Credit: late response to ticket desk/2 (2 % of the monthly fee)", "2026-11-27")


async def test_a_webhook_gets_both_credits(billing, webhook):  # noqa: F811
    november(billing, capped_terms(), "T-1")
    assert await webhook.transfer(ACCEPTED) is None
    calls = [json.loads(one.body)["data"] for one in webhook.received]
    assert by_amount((one["amount"], one["text"]) for one in calls) == TEXTS


def test_a_credit_note_and_its_factur_x_have_both_credits(billing, tmp_path):
    move_to(billing, "CH")
    november(billing, capped_terms(Claim(7)), "T-1")
    billing.issue("2026-11-01", rules := rules_with_seller(tmp_path))
    billing.claim(CREDIT)
    billing.claim(LATE, "C-2")
    billing.cancel("2026-12-01")
    note = issue_credit_note(billing, rules, "2026-11")
    assert sorted(taxed(note)) == [("180.00", "8.1"), ("60.00", "8.1")]
    item = r"(?s)Name>([^<]*)</ram:Name><ram:Description>([^<]*).*?LineTotalAmount>([^<]*)"
    items = re.findall(item, render_factur_x(note).decode())
    assert by_amount((amount, f"{name} ({detail})") for name, detail, amount in items) == {
        60: "Credit: late response to ticket T-1 (2% of CHF 3,000.00, the fee for the month)",
        180: TEXTS[180].replace(" %", "%"),
    }


def test_the_other_system_deducts_no_more_than_the_cap(billing, spreadsheet):  # noqa: F811
    story = november(billing, capped_terms())
    spreadsheet.issue_invoice("2026-12-02")
    consume(billing, story.record(*late("T-1")))
    spreadsheet.issue_invoice("2027-01-02")
    assert (spreadsheet.deducted(), billing.open_amounts()) == (240_00, {CREDIT: "0.00", LATE: "0.00"})


def test_what_moves_to_another_credit_after_the_invoice_is_not_paid_twice(billing):
    story = november(billing, capped_terms(Claim(7)))
    billing.claim(CREDIT)
    assert lines(billing.issue("2026-11-01")[0])[1:] == [(CREDIT, "-240.00")]
    consume(billing, story.record(*late("T-1")))
    billing.claim(LATE, "C-2")
    assert lines(billing.issue("2026-12-01")[0])[1:] == [(CREDIT, "60.00"), (LATE, "-60.00")]


def test_an_approved_credit_that_is_held_since_gives_up_its_part_of_the_cap(billing):
    billing = Restorable(billing.engine, billing.clock)
    story = run_november(capped_terms(), lasting("2026-11-02 10:00", 50 * 60_000))
    consume(billing, story.emitted)
    consume(billing, story.record(corrected("2026-11-02 10:40", "2026-11-20 00:00", "unmeasured")))
    billing.dump()
    consume(billing, story.record(*late("T-1")))
    assert billing.held_amounts() == {CREDIT: "180.00"}
    assert [amount for _, amount, _ in approved(billing)] == ["240.00", "-60.00", "60.00"]
    entries = [one for one in billing.read(read_entries, "S-1") if one.credit == CREDIT]
    assert list(_compare_approvals(dict(enumerate(events(billing)[:2])), entries)) == []
    billing.restore()
    assert billing.held_amounts() == {CREDIT: "180.00"}


def test_a_claim_is_for_its_ticket_alone_and_cannot_precede_the_deadline(billing):
    november(billing, capped_terms(Claim(7)), "T-1", "2026-11")
    with pytest.raises(InvalidRequest, match="cannot have asked"):
        billing.claim(LATE, on="2026-11-26")
    billing.claim("S-1/response/2026-11")
    assert [one.credit for one in events(billing)] == ["S-1/response/2026-11"]


def test_a_claim_follows_the_credit_to_the_ticket_that_now_completes_the_count(billing):
    story = november(billing, capped_terms(Claim(7), RepeatedMisses(2, 30)), "T-1", "T-2", "T-3")
    billing.claim("S-1/response/T-2")
    consume(billing, story.record(answered("2026-11-27 15:30", "T-1")))
    assert billing.open_amounts() == {CREDIT: "0.00", "S-1/response/T-2": "0.00", "S-1/response/T-3": "60.00"}


def test_a_restore_gives_a_settlement_the_deadline_of_its_ticket(billing):
    billing, credit = Restorable(billing.engine, billing.clock), "S-1/response/desk/2"
    billing.dump()
    november(billing, capped_terms(), "desk/2")
    billing.settle(credit, "60.00")
    billing.restore()
    entries = [one for one in billing.read(read_entries, "S-1") if one.credit == credit]
    assert [(one.cause, one.period) for one in entries] == [("response", "2026-11-27T15:00:00.000Z")] * 2
