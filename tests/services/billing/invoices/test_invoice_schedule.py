"""When invoices are issued without anyone asking: after the months before them, and never years at once."""

from __future__ import annotations

from datetime import date

import pytest

from garant.errors import NotFound
from garant.events import SubscriptionChanged
from garant.events.codec import Undecodable, encode
from garant.time import parse_instant
from services.billing.app import issue_and_update_gauges
from services.billing.credits.holds.store import store_closed_months
from services.billing.invoices.schedule import PendingInvoice, list_pending_invoices
from services.billing.invoices.store import read_invoice
from services.billing.subscriptions.closed_months import decode_closed_month
from services.billing.subscriptions.store import record_event, set_invoice_from
from services.billing.tables import positions
from shared.database import write_transaction
from shared.database.consumer_offsets import advance_offsets
from tests.services.billing.kit.basics import ON_BOTH, RULES, Billing, credit, month_closed

CREDITS = "sla.credits/0"


@pytest.fixture
def billing(billing: Billing) -> Billing:
    """At 06:00 in Zurich on New Year's Day, before December is closed."""
    billing.clock.now = parse_instant("2026-01-01T05:00:00.000Z")
    return billing


def issue_due(billing: Billing) -> list[str]:
    billing.add_addresses()
    return issue_and_update_gauges(billing.engine, RULES, billing.clock)


def pending(billing: Billing) -> list[PendingInvoice]:
    billing.add_addresses()
    return billing.read(list_pending_invoices, RULES, billing.clock())


@ON_BOTH
def test_a_monthly_invoice_waits_for_the_month_before_and_deducts_its_credit(billing: Billing) -> None:
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    billing.issue("2025-12-01")
    assert issue_due(billing) == []
    (draft,) = pending(billing)
    assert (draft.term[0], draft.waits_for_month) == (date(2026, 1, 1), date(2025, 12, 1))
    store_closed_months(billing.engine, [month_closed("2025-12")], CREDITS, 4)
    assert issue_due(billing) == [], "the month's credits are not booked yet"
    assert billing.book(credit("9.35", period="2025-12")) == "booked"
    with write_transaction(billing.engine) as connection:
        advance_offsets(connection, positions, {CREDITS: 4})
    (number,) = issue_due(billing)
    assert billing.read(read_invoice, number).total == 9_065
    assert issue_due(billing) == []


def test_an_invoice_is_issued_without_the_month_a_day_after_its_term_began(billing: Billing) -> None:
    billing.start(term="month", starts_on="2025-12-01")
    billing.issue("2025-12-01")
    billing.clock.now = parse_instant("2026-01-01T22:59:59.999Z")
    assert issue_due(billing) == []
    billing.clock.now = parse_instant("2026-01-01T23:00:00.000Z")
    assert len(issue_due(billing)) == 1


def test_an_invoice_waits_for_no_month_in_which_nothing_was_promised(billing: Billing) -> None:
    """The first term has no month before it, and one without targets is never closed."""
    billing.start(starts_on="2026-01-01")
    billing.start("S-2", term="month", starts_on="2025-11-01")
    record_event(
        billing.engine, SubscriptionChanged("A-1", "S-2", date(2025, 12, 1), targets=()), billing.clock
    )
    billing.issue("2025-12-01")
    store_closed_months(billing.engine, [month_closed("2025-11", "S-2")], CREDITS, -1)
    assert len(issue_due(billing)) == 2


def test_more_than_two_terms_at_once_wait_for_a_person(billing: Billing) -> None:
    """As when a clock is set a year ahead, or a customer of many years is declared."""
    billing.start(term="month", starts_on="2025-11-01")
    billing.start("S-2", term="month", starts_on="2025-12-01")
    billing.clock.now = parse_instant("2026-01-03T12:00:00.000Z")
    assert [issue_due(billing) for _ in range(3)] == [["2026-000001"], ["2026-000002"], []]
    (waiting,) = pending(billing)
    assert (waiting.subscription.id, waiting.uninvoiced_terms, waiting.needs_approval) == ("S-1", 3, True)
    assert len(billing.issue("2026-01-01")) == 3


@ON_BOTH
def test_a_subscription_taken_over_is_invoiced_from_the_first_term_after_the_takeover(
    billing: Billing,
) -> None:
    billing.start(starts_on="2018-03-15")
    with pytest.raises(NotFound):
        set_invoice_from(billing.engine, "S-9", date(2026, 1, 1), billing.clock)
    set_invoice_from(billing.engine, "S-1", date(2026, 1, 1), billing.clock)
    billing.book(credit("33.27"))
    assert pending(billing) == []
    assert billing.issue("2026-03-14") == []
    (invoice,) = billing.issue("2026-03-15")
    assert (invoice.term_start, invoice.total) == (date(2026, 3, 15), 116_673)


@pytest.mark.parametrize(
    "wrong", [credit("1.00"), month_closed("2025-13"), month_closed("2025-12", "S" * 201)]
)
def test_a_record_that_is_no_closed_month_is_undecodable(wrong: object) -> None:
    with pytest.raises(Undecodable):
        decode_closed_month(encode(wrong))
