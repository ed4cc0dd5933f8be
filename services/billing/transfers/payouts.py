"""Reconciles manual payouts with the invoices and credit notes of another billing system, so that the
customer gets each part of a credit only once, and the ledger books it once."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine, Select, func, select

from garant.errors import InvalidRequest
from garant.money import Amount, format_amount
from garant.time import MINUTE
from services.billing.credits.balances import UNDONE
from services.billing.tables import ledger_entries, write_offs
from services.billing.transfers.connectors.connector import (
    Connector,
    CreditLine,
    CreditWaits,
    PaysOut,
    PlacedCredit,
    SystemFailed,
    SystemUnreachable,
)
from shared.database import read_transaction

_CLOCK_SKEW_MS = MINUTE
"""The margin for another system's clock when deciding whether a payout came after a document. The two can be
seconds apart: when staff pay out part of a credit, a credit note for the rest may follow at once."""


def sum_paid_by_hand(subscription: object, credit: object) -> Select[Any]:
    """Builds the query for how much of a credit staff have paid out by hand."""
    c, undo = ledger_entries.c, ledger_entries.alias().c
    undos = select(undo.sequence).filter_by(subscription=c.subscription).correlate(ledger_entries)
    is_undone = undos.where(undo.settlement_key == UNDONE + c.settlement_key).exists()
    by_hand = c.kind == "settlement", c.document.is_(None), c.purpose != "offset", c.amount < 0
    of_credit = c.subscription == subscription, c.credit == credit
    unpaid = c.sequence.in_(select(write_offs.c.entry)) | is_undone | c.settlement_key.startswith(UNDONE)
    return select(func.coalesce(-func.sum(c.amount), 0)).where(*of_credit, *by_hand, ~unpaid)


def amount_to_book(engine: Engine, line: CreditLine, placed: PlacedCredit) -> Amount:
    """Returns how much of the credit the other system's document has settled. A manual payout of that same
    money is not counted again. Raises CreditWaits if the document deducts more than the credit ever was."""
    c, paid = ledger_entries.c, sum_paid_by_hand(line.subscription, line.credit)
    if placed.issued_at is not None:
        paid = paid.where(c.booked_at > placed.issued_at + _CLOCK_SKEW_MS)
    with read_transaction(engine) as connection:
        by_hand = connection.execute(paid).scalar_one()
        of_credit = c.subscription == line.subscription, c.credit == line.credit
        highest = connection.scalar(select(func.max(c.total)).where(*of_credit)) or 0
    if placed.amount > highest:
        if by_hand and not line.amount:  # staff have already handled this document, and recorded a payout
            return Amount(0)
        dated = f" --document-date {placed.document_date}" if placed.document_date else ""
        raise CreditWaits(
            f"{placed.document} deducts {line.currency} {format_amount(placed.amount)}, but the credit was "
            f"never worth more than {format_amount(highest)}; void or correct that document, or take the "
            f"difference back there and run `garant credit settle {line.credit} "
            f"{format_amount(line.amount or highest)} --key '{line.reference}' --document {placed.document}"
            f"{dated}`"
        )
    if by_hand and placed.needs_payout:  # the manual payout was this document's money, not an extra payment
        return Amount(min(max(placed.amount - by_hand, 0), line.amount))
    return placed.amount


def check_payout(engine: Engine, connector: Connector, line: CreditLine, *, is_ended: bool) -> None:
    """Checks that a manual payout would not pay the customer twice. Raises InvalidRequest if the other system
    already gives the customer the money, or cannot be asked. Changes nothing in that system."""
    try:
        for placed in (one for one in connector.find(line) if one.document is not None):
            if not amount_to_book(engine, line, placed):
                continue
            is_on_its_way = (
                placed.needs_payout
                and isinstance(connector, PaysOut)
                and not connector.is_paid_out(line, placed, is_ended=is_ended)
            )
            state = (
                f"gives the customer {line.currency} {format_amount(placed.amount)} of this credit, through "
                "a refund or a balance that is still under way"
                if is_on_its_way
                else f"has settled {line.currency} {format_amount(placed.amount)} of this credit, which is "
                "booked in the next round"
            )
            raise InvalidRequest(
                f"{placed.document} {state}; do not pay that out again. Nothing was recorded"
            )
    except CreditWaits:  # the credit needs manual action, and this payout is that action
        return
    except (SystemFailed, SystemUnreachable) as error:
        raise InvalidRequest(
            f"nothing was settled, because an invoice may have deducted this credit; try again later: {error}"
        ) from error
