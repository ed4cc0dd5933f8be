"""The task that hands credit and statement emails to support, one by one, with pauses for other work."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

import structlog
from sqlalchemy import Engine, Table, func, select

from garant.errors import Unavailable
from garant.time import SECOND
from services.billing import metrics
from services.billing.customers.email_switches import read_switches
from services.billing.customers.parties import InvoicingRules
from services.billing.restore.startup_gate import StartupGate
from services.billing.runtime.clock_jumps import check_clock
from services.billing.settings import BillingSettings
from services.billing.statements.emails.corrections import check_account
from services.billing.statements.emails.credits import send_next_credits
from services.billing.statements.emails.statements import (
    find_ended_month,
    queue_ended_months,
    send_next_statement,
)
from services.billing.statements.emails.store import queue_changed_accounts
from services.billing.statements.emails.submission import OutboxBusy
from services.billing.statements.sources import Sources, StatusAway
from services.billing.statements.vendor_country import read_country_and_tax
from services.billing.tables import credit_queue, statement_checks, statement_queue
from shared.database import Clock, read_transaction
from shared.database.queues import is_not_set_aside, run_queue, select_due, setting_aside
from shared.requests.support.customer_emails import Tax
from shared.web.peer_client import PeerAway

log = structlog.get_logger()

_QUEUE = "billing.customer-emails"
_ROUND_S = 60.0
_LONGEST_REST_S = 2.0
_QUEUES = statement_queue, credit_queue, statement_checks
_OLDEST = select(*(select(func.min(queue.c.due_at)).scalar_subquery() for queue in _QUEUES))


async def send_customer_emails(
    engine: Engine,
    current: Callable[[], BillingSettings],
    sources: Sources,
    gate: StartupGate,
    clock: Clock,
    beat: Callable[[], None],
) -> None:
    """Sends credit and statement emails until the task is cancelled or the database fails. Several instances
    may run at once."""

    async def rest() -> None:
        await asyncio.sleep(min(current().issue_every_s, _ROUND_S))

    async def work() -> bool:
        is_trusted = await asyncio.to_thread(check_clock, engine, clock, current().clock_jump_hours)
        return is_trusted and await send_due_emails(engine, current().rules, sources, clock, beat)

    await gate.wait(beat)
    if current().quiet_minutes:  # the consumer first books the changes that came while billing was stopped
        await rest()
    await run_queue(_QUEUE, work, beat, rest)


async def send_due_emails(
    engine: Engine, rules: InvoicingRules, sources: Sources, clock: Clock, beat: Callable[[], None]
) -> bool:
    """Sends due emails for up to a minute, and returns whether more may be due. Raises database errors."""
    if not await asyncio.to_thread(_look_for_work, engine, rules.zone, clock()):
        return False
    tax = await asyncio.to_thread(_read_tax, engine, rules)
    ends_at = time.monotonic() + _ROUND_S
    while (began_at := time.monotonic()) < ends_at:
        beat()
        try:
            if not await _send_next(engine, rules, sources, clock, tax):
                return False
        except (PeerAway, StatusAway) as error:
            say = log.info if isinstance(error, OutboxBusy) else log.warning
            say("billing.customer-emails.waiting", reason=str(error))
            return False
        except Unavailable as error:
            log.warning("billing.customer-emails.put-off", reason=str(error))
        await asyncio.sleep(min(time.monotonic() - began_at, _LONGEST_REST_S))
    return True


async def _send_next(engine: Engine, rules: InvoicingRules, sources: Sources, clock: Clock, tax: Tax) -> bool:
    """Takes the next step for the first account that is due. Returns False if there is none."""
    for queue in (credit_queue, statement_queue, statement_checks):
        if (account := await asyncio.to_thread(_find_due_account, engine, queue, clock())) is None:
            continue
        with setting_aside(f"billing.{queue.name}", account):
            if queue is credit_queue:
                await send_next_credits(
                    engine, account, rules.zone, sources.support, clock, rules.quiet_minutes, tax
                )
            elif queue is statement_queue:
                await send_next_statement(engine, account, rules, sources, clock)
            else:
                await check_account(engine, account, rules, sources, clock)
        return True
    return False


def _find_due_account(engine: Engine, queue: Table, now: int) -> str | None:
    due = select_due(queue, now).where(is_not_set_aside(f"billing.{queue.name}", queue.c.account))
    with read_transaction(engine) as connection:
        account: str | None = connection.scalar(due.with_only_columns(queue.c.account).limit(1))
    return account


def _read_tax(engine: Engine, rules: InvoicingRules) -> Tax:
    with read_transaction(engine) as connection:
        return read_country_and_tax(connection, rules)[1]


def _look_for_work(engine: Engine, zone: str, now: int) -> bool:
    """Queues the statements of a month that has ended, and returns whether any email may be due."""
    queue_changed_accounts(engine, now)
    with read_transaction(engine) as connection:
        has_ended = find_ended_month(read_switches(connection).get("statements"), zone, now) is not None
        oldest = min((one for one in connection.execute(_OLDEST).one() if one is not None), default=now + 1)
    metrics.CUSTOMER_EMAILS_OLDEST.set(max(now - oldest, 0) // SECOND)
    if has_ended:
        queue_ended_months(engine, zone, now)
    return has_ended or oldest <= now
