"""Compares sent statements with the present figures, and sends the corrections that staff have asked for."""

from __future__ import annotations

import asyncio
from datetime import date
from hashlib import sha256
from typing import Any

from pydantic_core import to_json
from sqlalchemy import Engine, Row, delete, func, select, update

from garant.client.support.outbox import LIST_SENT_EMAILS
from garant.errors import NotFound, Unavailable
from garant.time import DAY, HOUR, Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.customers.parties import InvoicingRules
from services.billing.statements.credits import is_under_review
from services.billing.statements.emails.changes import find_changes, summarize
from services.billing.statements.emails.statements import gather_final_statement, send_correction
from services.billing.statements.emails.submission import ATTEMPT_MS
from services.billing.statements.months import read_account_months
from services.billing.statements.sources import Sources, StatusAway
from services.billing.statements.statement import Statement
from services.billing.subscriptions.closed_months import list_months
from services.billing.subscriptions.store import list_subscription_ids
from services.billing.tables import sent_statements, statement_checks
from shared.calendar import next_month
from shared.database import Clock, insert_missing, read_transaction, write_transaction
from shared.database.queues import select_due
from shared.terms.credit_periods import credit_day
from shared.web.peer_client import PeerClient, Refusal


async def check_account(
    engine: Engine, account: str, rules: InvoicingRules, sources: Sources, clock: Clock
) -> None:
    """Checks whether a queued account's sent statements are outdated. If its data changed recently (the quiet
    period), the check is postponed. Raises PeerAway or Unavailable if a service cannot supply its data."""
    now = clock()
    if (check := await asyncio.to_thread(_take, engine, account, rules.quiet_minutes, now)) is None:
        return
    if check.asks_support:
        await _adopt_from_outbox(engine, sources.support, check.account)
    failure = None
    for sent, basis in await asyncio.to_thread(_read_bases, engine, check.account, rules.zone):
        if basis != sent.basis or sent.requested_at or (sent.recheck_at and sent.recheck_at <= now):
            try:
                values = await _check_statement(engine, rules, sources, sent, clock)
                await asyncio.to_thread(_store, engine, sent, values | {"basis": basis})
            except StatusAway:
                raise
            except Unavailable as error:  # one month must not hold up the account's other months
                failure = error
    if failure:
        raise failure
    await asyncio.to_thread(_finish, engine, check.account, now + ATTEMPT_MS)


def _take(engine: Engine, account: str, quiet_minutes: int, now: Instant) -> Row[Any] | None:
    with write_transaction(engine) as connection:
        check = connection.execute(select_due(statement_checks, now).filter_by(account=account)).first()
        if check is None:
            return None
        ids = list_subscription_ids(connection, account=check.account)
        quiet = find_quiet_periods(connection, ids, quiet_minutes, now).values()
        until = max((period.ends_at for period in quiet), default=now + ATTEMPT_MS)
        # Matches no row if another instance has taken this check.
        unchanged = update(statement_checks).filter_by(**check._asdict())
        is_ours = connection.execute(unchanged.values(next_attempt_at=until)).rowcount > 0
        return check if is_ours and not quiet else None


async def _adopt_from_outbox(engine: Engine, support: PeerClient, account: str) -> None:
    """Records the statements that support has sent but billing does not know, because they were sent before
    an upgrade or lost in a restore. Their content is unknown, so the first check treats them as up to
    date."""
    emails = await support.call(LIST_SENT_EMAILS, account=account, limit=1_000)
    sent_at = {
        date.fromisoformat(f"{email.id.split('/')[1]}-01"): email.created_at
        for email in ([] if isinstance(emails, Refusal) else reversed(emails))
        if email.purpose == "statement"
    }

    def store() -> None:
        with write_transaction(engine) as connection:
            rows = [{"account": account, "month": month, "sent_at": at} for month, at in sent_at.items()]
            insert_missing(connection, sent_statements, rows)

    await asyncio.to_thread(store)


def _read_bases(engine: Engine, account: str, zone: str) -> list[tuple[Row[Any], str]]:
    """Returns each sent statement with a hash of billing's data up to the statement's month. If the hash
    changes, the statement may be outdated and is checked. New invoices and later months do not change it.
    They therefore cause no request to the status service."""
    with read_transaction(engine) as connection:
        statements = connection.execute(select(sent_statements).filter_by(account=account)).all()
        known = read_account_months(connection, account)
        facts = [(closed.month, repr(closed)) for closed in list_months(connection, account, date.min)]
        entries = read_entries(connection, *(subscription.id for subscription in known.subscriptions))
    for balance in compute_balances(entries):
        day = credit_day(balance.period, zone) or date.min
        facts.append((day, f"{balance.credit} {balance.payable} {is_under_review(balance)}"))

    def hash_until(month: date) -> str:
        earlier = sorted(fact for day, fact in facts if day < next_month(month))
        return sha256(to_json([earlier, len(known.in_service(month))])).hexdigest()

    return [(sent, hash_until(sent.month)) for sent in statements]


async def _check_statement(
    engine: Engine, rules: InvoicingRules, sources: Sources, sent: Row[Any], clock: Clock
) -> dict[str, object]:
    """Compares a sent statement with the present figures, and sends a correction if staff have asked for one.
    Returns the new values for its row in `sent_statements`."""
    try:
        statement = await gather_final_statement(engine, rules, sources, sent.account, sent.month, clock)
    except NotFound:  # a cancellation was dated back to before the month
        statement = None
    summary, now = summarize(statement) if statement else "[]", clock()
    found = find_changes(sent.summary or summary, summary)
    changes = to_json(found).decode() if found else None
    values: dict[str, object] = {
        "summary": sent.summary or summary,
        "recheck_at": statement and _recheck_at(statement, sent.sent_at, now),
    }
    if changes == sent.changes and not sent.requested_at:
        return values
    problem = None
    if changes == sent.changes:  # otherwise staff decide again, because they have not seen these changes
        problem = await send_correction(sources.support, statement, sent) if statement else "no-statement"
        if problem is None:
            values, changes = values | {"summary": summary, "sent_at": now}, None
    outdated_at = now if changes else None
    return values | {"changes": changes, "outdated_at": outdated_at, "requested_at": None, "problem": problem}


def _recheck_at(statement: Statement, sent_at: int, now: int) -> int | None:
    """Returns when to compare the statement again (ms), or None if no further comparison is needed.

    Unless a credit changes, billing is not told when a review ends or a ticket's result changes. So a
    statement with a result under review is checked hourly, or daily if a credit is under review. A statement
    with tickets is checked at growing intervals: 1, 2, 4, 8 and so on days after it was sent.
    """
    if any(result.under_review_after for result in find_changes("[]", summarize(statement))):
        return now + (DAY if any(credit.is_under_review for credit in statement.credits) else HOUR)
    return now + max(now - sent_at, DAY) if statement.responses else None


def _store(engine: Engine, sent: Row[Any], values: dict[str, object]) -> None:
    same = {"account": sent.account, "month": sent.month, "sent_at": sent.sent_at}
    with write_transaction(engine) as connection:
        connection.execute(update(sent_statements).filter_by(**same).values(values))


def _finish(engine: Engine, account: str, taken_until: int) -> None:
    """Ends an account's check, and schedules the next one if a statement needs it. An account that was queued
    again during the check stays due."""
    with write_transaction(engine) as connection:
        at = connection.scalar(select(func.min(sent_statements.c.recheck_at)).filter_by(account=account))
        later = update(statement_checks).values(due_at=at, next_attempt_at=at, asks_support=None)
        done = later if at else delete(statement_checks)
        connection.execute(done.filter_by(account=account, next_attempt_at=taken_until))
