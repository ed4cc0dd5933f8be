"""Emails each account its statement, once a month.

All accounts are queued once, when the month ends. So restating a month, or reading it from Kafka again, sends
no second statement by itself. A statement waits in the queue until its month is closed and its credits are
booked. If those credits await a usage fee, it waits for up to ten more days.
"""

from __future__ import annotations

import asyncio
from base64 import b64encode
from datetime import date
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, Row, delete, insert, literal, select, union, update

from garant.choices import LANGUAGES, Language
from garant.client.support.contacts import LIST_CONTACTS
from garant.client.support.notifications import QUEUE_STATEMENT_CORRECTION, QUEUE_STATEMENT_EMAIL
from garant.errors import Unavailable
from garant.time import DAY, HOUR, MINUTE, Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.customers.email_switches import find_switched_on, lock_switches
from services.billing.customers.parties import InvoicingRules
from services.billing.statements.emails.changes import summarize
from services.billing.statements.emails.store import remember_statement
from services.billing.statements.emails.submission import ATTEMPT_MS, read_entered_at, submit_email
from services.billing.statements.months import AccountMonths, read_account_months
from services.billing.statements.pdf import render_statement
from services.billing.statements.sources import Sources
from services.billing.statements.statement import Statement, gather_statement
from services.billing.subscriptions.usage.missing import MAX_USAGE_WAIT_MS, find_awaited_usage
from services.billing.tables import (
    email_switches,
    import_holds,
    invoice_starts,
    statement_queue,
    subscriptions,
)
from shared.calendar import day_start, local_date, month_of, next_month
from shared.database import Clock, read_transaction, write_transaction
from shared.database.queues import select_due
from shared.requests.support.customer_emails import StatementCorrection, StatementEmail
from shared.web.peer_client import PeerClient, Refusal

log = structlog.get_logger()

_AFTER_END_MS = HOUR
"""How long a statement waits after the month's end for the last tickets to arrive. This matters if no uptime
is promised, because the statement then does not wait for the month to be closed."""
_GIVE_UP_MS = 45 * DAY
_LONGEST_PAUSE_MS = 6 * HOUR
_c = statement_queue.c


def find_ended_month(switch: Row[Any] | None, zone: str, now: int) -> tuple[date, int] | None:
    """Returns (month, its end in ms) if statement emails are on and an ended month has yet to be queued."""
    if switch is None or not switch.is_on:
        return None
    month = month_of(local_date(switch.done_until, zone))
    ends_at = day_start(next_month(month), zone)
    return (month, ends_at) if ends_at <= now else None


def queue_ended_months(engine: Engine, zone: str, now: int) -> None:
    with write_transaction(engine) as connection:
        lock_switches(connection)
        while ended := find_ended_month(find_switched_on(connection, "statements"), zone, now):
            month, ends_at = ended
            due_at = literal(ends_at + _AFTER_END_MS, _c.due_at.type)
            rows = select(subscriptions.c.account, literal(month), due_at, due_at.label("next"))
            # After a change of the time zone, a month may end twice.
            new = subscriptions.c.account.not_in(select(_c.account).where(_c.month == month))
            rows = rows.where(new).group_by(subscriptions.c.account)
            connection.execute(insert(statement_queue).from_select(list(_c), rows))
            connection.execute(update(email_switches).filter_by(kind="statements").values(done_until=ends_at))


async def send_next_statement(
    engine: Engine, account: str, rules: InvoicingRules, sources: Sources, clock: Clock
) -> None:
    """Hands the account's next due statement to the support service, or postpones it. Raises PeerAway and
    Unavailable."""
    if (month := await asyncio.to_thread(_take_next, engine, account, rules.quiet_minutes, clock())) is None:
        return
    if languages := await _fetch_languages(sources.support, account):
        statement = await gather_final_statement(engine, rules, sources, account, month, clock)
        for language in languages:
            email = await _write_email(statement, language)
            if await submit_email(sources.support, QUEUE_STATEMENT_EMAIL.path, account, email):
                summary = summarize(statement)
                await asyncio.to_thread(remember_statement, engine, account, month, summary, clock())
    await asyncio.to_thread(_remove, engine, account, month)


async def gather_final_statement(
    engine: Engine, rules: InvoicingRules, sources: Sources, account: str, month: date, clock: Clock
) -> Statement:
    """Like `gather_statement`, but it also raises Unavailable while the statement is not fit to be sent."""
    statement = await gather_statement(engine, rules, sources, account, month, clock)
    if statement.provisional or statement.subjects is None:
        raise Unavailable(f"the statement of {account} for {statement.month} is not complete yet")
    return statement


async def send_correction(support: PeerClient, statement: Statement, sent: Row[Any]) -> str | None:
    """Hands `statement` to the support service, to correct the statement recorded in the row `sent`. Returns
    None on success, or else the problem: "refused" or "no-recipient"."""
    languages = await _fetch_languages(support, statement.account)
    earlier = local_date(sent.sent_at, statement.zone)
    for language in languages:
        fields = (await _write_email(statement, language)).model_dump()
        email = StatementCorrection(**fields, earlier_sent_on=earlier, requested_at=sent.requested_at)
        if not await submit_email(support, QUEUE_STATEMENT_CORRECTION.path, statement.account, email):
            return "refused"
    return None if languages else "no-recipient"


async def _write_email(statement: Statement, language: Language) -> StatementEmail:
    pdf = b64encode(await asyncio.to_thread(render_statement, statement, language))
    return StatementEmail(account=statement.account, month=statement.first_day, language=language, pdf=pdf)


def _take_next(engine: Engine, account: str, quiet_minutes: int, now: Instant) -> date | None:
    """Takes the account's next due statement from the queue, and returns its month if it is ready to send."""
    with read_transaction(engine) as connection:
        row = connection.execute(select_due(statement_queue, now).filter_by(account=account).limit(1)).first()
        if row is None:
            return None
        known = read_account_months(connection, row.account)
        is_wanted = _was_customer(connection, known, row.month)
        ids = [one.id for one in known.subscriptions]
        quiet = find_quiet_periods(connection, ids, quiet_minutes, now)
        awaited = find_awaited_usage(connection, ids, now)
        if awaited and _asks_for_claim(connection, ids, local_date(now, known.versions.zone)):
            awaited = {}
    due_at = max(row.due_at, known.closes_at(row.month))
    if not is_wanted or now > due_at + _GIVE_UP_MS:
        if is_wanted:
            log.error("billing.statement-email.given-up", account=row.account, month=f"{row.month:%Y-%m}")
        _remove(engine, row.account, row.month)
        return None
    is_final = known.is_final(row.month, local_date(now, known.versions.zone))
    is_ready = is_final and not quiet
    pause = min(max((now - due_at) // 4, ATTEMPT_MS if is_ready else MINUTE), _LONGEST_PAUSE_MS)
    next_attempt_at = now + pause if is_ready else max(now, due_at) + pause
    waits_until = known.closes_at(row.month) + MAX_USAGE_WAIT_MS
    retries = [at for (_, period), at in awaited.items() if row.month in period.months]
    if is_final and retries and now < waits_until:
        # `due_at` moves along, so that this wait neither counts as overdue nor lengthens later pauses.
        is_ready, due_at, next_attempt_at = False, now, min(*retries, waits_until)
    with write_transaction(engine) as connection:
        # matches no row if another instance has taken the statement
        unchanged = update(statement_queue).filter_by(**row._asdict())
        is_ours = connection.execute(
            unchanged.values(due_at=due_at, next_attempt_at=next_attempt_at)
        ).rowcount
    return row.month if is_ready and is_ours else None


def _asks_for_claim(connection: Connection, ids: list[str], today: date) -> bool:
    """Whether the statement is the only message that will ask the customer to claim a credit. This is so if
    credit emails are off and one of the subscriptions `ids` has a claimable credit."""
    if find_switched_on(connection, "credits") is not None:
        return False
    return any(
        one.status_on(today) == "claimable" for one in compute_balances(read_entries(connection, *ids))
    )


def _was_customer(connection: Connection, known: AccountMonths, month: date) -> bool:
    """Whether the account gets a statement for `month`: a subscription ran then, and was entered in time. In
    time means within the month or before. If migrated, it means by its first day of service in `month`."""
    in_service, zone = known.in_service(month), known.versions.zone
    ids = [one.id for one in in_service]
    entered_at = read_entered_at(connection, ids)
    marks = (
        select(one.c.subscription).where(one.c.subscription.in_(ids))
        for one in (import_holds, invoice_starts)
    )
    moved_in = set(connection.scalars(union(*marks)))
    return any(
        entered_on <= max(month, one.started.starts_on)
        if one.id in moved_in
        else entered_on < next_month(month)
        for one in in_service
        for entered_on in [local_date(entered_at[one.id], zone)]
    )


async def _fetch_languages(support: PeerClient, account: str) -> list[Language]:
    """Returns the languages of the account's contacts who receive the statement."""
    contacts = await support.call(LIST_CONTACTS, account=account)
    if isinstance(contacts, Refusal):  # no contact can have such an account
        return []
    read = {one.language for one in contacts if one.notifications and one.addresses}
    return [one for one in LANGUAGES if one in read]


def _remove(engine: Engine, account: str, month: date) -> None:
    with write_transaction(engine) as connection:
        connection.execute(delete(statement_queue).filter_by(account=account, month=month))
