"""Subscriptions that end with open credit, and what is written off or refunded."""

from __future__ import annotations

import pytest
from sqlalchemy import insert

from garant.money import format_amount
from garant.time import DAY, parse_instant
from services.billing.app import issue_and_update_gauges
from services.billing.backlog import read_backlog
from services.billing.credits.ledger import read_entries
from services.billing.invoices.store import read_document
from services.billing.invoices.write_offs import write_off_credits
from services.billing.runtime.change_cache import ChangeCache
from services.billing.tables import ledger_entries, write_offs
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, RULES, credit
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller

LOST = {"rule": "none", "at_end": "forfeited"}
OTHER = "S-1/uptime/2025-10"


def write_off(billing, rules=RULES):
    """A round of the service without invoices. Returns all write-offs in the ledger."""
    due = billing.read(read_backlog, rules, billing.clock(), ChangeCache()).to_write_off
    write_off_credits(billing.engine, due, rules, billing.clock)
    entries = billing.read(read_entries, "S-1")
    return [format_amount(-one.amount) for one in entries if one.kind == "write-off"]


def issue_on(billing, day, rules=RULES):
    """Issues the invoices through `day` at 06:00 UTC on that day, and puts the clock back."""
    now, billing.clock.now = billing.clock.now, parse_instant(f"{day}T06:00:00Z")
    issued = billing.issue(day, rules)
    billing.clock.now = now
    return issued


def end_with(billing, amount, rules=RULES):
    billing.start()
    billing.cancel("2026-01-01")
    issue_on(billing, "2025-01-01", rules)
    billing.book(credit(amount, **LOST))


@pytest.fixture
def rules(billing, tmp_path):
    """The invoicing rules, with the leaver invoiced for all months but the last."""
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH", language="en")
    billing.start(term="month", price="100.00", starts_on="2025-10-01")
    billing.cancel("2026-01-01")
    issue_on(billing, "2025-10-01", rules)
    issue_on(billing, "2025-11-01", rules)
    close_month(billing, "2025-12")
    return rules


def refunds(billing, rules):
    """Runs a round of the service a day later, and returns the lines of its credit notes."""
    billing.clock.now += DAY
    numbers = issue_and_update_gauges(billing.engine, rules, billing.clock)
    documents = [billing.read(read_document, number) for number in numbers]
    return [format_amount(line.amount) for document in documents for line in document.lines]


def write_off_as_release_0_4(billing, hundredths):
    entry = insert(ledger_entries).values(
        **{"account": "A-1", "subscription": "S-1", "credit": CREDIT, "cause": "uptime", "period": "2025-11"},
        kind="settlement",
        amount=-hundredths,
        currency="CHF",
        booked_at=billing.clock(),
        settlement_key="write-off/1",
        note="forfeited at the end of the subscription",
        purpose="earlier-forfeit",
    )
    with write_transaction(billing.engine) as connection:
        sequence = connection.scalar(entry.returning(ledger_entries.c.sequence))
        connection.execute(insert(write_offs).values(entry=sequence))
