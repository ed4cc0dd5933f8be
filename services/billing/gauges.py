"""Updates the gauges that come from the database."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import date

from msgspec import Struct
from sqlalchemy import ColumnElement, Connection, Engine, Subquery, func, select

from services.billing import metrics
from services.billing.credits.holds.release import list_held_credits
from services.billing.credits.quarantine import count_quarantined
from services.billing.credits.sums import UNCLAIMED_CREDITS, WRITTEN_OFF_CREDITS, is_expired
from services.billing.invoices.undelivered import list_undelivered
from services.billing.invoices.unsettled import Unsettled, list_unsettled
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX, ledger_entries
from services.billing.transfers.store import count_problems
from shared.calendar import local_date
from shared.database import read_transaction
from shared.time import Instant, seconds_since


class LedgerFigures(Struct, frozen=True):
    """What the gauges say of the whole ledger. Amounts are hundredths, by currency; `granted` has the number
    of credits before their sum."""

    granted: dict[str, tuple[int, int]]
    held: int
    held_since: Instant | None
    held_amounts: dict[str, int]
    unsettled: int
    claimable: dict[str, int] = {}
    written_off: dict[str, int] = {}


def read_ledger_figures(
    connection: Connection, unsettled: Iterable[Unsettled], today: date = date.min
) -> LedgerFigures:
    """The figures on the local date `today`; `unsettled` is all of `list_unsettled`."""
    held, held_amounts = list_held_credits(connection), Counter[str]()
    for one in held:
        held_amounts[one.currency] += one.amount
    return LedgerFigures(
        _sum_granted(connection),
        len(held),
        min((one.held_at for one in held), default=None),
        held_amounts,
        sum(len(one.credits) + len(one.invoices_after_end) for one in unsettled),
        _sum_by_currency(connection, UNCLAIMED_CREDITS, ~is_expired(today)),
        _sum_by_currency(connection, WRITTEN_OFF_CREDITS),
    )


def _sum_by_currency(
    connection: Connection, credits: Subquery, *conditions: ColumnElement[bool]
) -> dict[str, int]:
    sums = select(credits.c.currency, func.sum(credits.c.amount)).where(*conditions)
    return {
        currency: int(amount) for currency, amount in connection.execute(sums.group_by(credits.c.currency))
    }


def _sum_granted(connection: Connection) -> dict[str, tuple[int, int]]:
    c = ledger_entries.c
    granted = (
        select(func.min(c.currency).label("currency"), func.sum(c.amount).label("amount"))
        .where(c.revision.is_not(None))  # the entries of the kind "credit", as the index can tell them
        .group_by(c.subscription, c.credit)
        .having(func.sum(c.amount) != 0)
        .subquery()
    )
    by_currency = select(granted.c.currency, func.count(), func.sum(granted.c.amount))
    rows = connection.execute(by_currency.group_by(granted.c.currency))
    return {currency: (number, amount) for currency, number, amount in rows}


def update_ledger_gauges(
    connection: Connection, now: Instant, *, credits_only: bool = False, figures: LedgerFigures | None = None
) -> None:
    """Updates the gauges of credits; without `figures` it reads them."""
    if figures is None:
        today = local_date(now, accepted_terms(connection).zone)
        figures = read_ledger_figures(
            connection, list_unsettled(connection, credits_only=credits_only), today
        )
    quarantined, oldest = count_quarantined(connection)
    metrics.QUARANTINED.set(quarantined)
    metrics.QUARANTINE_OLDEST.set(seconds_since(oldest, now))
    metrics.HELD.set(figures.held)
    metrics.HELD_OLDEST.set(seconds_since(figures.held_since, now))
    for gauge, amounts in (
        (metrics.HELD_AMOUNT, figures.held_amounts),
        (metrics.CLAIMABLE_AMOUNT, figures.claimable),
        (metrics.WRITTEN_OFF_AMOUNT, figures.written_off),
    ):
        gauge.clear()
        for currency, amount in amounts.items():
            gauge.labels(currency).set(amount)
    metrics.UNSETTLED.set(figures.unsettled)
    metrics.TRANSFER_PROBLEMS.set(count_problems(connection))
    metrics.INVOICES_UNDELIVERED.set(len(list_undelivered(connection)))
    for currency, (number, amount) in figures.granted.items():
        metrics.GRANTED.labels(currency).set(number)
        metrics.GRANTED_AMOUNT.labels(currency).set(amount)


def update_outbox_gauges(engine: Engine, now: Instant) -> None:
    """Updates the gauges of the event outboxes."""
    with read_transaction(engine) as connection:
        unsent = [outbox.count_unsent(connection) for outbox in (EVENT_OUTBOX, CREDIT_OUTBOX)]
    metrics.UNSENT.set(sum(number for number, _ in unsent))
    oldest = min((oldest for _, oldest in unsent if oldest is not None), default=None)
    metrics.OUTBOX_OLDEST.set(seconds_since(oldest, now))
