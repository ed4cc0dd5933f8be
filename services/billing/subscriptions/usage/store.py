"""Stores each subscription's monthly usage fee, and publishes the fees entered through billing's API."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from datetime import date
from typing import Any

from sqlalchemy import Connection, Engine, Row, select, update

from garant.client.billing.usage import USAGE_PROBLEMS
from garant.errors import InvalidRequest
from garant.events import UsageCharged
from garant.money import Amount, format_amount, parse_amount
from garant.time import MINUTE, plausible_instant
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import (
    EVENT_OUTBOX,
    credit_queue,
    statement_queue,
    subscriptions,
    usage_fees,
    values_of,
)
from shared.database import Clock, lock_names, upsert_all, write_transaction
from shared.requests.billing.subscriptions import EnterUsage

_fee = usage_fees.c


def read_usage(connection: Connection, subscription: str) -> dict[date, Amount]:
    """A subscription's usage fees, by the first date of their month."""
    return dict(
        connection.execute(select(_fee.month, _fee.amount).filter_by(subscription=subscription)).all()
    )


def _lock_fees(
    connection: Connection, keys: Collection[tuple[str, date]]
) -> dict[tuple[str, date], Row[Any]]:
    """Locks the subscriptions in `keys`, and returns their stored fees for those months."""
    ids, months = {id for id, _ in keys}, {month for _, month in keys}
    lock_names(connection, ids)
    rows = connection.execute(select(usage_fees).where(_fee.subscription.in_(ids), _fee.month.in_(months)))
    return {(row.subscription, row.month): row for row in rows}


def store_usage(connection: Connection, events: Sequence[UsageCharged], now: int) -> bool:
    """Stores each month's usage fee from `events`. As in the SLA service, the latest `at` wins, and the later
    event breaks a tie. Returns False if it skipped an event whose account has no such subscription."""
    ids, c = {event.subscription for event in events}, subscriptions.c
    owners = dict(connection.execute(select(c.subscription, c.account).where(c.subscription.in_(ids))).all())
    valid = [event for event in events if owners.get(event.subscription) == event.account]
    latest = {(one.subscription, one.first_day): one for one in sorted(valid, key=lambda one: one.at)}
    stored = _lock_fees(connection, latest)
    rows = [
        values_of(new, usage_fees) | {"month": new.first_day, "recorded_at": now}
        for key, new in latest.items()
        if (old := stored.get(key)) is None
        or new.at > old.at
        or (new.at == old.at and new.amount != old.amount)
    ]
    upsert_all(connection, usage_fees, rows)
    if rows:
        _wake_emails(connection, {owners[row["subscription"]] for row in rows}, now)
    return len(valid) == len(events)


def _wake_emails(connection: Connection, accounts: Collection[str], now: int) -> None:
    """Reschedules these accounts' emails for now, as they may be waiting for a usage fee. An email that is
    due within five minutes is left alone, because another instance may be sending it."""
    for queue in (statement_queue, credit_queue):
        is_asleep = queue.c.account.in_(accounts), queue.c.next_attempt_at > now + 5 * MINUTE
        connection.execute(update(queue).where(*is_asleep).values(next_attempt_at=now))


def enter_usage(
    engine: Engine, request: EnterUsage, today: date, clock: Clock, partitions: int = 1
) -> list[dict[str, Any]]:
    """Stores and publishes the request's new or changed usage fees. Returns an `EnteredFee` for each row. An
    invalid row raises InvalidRequest, and nothing is stored. A dry run only reports each row's outcome."""
    keys = [(row.subscription, date.fromisoformat(f"{row.month}-01")) for row in request.rows]
    results, events, counts = list[dict[str, Any]](), list[UsageCharged](), Counter(keys)
    with write_transaction(engine) as connection:
        stored, known = _lock_fees(connection, keys), read_subscriptions(connection, [id for id, _ in keys])
        for row, (id, month) in zip(request.rows, keys, strict=True):
            old, amount = stored.get((id, month)), parse_amount(row.amount)
            # The entry must apply even if another producer's clock is ahead of ours.
            at = plausible_instant(max(clock(), old.at + 1 if old else 0))
            problems = {
                "unknown": id not in known,
                "twice": counts[id, month] > 1,
                "future": month > today,
                "outside": id in known and not known[id].runs_in(month),
                "final": old and at <= old.at,
            }
            problem = next(filter(problems.get, problems), None)
            if problem and not request.dry_run:
                raise InvalidRequest(f"{id}, {row.month}: {USAGE_PROBLEMS[problem]}")
            outcome = "new" if old is None else "unchanged" if old.amount == amount else "corrected"
            account, currency = known[id].payer if id in known else ("", "")
            if outcome != "unchanged" and not request.dry_run:
                events.append(UsageCharged(account, id, row.month, amount, at))
            money = {"amount": format_amount(amount), "previous": old and format_amount(old.amount)}
            verdict = {"outcome": "refused" if problem else outcome, "problem": problem}
            results.append({**dict(row), "account": account, "currency": currency, **money, **verdict})
        store_usage(connection, events, clock())
        outgoing = [(event, {"subscription": event.subscription}) for event in events]
        EVENT_OUTBOX.add_all(connection, outgoing, clock, partitions=partitions)
    return results
