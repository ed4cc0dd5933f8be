"""Previews which credit would lapse with a subscription's end, and which invoices would be for the time after
it. Nothing is stored."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, timedelta

from msgspec.structs import replace
from sqlalchemy import Connection

from garant.client.billing.invoices import InvoiceResponse
from garant.client.billing.subscriptions import CancellationPreview, LapsingCredit
from garant.money import Amount, format_amount
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.write_offs.amounts import WriteOff, plan_write_offs
from services.billing.credits.write_offs.owed import read_with_owed
from services.billing.invoices.store import list_invoices_after_end
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.plans import terms_on
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import find_successor
from shared.terms.credit_periods import credit_day


def preview_cancellation(connection: Connection, ending: Subscription, today: date) -> CancellationPreview:
    """Returns the effects of a cancellation. `ending` is the subscription with its proposed end."""
    versions, ends_on = accepted_terms(connection), ending.ends_on or date.max
    lapsing = list(_list_lapsing(connection, ending, today, versions.zone))
    successor = find_successor(connection, ending)
    return CancellationPreview(
        forfeits=terms_on(ending, ends_on - timedelta(days=1), versions).terms.credits.at_end == "forfeited",
        successor=None if successor is None else successor.id,
        currency=ending.started.currency,
        total=format_amount(sum(amount for _, amount in lapsing)),
        lapsing=[
            LapsingCredit(credit=one.credit, cause=one.cause, period=one.period, amount=format_amount(amount))
            for one, amount in lapsing
        ],
        invoices=[
            InvoiceResponse.model_validate(one, from_attributes=True)
            for one in list_invoices_after_end(connection, {ending.id: ending})[ending.id]
        ],
    )


def _list_lapsing(connection: Connection, ending: Subscription, today: date, zone: str) -> Iterator[WriteOff]:
    """Yields each credit with the amount that would be written off when the subscription ends. It assumes
    that every claimable credit is claimed today, and that every held credit is released."""
    entries = [  # a credit for time after the end does not lapse: the SLA service withdraws it
        entry
        for entry in read_entries(connection, ending.id)
        if (day := credit_day(entry.period, zone)) is None or day < (ending.ends_on or date.max)
    ]
    claims = {one.credit: today for one in compute_balances(entries) if one.status_on(today) == "claimable"}
    entries = [replace(entry, claimed=True) if entry.credit in claims else entry for entry in entries]
    balances = [
        replace(one, held_amount=Amount(0), review=None)
        for one in read_with_owed(connection, ending, entries, assumed_claims=claims)
        if one.review != "unpromised" and (one.account, one.currency) == ending.payer
    ]
    changes = {one.credit: amount for one, amount in plan_write_offs(balances, is_over=True)}
    for balance in balances:
        if amount := balance.written_off + changes.get(balance.credit, 0):
            yield balance, amount
