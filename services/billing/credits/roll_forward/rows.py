"""Computes the rows of a roll-forward from the histories of credits. This module reads no clock and no
database.

Every fact counts on the local date on which billing recorded it, so the rows of a past day never change. Only
the reconciliation with documents goes by the dates on those documents.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import date, timedelta
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from garant.client.billing.roll_forward import ALL_FIGURES, AnyFigure, RollForwardFigure, RollForwardKind
from garant.events.billing import GOODWILL
from services.billing.credits.balances import (
    UNDONE,
    CreditBalance,
    LedgerEntry,
    ReviewReason,
    compute_balances,
)

_DAY = timedelta(days=1)


class RollForwardRow(NamedTuple):
    """One credit's share of a roll-forward figure. A positive `amount` (hundredths) raises the vendor's debt.
    `day` is the date of the movement or, for a balance, the date of the credit's first booking."""

    figure: AnyFigure
    day: date | None
    account: str
    subscription: str
    credit: str
    currency: str
    amount: int
    document: str | None = None
    kind: RollForwardKind | None = None
    document_date: date | None = None


class CreditHistory(Struct):
    """Everything that billing has recorded about one credit, with local dates. An entry that was held stays
    marked as held in `entries`. Apply `releases` to find out whether it was still held on a given day."""

    entries: list[LedgerEntry] = []
    booked_on: list[date] = []
    """The date on which each of the `entries` was booked."""
    claimed_on: date = date.max
    releases: list[tuple[date, int]] = []
    """For each release of a hold: its date, and the sequence number of the last entry that it covers."""
    earlier_reviews: list[tuple[date, int, ReviewReason | None]] = []
    """The changes of review reasons, oldest first, as (date, entry's sequence number, previous reason)."""
    rebuilt: set[int] = set()
    """The sequence numbers of the entries that a restore has booked again. These entries have their original
    times, but may be out of order."""

    def count_days(self) -> list[date]:
        """Returns the day on which each entry counts: its booking date, but no earlier than the entry before
        it. This keeps the days in order if a clock was ahead. `rebuilt` entries may be out of order, so they
        are exempt from this rule and do not delay later entries."""
        days, latest = [], self.booked_on[0]
        for entry, booked_on in zip(self.entries, self.booked_on, strict=True):
            is_rebuilt = entry.sequence in self.rebuilt
            latest = latest if is_rebuilt else max(latest, booked_on)
            days.append(max(self.booked_on[0], booked_on) if is_rebuilt else latest)
        return days


def list_rows(history: CreditHistory, first: date, last: date) -> Iterator[RollForwardRow]:
    """Yields a credit's opening balance, its movements from `first` through `last`, and its closing balance
    with that balance's parts. `last` must not be in the future."""
    history = replace(history, booked_on=history.count_days())
    of, since = history.entries[0], history.booked_on[0]

    def row(figure: AnyFigure, day: date, amount: int) -> RollForwardRow:
        return RollForwardRow(figure, day, of.account, of.subscription, of.credit, of.currency, amount)

    opening, expired = _split_balance(history, first - _DAY)
    if any(opening.values()):
        yield row("opening", since, sum(opening.values()))
    yield from (one for one, _ in _list_movements(history) if one.day and first <= one.day <= last)
    if deadlines := {entry.claim_until for entry in history.entries if entry.claim_until}:
        days = {*history.booked_on, history.claimed_on, *(day + _DAY for day in deadlines if day < last)}
        for day in sorted(day for day in days if first <= day <= last):
            before, expired = expired, _split_balance(history, day)[1]
            if expired != before:
                yield row("expired", day, before - expired)
    closing, _ = _split_balance(history, last)
    if any(closing.values()):
        yield row("closing", since, total := sum(closing.values()))
        yield from (row(part, since, amount) for part, amount in closing.items() if amount)
        yield row("owed" if total > 0 else "overpaid", since, total)
        yield row("closing_by_documents", since, total)


def reconcile_documents(history: CreditHistory, first: date, last: date) -> Iterator[RollForwardRow]:
    """Yields the rows that explain why a credit's deductions differ by booking date and by document date.

    A deduction gets rows if either date is from `first` through `last`. If only one date is after `last`, a
    `closing_by_documents` row adjusts the closing balance. If the document's date is unknown, the booking
    date is used. Offsets (one credit netted against another) have no document, but add up to 0 each day.
    """
    for row, booked_on in _list_movements(history):
        if row.figure != "deducted" or row.day is None:
            continue
        dated_on = row.document_date or booked_on
        is_booked, is_dated = first <= row.day <= last, first <= dated_on <= last
        if sign := (dated_on <= last) - (row.day <= last):
            yield row._replace(figure="closing_by_documents", amount=sign * row.amount)
        if is_booked and not is_dated:
            yield row._replace(figure="dated_outside", amount=-row.amount)
        if is_dated and not is_booked:
            yield row._replace(figure="booked_outside")
        if is_dated and row.kind != "offset":
            yield row._replace(figure="documents")


def _list_movements(history: CreditHistory) -> Iterator[tuple[RollForwardRow, date]]:
    """Yields a row for each ledger entry, paired with the entry's booking date. The row's `day` is the day on
    which the entry counts, which can be later (see `count_days`)."""
    entries, days = history.entries, history.booked_on
    dates = {one.document: one.document_date for one in entries if one.document_date}
    for entry, booked_on, day, figure in zip(
        entries, days, history.count_days(), _classify(entries), strict=True
    ):
        # Garant books its own documents when it issues them.
        dated = booked_on if entry.invoice or entry.credit_note else dates.get(entry.document)
        of_credit = entry.account, entry.subscription, entry.credit, entry.currency, entry.amount
        if not entry.only_dates:
            yield (
                RollForwardRow(figure, day, *of_credit, _name_document(entry), _name_kind(entry), dated),
                booked_on,
            )


def _split_balance(history: CreditHistory, day: date) -> tuple[dict[RollForwardFigure, int], int]:
    """Returns (the debt by status, such as "held" or "unclaimed", the expired amount) at the end of `day`."""
    if (balance := _compute_balance(history, day)) is None:
        return {}, 0
    expired = balance.claimable if balance.is_late(day) else 0
    return {
        "held" if balance.held else "open": balance.open,
        "unclaimed": balance.claimable - expired,
    }, expired


def _compute_balance(history: CreditHistory, day: date) -> CreditBalance | None:
    """Returns the credit's balance as it was at the end of `day`, or None if it was not booked yet."""
    is_claimed = history.claimed_on <= day
    released = max((entry for on, entry in history.releases if on <= day), default=0)
    reviews = {entry: reason for until, entry, reason in reversed(history.earlier_reviews) if until > day}
    entries = (
        replace(
            entry,
            claimed=entry.needs_claim and is_claimed,
            held=entry.held and entry.sequence > released,
            review=reviews.get(entry.sequence, entry.review) if entry.sequence > released else None,
            has_claim_hold=entry.has_claim_hold and is_claimed and entry.sequence > released,
        )
        for entry, booked_on in zip(history.entries, history.booked_on, strict=True)
        if booked_on <= day
    )
    return next(iter(compute_balances(entries)), None)


def _classify(entries: Sequence[LedgerEntry]) -> Iterator[RollForwardFigure]:
    """Yields the roll-forward figure (such as "granted" or "deducted") for each entry of one credit."""
    write_off: RollForwardFigure = "written_off"
    for entry in entries:
        if entry.kind == "credit":
            yield "goodwill" if entry.cause == GOODWILL else "granted" if entry.revision == 1 else "revised"
        elif entry.decline_reason is not None:
            yield "declined"
        elif entry.kind == "write-off":
            if entry.amount < 0:  # a reversal counts in the same figure as the write-off before it
                write_off = "declined" if entry.purpose == "unpromised" else "written_off"
            yield write_off
        elif _name_document(entry) or entry.is_offset:
            yield "deducted"
        else:  # a settlement by hand pays the customer, or waives the customer's debt
            yield "paid_out" if (entry.amount < 0) != entry.is_undo else "written_off"


def _name_document(entry: LedgerEntry) -> str | None:
    return entry.invoice or entry.document or entry.credit_note


def _name_kind(entry: LedgerEntry) -> RollForwardKind | None:
    is_paid_before = (entry.settlement_key or "").removeprefix(UNDONE).startswith("paid-before/")
    return "paid_before" if is_paid_before else "offset" if entry.is_offset else None


def sum_rows(rows: Iterable[RollForwardRow]) -> dict[str, dict[str, int]]:
    """Returns the sum (hundredths) of each figure, by currency."""
    sums: dict[str, dict[str, int]] = {}
    for row in rows:
        if row.currency not in sums:
            sums[row.currency] = dict.fromkeys(ALL_FIGURES, 0)
        sums[row.currency][row.figure] += row.amount
    return dict(sorted(sums.items()))
