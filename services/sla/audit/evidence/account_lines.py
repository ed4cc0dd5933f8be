"""An account's own events and the terms, without what they say about anybody else."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import date

from msgspec.structs import replace

from services.sla.audit.evidence.account_history import AccountHistory, Line
from shared import calendar, events


def name_targets(parts: Sequence[AccountHistory]) -> dict[str, str]:
    """Numbers the account's targets. Their ids are the vendor's own, and may name another customer."""
    targets = dict.fromkeys(
        target
        for own in parts
        for line in own.lines
        if isinstance(line.event, events.SubscriptionStarted | events.SubscriptionChanged)
        and isinstance(line.event.targets, tuple)
        for target in line.event.targets
    )
    return {target: f"server-{number}" for number, target in enumerate(targets, 1)}


def plans_by_version(parts: Sequence[AccountHistory]) -> dict[int, set[str | None]]:
    """By the number of a version of the terms, the plans that the account has had under it."""
    plans: dict[int, set[str | None]] = {}
    for own in parts:
        terms = own.history.terms
        cancelled_on = {
            line.event.subscription: calendar.local_date(line.recorded_at, terms.zone)
            for line in own.lines
            if isinstance(line.event, events.SubscriptionCancelled)
        }
        for subscription in own.subscriptions:
            # Quota years begin until a backdated end is recorded, and they stay.
            ends_on, told_on = subscription.ends_on or date.max, cancelled_on.get(subscription.subscription)
            changes = subscription.plans.days if subscription.plans else []
            for day in (subscription.starts_on, *changes, *(one.effective_on for one in terms.versions)):
                if subscription.starts_on <= day and (day < ends_on or day <= (told_on or date.min)):
                    plans.setdefault(terms.on(day).number, set()).add(subscription.plan_on(day))
        for line in own.lines:
            if isinstance(line.event, events.TicketOpened):
                ticket = own.history.tickets[line.event.ticket]
                plans.setdefault(ticket.terms, set()).add(ticket.plan)
    return plans


def terms_lines(own: AccountHistory, plans: Mapping[int, set[str | None]]) -> Iterator[Line]:
    """Each version of the terms with these plans alone, named for its date: its name may contain a plan's."""
    on_date: Counter[date] = Counter()
    for number, line in enumerate(own.terms, 1):
        event = line.event
        assert isinstance(event, events.TermsPublished)  # noqa: S101
        on_date[event.effective_on] += 1
        count = on_date[event.effective_on]
        version = f"{event.effective_on}" if count == 1 else f"{event.effective_on}.{count}"
        kept = {name: plan for name, plan in event.terms.plans.items() if name in plans.get(number, ())}
        yield line._replace(event=replace(event, version=version, terms=replace(event.terms, plans=kept)))


def account_lines(
    own: AccountHistory, targets: Mapping[str, str], plans: Mapping[int, set[str | None]]
) -> Iterator[Line]:
    """The events of the account's subscriptions and tickets."""
    subscriptions = {one.subscription for one in own.subscriptions}
    own_plans = {plan for names in plans.values() for plan in names}
    entries: dict[tuple[str, str], str] = {}
    for line in own.lines:
        event = line.event
        if isinstance(event, events.SubscriptionStarted | events.SubscriptionChanged):
            if isinstance(event.targets, tuple):
                event = replace(event, targets=tuple(targets[one] for one in event.targets))
            if isinstance(event.plan, str) and event.plan not in own_plans:
                event = replace(event, plan=None)
        elif isinstance(event, events.TicketOpened) and event.subscription not in subscriptions:
            event = replace(event, subscription=None)
        elif isinstance(event, events.WorkLogged | events.WorkCorrected):  # its id may name who did it
            entry = entries.setdefault((event.ticket, event.entry), f"work-{len(entries) + 1}")
            event = replace(event, entry=entry)
        yield line._replace(event=event)
