"""Selects an account's own events and the terms for its evidence, without details about anybody else."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import date

from msgspec.structs import replace

from garant import events
from services.audit.evidence.account_history import AccountHistory, Line, replay_contracts
from shared import calendar


def name_targets(parts: Sequence[AccountHistory]) -> dict[str, str]:
    """Maps the account's target ids to "server-1", "server-2" and so on: an id may name another customer."""
    targets = dict.fromkeys(
        target
        for own in parts
        for line in own.lines
        if isinstance(line.event, events.SubscriptionStarted | events.SubscriptionChanged)
        and isinstance(line.event.targets, tuple)
        for target in line.event.targets
    )
    return {target: f"server-{number}" for number, target in enumerate(targets, 1)}


def plans_by_version(parts: Sequence[AccountHistory], before: date = date.max) -> dict[int, set[str | None]]:
    """The plans that the account had, by version number of the terms. Only days before `before` count."""
    plans: dict[int, set[str | None]] = {}
    for own in parts:
        terms = own.history.terms
        cancelled_on = {
            line.event.subscription: calendar.local_date(line.recorded_at, terms.zone)
            for line in own.lines
            if isinstance(line.event, events.SubscriptionCancelled)
        }
        for subscription in own.subscriptions:
            # Until a backdated end is recorded, new quota years still begin, and they are kept.
            ends_on, told_on = subscription.ends_on or date.max, cancelled_on.get(subscription.subscription)
            changes = subscription.plans.days if subscription.plans else []
            for day in (subscription.starts_on, *changes, *(one.effective_on for one in terms.versions)):
                if subscription.starts_on <= day < before and (day < ends_on or day <= (told_on or date.min)):
                    plans.setdefault(terms.on(day).number, set()).add(subscription.plan_on(day))
    return plans


def terms_lines(own: AccountHistory, plans: Mapping[int, set[str | None]] | None = None) -> Iterator[Line]:
    """Yields the evidence lines for each version of the terms, without the plans that the account never had
    under that version. Plans listed in `plans` are kept too. Each version gets its date as its name, because
    the real name may reveal a plan.

    Lines in earlier evidence must not change. So if the account gets another plan later, the version is
    repeated in a new line with that plan. A repeated line cannot be backdated, hence one exception: a plan
    that applies to days before the first terms were recorded is added to every line of those terms.
    """
    recorded_on = [calendar.local_date(line.recorded_at, own.history.terms.zone) for line in own.terms]
    stages: dict[int, list[set[str | None]]] = {}
    backdated: set[str | None] = set()
    for line, then in replay_contracts(own):
        if own.lines and line[:2] <= own.lines[0][:2]:  # no file is older than the account's first event
            stages = {}
        needed = plans_by_version([then])
        for one in then.history.terms.accepted:
            names = needed.get(one.number, set()) | (plans or {}).get(one.number, set())
            names &= set(one.terms.plans)
            known = stages.setdefault(one.number, [names])
            if not names <= known[-1]:
                known.append(known[-1] | names)
        if stages:
            backdated |= plans_by_version([then], recorded_on[0]).get(1, set())
    for names in stages.get(1, ()):
        names.update(backdated)
    on_date: Counter[date] = Counter()
    for number, line in enumerate(own.terms, 1):
        event = line.event
        assert isinstance(event, events.TermsPublished)  # noqa: S101
        event = replace(event, only_affected=False, plan_changes=None)  # they reveal other customers
        day = event.effective_on
        on_date[day] += 1
        version = f"{day}" if on_date[day] == 1 else f"{day}.{on_date[day]}"
        for names in stages[number]:
            kept = {name: plan for name, plan in event.terms.plans.items() if name in names}
            terms = replace(event.terms, plans=kept)
            yield line._replace(event=replace(event, version=version, effective_on=day, terms=terms))
            day = max(day, recorded_on[number - 1])


def account_lines(own: AccountHistory, targets: Mapping[str, str], plans: object = None) -> Iterator[Line]:  # noqa: ARG001
    """Yields the account's subscription and ticket events, with the ids of targets and work entries
    anonymised. Plan names are never removed, as a later event may put a plan in force. `plans` is unused."""
    subscriptions: set[str] = set()
    entries: dict[tuple[str, str], str] = {}
    for line in own.lines:
        event = line.event
        if isinstance(event, events.SubscriptionStarted | events.SubscriptionChanged):
            subscriptions.add(event.subscription)
            if isinstance(event.targets, tuple):
                event = replace(event, targets=tuple(targets[one] for one in event.targets))
        elif isinstance(event, events.TicketOpened) and event.subscription not in subscriptions:
            event = replace(event, subscription=None)
        elif isinstance(event, events.WorkLogged | events.WorkCorrected):  # its id may name who did it
            entry = entries.setdefault((event.ticket, event.entry), f"work-{len(entries) + 1}")
            event = replace(event, entry=entry)
        yield line._replace(event=event)
