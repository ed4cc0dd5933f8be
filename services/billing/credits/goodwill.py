"""Gives goodwill credits, takes them back, and books them again after a restore.

The SLA service does not know these credits, so they count towards no cap. In the ledger they are ordinary
credits: revision 1 gives the goodwill, and revision 2 takes it back.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from datetime import date, timedelta
from fractions import Fraction
from hashlib import sha256
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, select, text

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import CreditApproved, CreditDecision
from garant.events.billing import GOODWILL, GoodwillRevision
from garant.events.codec import decode_ledger_record, encode
from garant.events.sla import POSITION_PENDING
from garant.money import Amount, has_minor_unit, parse_amount, round_half_up
from garant.time import DAY, Instant, format_instant
from services.billing.credits.ledger import ReceivedCredit, book_restored, lock_bookings
from services.billing.credits.limits import CreditLimits
from services.billing.credits.restored_events import book_restored_events
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from services.billing.subscriptions.target_dependents import list_targets
from services.billing.subscriptions.usage.store import read_usage
from services.billing.tables import IS_GOODWILL, ledger_entries
from shared.calendar import local_date
from shared.database import write_transaction
from shared.requests.billing.credits import GiveGoodwill

_entry = ledger_entries.c
GIVEN = select(ledger_entries).where(text(IS_GOODWILL), _entry.revision == 1)
"""The query for the ledger entries that gave goodwill."""


def read_given_together(connection: Connection, name: str) -> Sequence[Row[Any]]:
    """Returns the ledger entries that one goodwill request booked. Their credit ids all end in `name`."""
    return sorted(connection.execute(GIVEN.where(_entry.credit.endswith(f"/{name}", autoescape=True))))


def sum_recent(connection: Connection, at: int | None, now: int) -> Counter[str]:
    """Sums each subscription's goodwill of the last 30 days, or since `at` (ms) if that is longer ago. Staff
    see the sums in a preview, so that two colleagues do not both pay for one outage."""
    since, sums = format_instant(min(at or now, now - 30 * DAY)), Counter[str]()
    query = select(_entry.subscription, _entry.amount).where(text(IS_GOODWILL), _entry.kind == "credit")
    for subscription, amount in connection.execute(query.where(_entry.period >= since)):
        sums[subscription] += amount
    return sums


def plan_goodwill(
    connection: Connection, request: GiveGoodwill, now: Instant, zone: str
) -> tuple[list[ReceivedCredit], bool]:
    """Returns the credits that `request` gives, and whether they are booked already. Raises NotFound for an
    unknown subscription, Conflict if the request's key was used for other goodwill, and InvalidRequest."""
    name = sha256(request.goodwill.encode()).hexdigest()[:12]  # customers see the id, but not the key
    earlier = read_given_together(connection, name)
    now = Instant(earlier[0].booked_at) if earlier else now
    day = local_date(now if request.at is None else request.at, zone)
    known = read_subscriptions(connection, request.subscriptions or None)
    if unknown := sorted(set(request.subscriptions) - known.keys()):
        raise NotFound(f"no subscription {unknown[0]}; see `garant subscription list`")
    chosen = [one for one in known.values() if request.target in (None, *list_targets(one, day))]
    if request.amount and len(currencies := sorted({one.started.currency for one in chosen})) > 1:
        raise InvalidRequest(f"these subscriptions pay in {', '.join(currencies)}; give a percentage instead")
    planned = []
    for one in chosen:
        if amount := _compute_amount(connection, one, request, day):
            decision = CreditDecision(GOODWILL, amount, request.reason, request.author, now)
            planned.append(_give(*one.payer, one.id, f"{one.id}/{GOODWILL}/{name}", decision))
    wanted = {(one.credit.credit, one.credit.total, request.reason) for one in planned}
    if earlier and wanted != {(row.credit, row.total, row.note) for row in earlier}:
        raise Conflict(f"the key {request.goodwill!r} was already used for other goodwill; choose a new key")
    if not planned:
        why = "the amount comes to 0" if chosen else f"no subscription used {request.target} on {day}"
        raise InvalidRequest(f"there is nothing to give: {why}")
    return sorted(planned, key=lambda one: one.credit.total), bool(earlier)


def _compute_amount(
    connection: Connection, subscription: Subscription, request: GiveGoodwill, day: date
) -> Amount:
    """Returns a subscription's goodwill: the requested amount, or the requested percentage of the monthly
    fee. The fee is the price per month on `day`, plus that month's usage fee. If the subscription did not run
    on `day`, its first or last day is used instead."""
    unit = 1 if has_minor_unit(subscription.started.currency) else 100
    if request.percent is not None:
        last_day = (subscription.ends_on or date.max) - timedelta(days=1)
        day = max(min(day, last_day), subscription.started.starts_on)
        usage = read_usage(connection, subscription.id).get(day.replace(day=1), 0)
        price = subscription.price_on(day) + usage * subscription.term_months
        share = Fraction(request.percent) / 100 * price / subscription.term_months
        return Amount(round_half_up(share / unit) * unit)
    if (amount := parse_amount(request.amount or "0")) % unit:
        raise InvalidRequest(f"{subscription.started.currency} has no decimals; give a whole amount")
    return amount


def _give(account: str, currency: str, subscription: str, credit: str, by: CreditDecision) -> ReceivedCredit:
    ids, money, why = (account, subscription, credit), (by.amount, by.amount, currency), {"reason": by.reason}
    revision = GoodwillRevision(*ids, 1, GOODWILL, format_instant(by.at), *money, "-", why, POSITION_PENDING)
    return ReceivedCredit(revision, encode(revision), GOODWILL, by)


def plan_withdrawal(connection: Connection, credit: str, decision: CreditDecision) -> ReceivedCredit:
    """Returns the revision that takes a booked goodwill credit back."""
    given = decode_ledger_record(connection.execute(GIVEN.filter_by(credit=credit)).one().record.encode())
    why = given.calculation | {"withdrawal_reason": decision.reason}
    revision = replace(given, revision=2, amount=Amount(-given.total), total=Amount(0), calculation=why)
    return ReceivedCredit(revision, encode(revision), GOODWILL, decision)


def restore_goodwill(engine: Engine, event: CreditApproved, by: CreditDecision, limits: CreditLimits) -> None:
    """After a database restore, books the goodwill or withdrawal in `event` again if the ledger lacks it.
    Goodwill with an approved amount of 0 was on hold. It is held again, even if the limits are higher now."""
    with write_transaction(engine) as connection:
        lock_bookings(connection, [event.subscription])
        if by.amount:
            revision = _give(event.account, event.currency, event.subscription, event.credit, by)
            revision = replace(revision, was_held=not event.amount)
        else:
            book_restored_events(connection, event.subscription, event.credit)  # for example, its release
            revision = plan_withdrawal(connection, event.credit, by)
        book_restored(connection, replace(revision, is_backdated=True), by.at, limits)
