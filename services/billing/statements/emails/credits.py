"""Emails an account when credits are approved, revised or declined, or wait to be claimed.

The queue holds only the credits' ids, so an email shows their state at the time it is written. The support
service leaves out anything that it has already sent to the customer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from datetime import date
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, delete, select, update

from garant.choices import LANGUAGES
from garant.client.support.notifications import QUEUE_CREDIT_EMAIL
from garant.time import Instant, parse_instant
from services.billing.credits.balances import CreditBalance, compute_balances
from services.billing.credits.email_queue import GATHER_MS
from services.billing.credits.ledger import read_entries
from services.billing.credits.offsets import sum_offsets
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.credits.search import credit_subscription, find_unlisted_credits, read_last_revisions
from services.billing.credits.write_offs.owed import read_owed
from services.billing.customers.email_switches import find_switched_on
from services.billing.statements.credits import is_under_review
from services.billing.statements.emails.submission import ATTEMPT_MS, read_entered_at, submit_email
from services.billing.statements.wording import name_credit, statement_locale
from services.billing.subscriptions.products import read_products
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import list_subscription_ids, read_subscriptions
from services.billing.subscriptions.usage.missing import MAX_USAGE_WAIT_MS, find_awaited_usage, usage_period
from services.billing.tables import credit_queue, sent_statements
from shared.calendar import day_start, local_date, next_month
from shared.database import Clock, read_transaction, write_transaction
from shared.database.queues import select_due
from shared.requests.support.customer_emails import (
    MOST_CREDITS,
    AnnouncedCredit,
    CreditEmail,
    CreditOutcome,
    Tax,
)
from shared.terms.credit_periods import credit_day, period_dates
from shared.web.peer_client import PeerClient

_c = credit_queue.c


async def send_next_credits(
    engine: Engine,
    account: str,
    zone: str,
    support: PeerClient,
    clock: Clock,
    quiet_minutes: int,
    tax: Tax,
) -> None:
    """Hands the account's next credit email to the support service, unless its credits must wait for a usage
    fee or a quiet period. Raises PeerAway."""
    rows = await asyncio.to_thread(_take_next, engine, account, clock())
    if not rows:
        return
    rows = await asyncio.to_thread(_put_off_for_usage, engine, rows, zone, clock())
    if not rows or await asyncio.to_thread(_put_off_while_quiet, engine, rows, quiet_minutes, clock()):
        return
    email = await asyncio.to_thread(_write_email, engine, rows, zone, clock(), tax)
    if email.credits:
        await submit_email(support, QUEUE_CREDIT_EMAIL.path, email.account, email)
    await asyncio.to_thread(_remove, engine, rows)


def _take_next(engine: Engine, account: str, now: int) -> Sequence[Row[Any]]:
    """Takes the account's queue rows, if one of them is due. If two instances take the same rows, the support
    service still writes only one email."""
    with read_transaction(engine) as connection:
        due = select_due(credit_queue, now).filter_by(account=account).with_only_columns(_c.account).limit(1)
        its = select(credit_queue).where(_c.account == due.correlate(None).scalar_subquery())
        # Credits that wait for usage get a later `due_at`, so they cannot fill every page.
        rows = connection.execute(its.order_by(_c.due_at, _c.sequence).limit(MOST_CREDITS)).all()
    if rows:
        _put_off(engine, rows[0].account, now + ATTEMPT_MS)
    return sorted(rows, key=lambda row: row.sequence)


def _put_off_for_usage(engine: Engine, rows: Sequence[Row[Any]], zone: str, now: int) -> list[Row[Any]]:
    """Postpones the emails about credits that a usage fee may still raise, and returns the other rows. An
    email waits at most ten days from the credit's grant. It does not wait at all if the credit's period
    outlasts those days, as the fee would come too late. Unclaimed, held and declined credits never wait."""
    credits, retries = {one.credit for one in rows}, dict[str, int]()
    ids = {credit_subscription(one) for one in credits}
    with read_transaction(engine) as connection:
        awaited = find_awaited_usage(connection, ids, now)
        balances = compute_balances(read_entries(connection, *ids)) if awaited else []
    for one in balances:
        may_wait = one.credit in credits and not (one.is_unclaimed or one.held or one.declined_revision)
        key = usage_period(one.subscription, one.cause, one.period, zone)
        if may_wait and key and key in awaited:
            waits_until = one.booked_at + MAX_USAGE_WAIT_MS
            if max(now, day_start(key[1].end, zone)) < waits_until:
                retries[one.credit] = min(awaited[key], waits_until)
    if retries:
        with write_transaction(engine) as connection:
            for credit, at in retries.items():  # moving `due_at` keeps this wait from counting as overdue
                its = update(credit_queue).filter_by(account=rows[0].account, credit=credit)
                seen = its.where(_c.sequence <= rows[-1].sequence)
                connection.execute(seen.values(due_at=now, next_attempt_at=at))
    return [one for one in rows if one.credit not in retries]


def _put_off_while_quiet(engine: Engine, rows: Sequence[Row[Any]], minutes: int, now: Instant) -> bool:
    """Postpones the account's email and returns True if one of its subscriptions is in a quiet period. That
    is the wait after a change, during which credits may still be wrong."""
    with read_transaction(engine) as connection:
        quiet = find_quiet_periods(
            connection, {credit_subscription(one.credit) for one in rows}, minutes, now
        )
    if quiet:
        _put_off(engine, rows[0].account, max(one.ends_at for one in quiet.values()))
    return bool(quiet)


def _put_off(engine: Engine, account: str, until: int) -> None:
    with write_transaction(engine) as connection:
        connection.execute(update(credit_queue).filter_by(account=account).values(next_attempt_at=until))


def _remove(engine: Engine, rows: Sequence[Row[Any]]) -> None:
    with write_transaction(engine) as connection:
        connection.execute(delete(credit_queue).where(_c.sequence.in_([one.sequence for one in rows])))


def _write_email(engine: Engine, rows: Sequence[Row[Any]], zone: str, now: int, tax: Tax) -> CreditEmail:
    before = {one.credit: one.approved_before for one in reversed(rows)}
    today = local_date(now, zone)
    with read_transaction(engine) as connection:
        subscriptions = read_subscriptions(connection, list({credit_subscription(one) for one in before}))
        records = read_last_revisions(connection, before)
        recent = {one.credit: one for one in _without_history(connection, list(subscriptions), zone)}
        entries = [one for one in read_entries(connection, *subscriptions) if one.credit in before]
        decided = {
            one.credit: one.booked_at for one in entries if one.decline_reason is not None and one.author
        }
        offsets, unlisted = sum_offsets(entries), find_unlisted_credits(connection, subscriptions)
        queued, credits = {(one.credit, one.due_at - GATHER_MS) for one in rows}, []
        for one in (recent.get(each.credit, each) for each in compute_balances(entries)):
            subscription, decided_at = subscriptions[one.subscription], decided.get(one.credit)
            is_news = one.credit in recent and _is_worth_telling(one, today)
            is_decided = (one.credit, decided_at) in queued and one.status_on(today) != "expired"
            if is_decided and one.declined:
                knows = one.claimed or one.used + one.settled > 0 or _is_on_statement(connection, one, zone)
                is_news = knows and one.review != "unpromised" and (one.claimed or one.review != "imported")
            if (is_news or is_decided) and one.account == subscription.started.account:
                credit = _announce(one, subscription, before[one.credit], records[one.credit], zone)
                credit.only_if_told = not is_news or one.credit in unlisted
                credit.decided_at = decided_at if is_decided else None
                credit.offset = max(min(offsets[one.credit], one.payable), 0)
                credit.documents = list(one.documents)
                credits.append(credit)
        own = list_subscription_ids(connection, account=rows[0].account) if credits else []
        products = read_products(connection, own)
    return CreditEmail(account=rows[0].account, credits=credits, tax=tax, products=products)


def _is_on_statement(connection: Connection, balance: CreditBalance, zone: str) -> bool:
    c, month = sent_statements.c, (credit_day(balance.period, zone) or date.min).replace(day=1)
    sent = c.account == balance.account, c.month >= month, c.sent_at >= balance.booked_at
    return connection.scalar(select(c.month).where(*sent)) is not None


def _without_history(connection: Connection, subscriptions: Sequence[str], zone: str) -> list[CreditBalance]:
    """Returns the credits that are recent enough to email. A credit is too old if it is for a time before the
    subscription was added to Garant, or for a month that ended before credit emails were switched on. An old
    credit with a renewed claim deadline is still returned: it expires unless the customer hears of it."""
    switch = find_switched_on(connection, "credits")
    if switch is None:
        return []
    entered_at, recent = read_entered_at(connection, subscriptions), []
    entries = read_entries(connection, *subscriptions)
    renewed = {one.credit for one in entries if one.is_renewed}
    for balance in compute_balances(entries):
        if (first_day := credit_day(balance.period, zone)) is None:
            continue
        dates = period_dates(balance.period)
        ends_at = day_start(dates[1] if dates else next_month(first_day), zone)
        arose_at = ends_at - 1 if dates else parse_instant(balance.period)
        is_recent = ends_at > switch.done_until and arose_at >= entered_at[balance.subscription]
        if is_recent or balance.credit in renewed:
            recent.append(replace(balance, owed=read_owed(connection, balance)))
    return recent


def _is_worth_telling(balance: CreditBalance, today: date) -> bool:
    """Whether to email the credit. A claim that awaits approval is emailed. Otherwise, a credit is skipped if
    it is incomplete, held, expired or fully written off. A credit that must still be claimed is emailed even
    before staff release it, because its claim deadline is already running, unless it rests on imported
    history and so may have been paid."""
    if balance.review == "imported" and not balance.awaits_approval:
        return False
    is_lost = balance.status_on(today) == "expired" or 0 < balance.granted == balance.written_off
    return balance.awaits_approval or not (balance.incomplete or balance.held or is_lost)


def _announce(
    balance: CreditBalance, subscription: Subscription, before: int, record: dict[str, Any], zone: str
) -> AnnouncedCredit:
    # The cap explains an amount that is lower than the customer expects.
    cap = None if is_under_review(balance) else record["calculation"].get("cap")
    told = record["calculation"] if balance.cause == "goodwill" else {"cap": cap} if cap else {}
    names = {
        one: name_credit(balance.credit, told, balance.currency, statement_locale(one), zone)
        for one in LANGUAGES
    }
    outcome: CreditOutcome = "open" if balance.open > 0 else "to-take-back" if balance.open < 0 else "settled"
    if outcome == "open" and subscription.ends_on is not None:
        outcome = "forfeits" if balance.open_at_end < balance.open else "ending"
    return AnnouncedCredit(
        credit=balance.credit,
        subscription=balance.subscription,
        revision=max(balance.revisions),
        names={language: f"{name} ({how})" if how else name for language, (name, how) in names.items()},
        currency=balance.currency,
        total=None if is_under_review(balance) else balance.payable,
        approved_before=before,
        must_be_claimed=balance.is_unclaimed,
        claim_until=balance.claim_until,
        outcome=outcome,
        declined=balance.declined,
        decline_reason=balance.decline_reason,
    )
