"""Lists the credits on a statement, and how each was used. Internal notes of staff are never included."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from typing import Any

from msgspec.structs import replace

from garant.client.billing.statements import CreditPart, CreditRevision, Outcome, StatementCredit
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from shared.calendar import local_date, month_of
from shared.terms.credit_periods import is_for_month


def is_under_review(balance: CreditBalance) -> bool:
    """Whether the amount is uncertain: revisions are missing or wrong, or a hold applies now or on claim."""
    return balance.incomplete or balance.held or (balance.needs_release and balance.claimable > 0)


def list_credits(
    entries: Sequence[LedgerEntry], month: date, today: date, zone: str
) -> list[StatementCredit]:
    """Lists the credits for `month`, then those for other months that were booked or revised in `month`."""
    by_credit = defaultdict[str, list[LedgerEntry]](list)
    for entry in entries:
        by_credit[entry.credit].append(entry)
    credits = []
    for balance in compute_balances(entries):
        its = by_credit[balance.credit]
        uses = [one for one in its if one.decline_reason is None]
        revisions = [
            CreditRevision(
                revision=one.revision, booked_on=local_date(one.booked_at, zone), amount=one.amount
            )
            for one in its
            if one.revision is not None
        ]
        is_of_month = is_for_month(balance.period, month, zone)
        is_withdrawn = not balance.granted and {one.review for one in its if one.total} == {"imported"}
        if is_withdrawn or (balance.review == "imported" and not is_of_month):
            continue  # staff have never said that this old credit is owed
        if is_of_month or any(month_of(one.booked_on) == month for one in revisions):
            credits.append(
                StatementCredit(
                    credit=balance.credit,
                    subscription=balance.subscription,
                    cause=balance.cause,
                    period=balance.period,
                    is_of_month=is_of_month,
                    currency=balance.currency,
                    total=balance.granted,
                    # A claim casts no doubt on the amount, and so does not outdate a statement that was sent.
                    is_under_review=is_under_review(
                        replace(balance, review=None) if balance.review == "claim" else balance
                    ),
                    awaits_approval=balance.awaits_approval,
                    revisions=revisions,
                    parts=[*_used_parts(uses), *_parts_left(balance, today)],
                )
            )
    return sorted(credits, key=lambda one: (not one.is_of_month, one.subscription, one.period))


def add_calculations(credits: Sequence[StatementCredit], records: Mapping[str, Mapping[str, Any]]) -> None:
    """Sets each credit's `calculation` from `records`, which has each credit's last revision by id."""
    for one in credits:
        one.calculation = records[one.credit].get("calculation", {})


def _used_parts(entries: Sequence[LedgerEntry]) -> Iterator[CreditPart]:
    """Yields the parts of a credit that were deducted, settled or written off. A voided invoice's deduction
    and its reversal cancel out."""
    sums = Counter[tuple[Outcome, str | None, str | None, str | None]]()
    for entry in entries:
        if entry.kind == "write-off":
            sums["written-off", None, None, None] -= entry.amount
        elif document := entry.invoice or entry.document:
            sums["deducted", document, None, None] -= entry.amount
        elif entry.kind != "credit":
            sums["settled", None, _name_settlement(entry), entry.credit_note] -= entry.amount
    for (outcome, document, how, note), amount in sums.items():
        if amount:
            yield CreditPart(
                outcome=outcome, amount=amount, document=document, settled_as=how, credit_note=note
            )


def _name_settlement(entry: LedgerEntry) -> str:
    """Returns a settlement's kind, like "payout". An entry that undoes a settlement gets that settlement's
    kind, so that the two amounts cancel out."""
    if entry.purpose in ("offset", "credit-note"):
        return entry.purpose
    return "payout" if (entry.amount < 0) != entry.is_undo else "waiver"


def _parts_left(balance: CreditBalance, today: date) -> Iterator[CreditPart]:
    if balance.declined:
        yield CreditPart(
            outcome="written-off", amount=balance.declined, decline_reason=balance.decline_reason
        )
    if balance.claimable:
        outcome: Outcome = "expired" if balance.is_late(today) else "claimable"
        yield CreditPart(outcome=outcome, amount=balance.claimable, claim_until=balance.claim_until)
    if balance.open:
        outcome = "open" if balance.open > 0 else "to-take-back"
        yield CreditPart(outcome="under-review" if is_under_review(balance) else outcome, amount=balance.open)
