"""Previews the effect of proposed credit revisions, without booking them: which credits the daily limits
would hold, and how much would become payable under new restrictions, such as no longer needing a claim."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from datetime import date

from fastapi import APIRouter
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, func, select

from garant.client.billing.credits import LimitPreviewResponse
from garant.money import Amount, format_amount, parse_amount
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.holds.imported import find_imported, list_paid_before
from services.billing.credits.holds.reasons import read_released_totals
from services.billing.credits.holds.unpromised import find_unpromised
from services.billing.credits.ledger import CHECK_OF_ENTRY, IS_HELD, read_entries
from services.billing.credits.limits import CreditLimits, GrantedToday, check_limits
from services.billing.credits.search import credit_subscription
from services.billing.tables import EVENT_OUTBOX, ledger_entries, limit_checks
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import NewRestrictions, ProposedRevisions, Revision


def limit_preview_routes(engine: Engine, limits: CreditLimits, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/credit-limits/preview")
    def preview(body: ProposedRevisions) -> LimitPreviewResponse:
        """Shows which of the proposed credits would be put on hold if they were granted now, because they
        exceed a daily limit or raise a credit that staff have declined. Nothing is booked."""
        with read_transaction(engine) as connection:
            today = local_date(clock(), limits.zone)
            held = find_held(connection, body.revisions, today, limits) if body.revisions else []
            revised = list(_apply_restrictions(connection, body.conditions))
            lowered = {credit for _, credit, _, amount in body.revisions if parse_amount(amount) < 0}
            entries = read_entries(connection, *{credit_subscription(one) for one in lowered})
            balances = compute_balances([one for one in entries if one.credit in lowered])
            marks = list_paid_before([one for one in entries if one.credit in lowered])
            imported, paid_before = find_imported(connection, {one.credit for one in marks}), Counter[str]()
            for mark in (one for one in marks if one.credit in imported):
                paid_before[mark.credit] -= mark.amount
            # What was only marked as paid before Garant falls with its credit, so it cannot be overpaid.
            balances = [one for one in balances if one.used + one.settled != paid_before.get(one.credit)]
            declined = {after.credit for _, after in revised if after.decline_reason and after.open > 0}
            raised = {credit for _, credit, _, amount in body.revisions if parse_amount(amount) > 0}
            held += find_unpromised(connection, raised)
            released = read_released_totals(connection, set(map(credit_subscription, body.conditions)))
            return LimitPreviewResponse(
                released={one: format_amount(released[one]) for one in body.conditions if one in released},
                deducted={one.credit: format_amount(one.used + one.settled) for one in balances},
                held=sorted({*held, *(declined & raised)}),
                unpublished_events=EVENT_OUTBOX.count_unsent(connection)[0],
                payable={
                    after.credit: format_amount(_made_payable(before, after)) for before, after in revised
                },
                unclaimed={
                    after.credit: after.status_on(today) if after.claimable else None for _, after in revised
                },
            )

    return routes


def _apply_restrictions(
    connection: Connection, restrictions: Mapping[str, NewRestrictions]
) -> Iterator[tuple[CreditBalance, CreditBalance]]:
    """Returns (current balance, balance after the change) for each booked credit in `restrictions`. The
    change is a simulated revision that sets the credit's total and its claim and forfeit rules."""
    entries = read_entries(connection, *{credit_subscription(one) for one in restrictions})
    entries = [one for one in entries if one.credit in restrictions]
    balances, added = compute_balances(entries), []
    for one in balances:
        text, needs_claim, until, forfeits = restrictions[one.credit]
        total, ids = parse_amount(text), (one.account, one.subscription, one.credit)
        entry = LedgerEntry(
            0, "credit", *ids, Amount(total - one.granted), one.currency, one.booked_at, one.cause, one.period
        )
        revision = max(one.revisions) + 1
        added.append(
            replace(
                entry,
                revision=revision,
                total=total,
                needs_claim=needs_claim,
                claim_until=until,
                forfeits=forfeits,
            )
        )
    return zip(balances, compute_balances([*entries, *added]), strict=True)


def _made_payable(before: CreditBalance, after: CreditBalance) -> int:
    """Returns by how much (in hundredths) a credit's payable amount rises because of new restrictions. The
    amount rises if the credit no longer needs a claim or its write-off is reversed. It falls if the credit
    now needs a claim. Any other change returns 0."""
    reversed_write_off = (
        0 if after.forfeits or before.is_unpromised_write_off or after.is_unclaimed else after.written_off
    )
    if before.is_unclaimed == after.is_unclaimed and not reversed_write_off:
        return 0
    return max(after.open + reversed_write_off, 0) - max(before.open, 0)


def find_held(
    connection: Connection, revisions: Iterable[Revision], day: date, limits: CreditLimits
) -> list[str]:
    """Returns the ids of the credits that the daily limits would hold if `revisions` were booked in order, on
    top of the credits that the ledger has booked on `day`."""
    entry, check = ledger_entries.c, limit_checks.c
    ever_held = select(check.entry).where(check.hold_reason.is_not(None)).correlate(None)
    sums = select(entry.credit, func.sum(entry.amount)).join(limit_checks, CHECK_OF_ENTRY)
    sums = sums.where(entry.sequence.in_(ever_held))  # or SQLite would read the whole ledger
    on_hold = {row[0]: int(row[1]) for row in connection.execute(sums.where(IS_HELD).group_by(entry.credit))}
    to_account: dict[tuple[str, str], Amount] = {}
    to_all: dict[str, Amount] = {}
    for row in connection.execute(select(limit_checks).where(check.day == day).order_by(check.entry)):
        to_account[row.account, row.currency], to_all[row.currency] = (
            row.granted_to_account,
            row.granted_to_all,
        )
    held = set()
    for account, credit, currency, text in revisions:
        amount = parse_amount(text)
        granted = GrantedToday(
            to_account.get((account, currency), Amount(0)), to_all.get(currency, Amount(0))
        )
        result = check_limits(amount, Amount(on_hold.get(credit, 0)), granted, limits.for_currency(currency))
        to_account[account, currency], to_all[currency] = result.granted.account, result.granted.all_accounts
        if result.hold_reason is not None:
            on_hold[credit] = on_hold.get(credit, 0) + amount
            held.add(credit)
    return sorted(credit for credit in held if on_hold[credit] > 0)
