"""Updates the gauges that come from the database."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date

from msgspec import Struct
from sqlalchemy import Connection, Engine, func, select, true

from garant.events.billing import GOODWILL
from garant.time import Instant, seconds_since
from services.billing import metrics
from services.billing.credits.conflicting import count_conflicting
from services.billing.credits.holds.release import list_held_credits
from services.billing.credits.sums import UNCLAIMED_CREDITS, WRITTEN_OFF_CREDITS, is_expired
from services.billing.invoices.undelivered import list_undelivered
from services.billing.invoices.unsettled import Unsettled, list_unsettled
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX, Among, is_among, ledger_entries
from services.billing.transfers.store import count_problems
from shared.calendar import local_date
from shared.database import read_transaction

_entry = ledger_entries.c
_GRANTED_CREDITS = (
    select(
        _entry.subscription,
        func.min(_entry.cause).label("cause"),
        func.min(_entry.currency).label("currency"),
        func.sum(_entry.amount).label("amount"),
    )
    .where(_entry.revision.is_not(None))  # same as kind = "credit", but the index covers this column
    .group_by(_entry.subscription, _entry.credit)
    .having(func.sum(_entry.amount) != 0)
    .subquery()
)


class LedgerFigures(Struct, frozen=True):
    """The ledger's totals for the gauges. Amounts are in hundredths, by currency. `granted` maps each
    currency to (number of credits, total amount)."""

    granted: dict[str, tuple[int, int]]
    held: int
    held_since: Instant | None
    held_amounts: dict[str, int]
    unsettled: int
    claimable: dict[str, int] = {}
    written_off: dict[str, int] = {}
    goodwill: dict[str, int] = {}


Figure = tuple[str, str, int]
"""One subscription's contribution to `LedgerFigures`: the figure's name, a currency or "", and the value."""


def read_ledger_figures(
    connection: Connection, unsettled: Iterable[Unsettled], today: date = date.min
) -> LedgerFigures:
    """Returns the ledger's totals on the local date `today`. Pass all of `list_unsettled` as `unsettled`."""
    return sum_figures(figure for _, figure in list_figures(connection, unsettled, today))


def list_figures(
    connection: Connection, unsettled: Iterable[Unsettled], today: date, among: Among = None
) -> Iterator[tuple[str, Figure]]:
    """Yields each subscription's contributions to `LedgerFigures`, as pairs of subscription id and figure."""
    for one in unsettled:
        yield one.subscription, ("unsettled", "", len(one.credits) + len(one.invoices_after_end))
    # Waiting claims are routine work with a condition of their own, and must not raise the alert for holds.
    for held in (one for one in list_held_credits(connection, among=among) if one.review != "claim"):
        yield held.subscription, ("held", held.currency, held.amount)
        yield held.subscription, ("held_at", "", held.held_at)
    for name, credits, criterion in (
        ("granted", _GRANTED_CREDITS, true()),
        ("goodwill", _GRANTED_CREDITS, _GRANTED_CREDITS.c.cause == GOODWILL),
        ("claimable", UNCLAIMED_CREDITS, ~is_expired(today)),
        ("written_off", WRITTEN_OFF_CREDITS, true()),
    ):
        c = credits.c
        sums = select(c.subscription, c.currency, func.count(), func.sum(c.amount))
        sums = sums.where(criterion, is_among(c.subscription, among)).group_by(c.subscription, c.currency)
        for id, currency, number, amount in connection.execute(sums):
            yield id, (name, currency, int(amount))
            if name == "granted":
                yield id, ("credits", currency, number)


def sum_figures(figures: Iterable[Figure]) -> LedgerFigures:
    sums, held_at = defaultdict[str, Counter[str]](Counter), []
    for name, currency, number in figures:
        if name == "held_at":
            held_at.append(Instant(number))
        else:
            sums[name][currency] += number
    return LedgerFigures(
        {currency: (number, sums["granted"][currency]) for currency, number in sums["credits"].items()},
        len(held_at),
        min(held_at, default=None),
        sums["held"],
        sums["unsettled"].total(),
        sums["claimable"],
        sums["written_off"],
        sums["goodwill"],
    )


def update_ledger_gauges(
    connection: Connection, now: Instant, *, credits_only: bool = False, figures: LedgerFigures | None = None
) -> None:
    """Updates the gauges about credits from `figures`, or from the database if `figures` is None."""
    if figures is None:
        today = local_date(now, accepted_terms(connection).zone)
        figures = read_ledger_figures(
            connection, list_unsettled(connection, credits_only=credits_only), today
        )
    conflicting, oldest = count_conflicting(connection)
    metrics.CONFLICTING.set(conflicting)
    metrics.CONFLICTING_OLDEST.set(seconds_since(oldest, now))
    metrics.HELD.set(figures.held)
    metrics.HELD_OLDEST.set(seconds_since(figures.held_since, now))
    for gauge, amounts in (
        (metrics.GOODWILL_AMOUNT, figures.goodwill),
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
    with read_transaction(engine) as connection:
        unsent = [outbox.count_unsent(connection) for outbox in (EVENT_OUTBOX, CREDIT_OUTBOX)]
    metrics.UNSENT.set(sum(number for number, _ in unsent))
    oldest = min((oldest for _, oldest in unsent if oldest is not None), default=None)
    metrics.OUTBOX_OLDEST.set(seconds_since(oldest, now))
