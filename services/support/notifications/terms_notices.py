"""What the email about new terms tells one account, and when enough is known to write it.

A notice comes on another topic than the terms and the subscriptions, and may overtake them. Written too
early, it would tell a customer of a plan that is no longer theirs.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from datetime import date, timedelta

import msgspec
from msgspec import Struct
from sqlalchemy import Connection, Engine, select

from garant.events import TermsNoticeDue
from garant.terms import BUILT_IN, Terms
from services.support.notifications.pending_notifications import ObsoleteNotification
from services.support.subscriptions.accepted_terms import accepted_terms
from services.support.subscriptions.plans import plan_on, read_plans
from services.support.tables import PENDING, notifications, subscriptions, terms
from shared.database import WriteWatch, read_transaction

_LOOK_EVERY_S = 1.0


class TermsUnknown(Exception):
    """The terms were announced, but their document has not been consumed yet."""


class CustomerPlan(Struct, frozen=True):
    """Subscriptions that have `plan` under the new terms, and `plan_before` without them; None: the base."""

    subscriptions: tuple[str, ...] = ()
    plan: str | None = None
    plan_before: str | None = None


class TermsNotice(Struct, frozen=True):
    """`before` would apply without the new `terms`; None where that is not known. There are no `plans` if all
    of the account's subscriptions end before."""

    terms: Terms
    before: Terms | None
    plans: tuple[CustomerPlan, ...]


def find_notice(connection: Connection, event: TermsNoticeDue, today: date) -> TermsNotice:
    """Raises ObsoleteNotification where these terms will not apply to the account any more, and
    TermsUnknown."""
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
    began_on = min(min(plans) for plans in its_plans.values())
    if before is BUILT_IN and (new.zone != BUILT_IN.zone or event.effective_on <= began_on):
        before = None  # a vendor that moves in has never promised the built-in terms
    names: dict[tuple[str | None, str | None], list[str]] = {}
    for name, plans in sorted(its_plans.items()):
        if ends.get(name, date.max) > day:
            plan = plan_before = plan_on(plans, day)
            if before is not None and plan in new.plans and plan not in before.plans:
                plan_before = plan_on(plans, day - timedelta(days=1))  # they come to a new plan from another
            names.setdefault((plan if plan in new.plans else None, plan_before), []).append(name)
    return TermsNotice(new, before, tuple(CustomerPlan(tuple(its), *plans) for plans, its in names.items()))


def _find_terms(connection: Connection, event: TermsNoticeDue, today: date) -> tuple[Terms, Terms | None]:
    """The announced terms, and those that would apply on their first day without them."""
    versions = accepted_terms(connection)
    accepted = versions.accepted
    same = [one for one in accepted if (one.version, one.effective_on) == (event.version, event.effective_on)]
    c = terms.c
    dates = (
        [one.effective_on for one in accepted] if same else connection.scalars(select(c.effective_on)).all()
    )
    if any(event.effective_on < day <= today for day in dates):
        raise ObsoleteNotification("newer terms are in force")
    if same:  # of a version that was published again, the last counts, and is news as a whole
        before = versions.before(same[0].number).on(event.effective_on)
        return same[-1].terms, before.terms if versions.is_promised(before.version) else None
    # The journal has accepted terms that are not accepted here, as when their record is gone from the topic.
    published = select(c.document).filter_by(version=event.version, effective_on=event.effective_on)
    if (document := connection.scalar(published)) is None:
        raise TermsUnknown
    return msgspec.json.decode(document, type=Terms), None


class NoticeGate:
    """Holds each notice back until the terms and subscriptions that were published before it are known here.
    `catch_up` returns once all that are published at its call are."""

    def __init__(self, engine: Engine, catch_up: Callable[[], Awaitable[None]]) -> None:
        self._engine, self._catch_up = engine, catch_up
        self._released: frozenset[str] = frozenset()

    def is_released(self, notification: str) -> bool:
        return notification in self._released

    async def run(self) -> None:
        """Releases notices until it is cancelled. Raises what the database raises."""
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
