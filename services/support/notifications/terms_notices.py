"""What the email about new terms tells one account, and when enough is known to write it.

A notice arrives on a different topic than the terms and the subscriptions, and may overtake them. If it were
written too early, it would describe a plan that the customer no longer has.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import date

import msgspec
from msgspec import Struct
from sqlalchemy import Connection, Engine, select

from garant.events import TermsNoticeDue, TermsPublished
from garant.events.codec import Undecodable, decode_event
from garant.terms import BUILT_IN, Terms
from services.support.notifications.pending_notifications import ObsoleteNotification
from services.support.tables import PENDING, notifications, subscriptions, terms, terms_records
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.plans import read_plans
from shared.database import WriteWatch, read_transaction
from shared.terms.affected import changes_words, pair_plans
from shared.terms.store import read_records
from shared.terms.versions import no_terms

_LOOK_EVERY_S = 1.0


class TermsUnknown(Exception):
    """The terms were announced, but their document has not been consumed yet."""


class PlanAwaited(Exception):
    """The new terms give one of the account's subscriptions a new plan, but that change has not arrived."""


class CustomerPlan(Struct, frozen=True):
    """Subscriptions that have `plan` under the new terms and `plan_before` under the old terms. A plan of
    None means the base terms."""

    subscriptions: tuple[str, ...] = ()
    plan: str | None = None
    plan_before: str | None = None


class TermsNotice(Struct, frozen=True):
    """The content of a notice of new `terms`. `before` are the terms that would otherwise apply, or None if
    unknown. `plans` is empty if all of the account's subscriptions end before the new terms begin."""

    terms: Terms
    before: Terms | None
    plans: tuple[CustomerPlan, ...]


def find_notice(connection: Connection, event: TermsNoticeDue, today: date) -> TermsNotice:
    """Works out what to tell an account about new terms. Raises ObsoleteNotification if the account needs no
    notice, and TermsUnknown or PlanAwaited if the notice has to wait."""
    of_account = select(subscriptions.c.subscription, subscriptions.c.ends_on).filter_by(
        account=event.account
    )
    ends = {name: ends_on or date.max for name, ends_on in connection.execute(of_account)}
    if ends and max(ends.values()) <= today:
        raise ObsoleteNotification("the subscription has ended")
    new, before = _find_terms(connection, event, today)
    if not ends:
        return TermsNotice(new, None, (CustomerPlan(),))
    day = max(event.effective_on, today)
    its_plans = read_plans(connection, subscriptions.c.account == event.account)
    published = _find_publication(connection, event)
    for name, plan in (published.plan_changes or {}).items() if published else ():
        if ends.get(name, date.min) > day and plan not in its_plans[name].values():
            raise PlanAwaited(f"waits until subscription {name} has the plan {plan}")
    only_affected = published is not None and published.only_affected
    names: dict[tuple[str | None, str | None], list[str]] = {}
    for name, plans in sorted(its_plans.items()):
        pairs = pair_plans(plans, day, ends.get(name, date.max), new, before or new)
        # A change to a plan that they have only later is a reason to write, so the email has to show it.
        for pair in pairs if only_affected else pairs[:1]:
            names.setdefault(pair, []).append(name)
    compared = before or no_terms(new.zone).terms
    if only_affected and not any(changes_words(new, compared, *pair, event.effective_on) for pair in names):
        raise ObsoleteNotification("nothing changes for this customer")
    began_on = min(min(plans) for plans in its_plans.values())
    if before is BUILT_IN and (new.zone != BUILT_IN.zone or event.effective_on <= began_on):
        before = None  # a vendor who migrates to Garant never promised the built-in terms
    return TermsNotice(new, before, tuple(CustomerPlan(tuple(its), *plans) for plans, its in names.items()))


def _find_publication(connection: Connection, event: TermsNoticeDue) -> TermsPublished | None:
    """The event that published the announced terms; None where its record is gone from the topic."""
    for record in reversed(read_records(connection, terms_records)):
        with suppress(Undecodable):
            match decode_event(record.value):
                case TermsPublished(version=event.version, effective_on=event.effective_on) as published:
                    return published
    return None


def _find_terms(connection: Connection, event: TermsNoticeDue, today: date) -> tuple[Terms, Terms | None]:
    """The announced terms, and the terms that would otherwise apply on their first day (None if unknown)."""
    versions = accepted_terms(connection)
    accepted = versions.accepted
    same = [one for one in accepted if (one.version, one.effective_on) == (event.version, event.effective_on)]
    c = terms.c
    dates = (
        [one.effective_on for one in accepted] if same else connection.scalars(select(c.effective_on)).all()
    )
    if any(event.effective_on < day <= today for day in dates):
        raise ObsoleteNotification("newer terms are in force")
    # If a version was published again, its last text counts, compared with the terms before its first.
    if same:
        before = versions.before(same[0].number).on(event.effective_on)
        return same[-1].terms, before.terms if versions.is_promised(before.version) else None
    # The journal has accepted terms that are not accepted here, as when their record is gone from the topic.
    published = select(c.document).filter_by(version=event.version, effective_on=event.effective_on)
    if (document := connection.scalar(published)) is None:
        raise TermsUnknown
    return msgspec.json.decode(document, type=Terms), None


class NoticeGate:
    """Holds each notice of new terms back until the terms and subscriptions published before it are consumed.
    `catch_up` must return once everything that was published before its call has been consumed."""

    def __init__(self, engine: Engine, catch_up: Callable[[], Awaitable[None]]) -> None:
        self._engine, self._catch_up = engine, catch_up
        self._released: frozenset[str] = frozenset()

    def is_released(self, notification: str) -> bool:
        return notification in self._released

    async def run(self) -> None:
        """Lets pending notices be sent after each `catch_up`, until cancelled. Raises database errors."""
        writes = WriteWatch(self._engine)
        while True:
            pending = await asyncio.to_thread(self._read_pending)
            if not pending <= self._released:
                await self._catch_up()
            self._released = pending
            await writes.wait(_LOOK_EVERY_S)

    def _read_pending(self) -> frozenset[str]:
        c = notifications.c
        with read_transaction(self._engine) as connection:
            return frozenset(
                connection.scalars(select(c.notification).where(c.kind == "terms", c.state.in_(PENDING)))
            )
