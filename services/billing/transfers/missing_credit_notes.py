"""Finds the credits for which a webhook without upserts is never asked to issue a credit note."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

from msgspec.structs import replace
from sqlalchemy import Connection, func, select

from garant.events import SubscriptionCancelled
from services.billing.credits.balances import UnsettledCredit, find_unsettled
from services.billing.credits.sums import read_ledgers
from services.billing.credits.write_offs.owed import read_with_owed
from services.billing.subscriptions.store import read_subscription_pages, select_with_event
from services.billing.tables import Among, credit_transfers, is_among, subscription_events
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.store import IS_TO_DEDUCT, MAY_BE_AT_WEBHOOK
from services.billing.transfers.webhook_upserts import read_webhook_upserts
from shared.calendar import day_start


def list_missing_credit_notes(
    connection: Connection, connector: Connector | None, zone: str, today: date, among: Among = None
) -> Iterator[UnsettledCredit]:
    """Yields the open credits of ended subscriptions that the webhook was told to deduct from a next invoice,
    in order of subscription. Other connectors, and a webhook that upserts, ask for the credit note
    themselves. A `ChangeCache` of the result needs `today` and `read_webhook_upserts` in its key."""
    if getattr(connector, "name", None) != "webhook" or read_webhook_upserts(connection):
        return
    c, event = credit_transfers.c, subscription_events.c
    cancelled = select_with_event(SubscriptionCancelled).where(event.subscription == c.subscription)
    cancelled_at = cancelled.with_only_columns(func.max(event.recorded_at)).scalar_subquery()
    query = select(c.subscription, c.credit, c.first_call, cancelled_at.label("cancelled_at")).where(
        *(IS_TO_DEDUCT, MAY_BE_AT_WEBHOOK, is_among(c.subscription, among), cancelled_at.is_not(None)),
        *(c.first_call.is_distinct_from("credit-note"), (c.written > 0) | (c.unanswered == "deduct")),
    )
    lines = {line.credit: line for line in connection.execute(query)}
    for page in read_subscription_pages(connection, sorted({line.subscription for line in lines.values()})):
        ends = {id: one.ends_on for id, one in page.items() if one.ends_on and one.ends_on <= today}
        for id, ledger in sorted(read_ledgers(connection, list(ends)).items()):
            balances, (account, currency) = read_with_owed(connection, page[id], ledger), page[id].payer
            booked_at = {balance.credit: balance.booked_at for balance in balances}
            for credit in find_unsettled(balances, account=account, currency=currency, ended=True):
                if credit.reason == "subscription-ended" and (line := lines.get(credit.credit)):
                    # Without `first_call`, assume that a credit from after the known end went out as a note.
                    ended_at = max(day_start(ends[id], zone), line.cancelled_at)
                    if line.first_call or booked_at[credit.credit] <= ended_at:
                        yield replace(credit, reason="needs-credit-note")
