"""Explains the months of an account or a subscription with their outages and tickets, or a single ticket."""

from collections.abc import Collection
from datetime import date
from typing import Literal, NamedTuple, get_args

from garant.client.status.verdicts import PeriodVerdict, Verdicts
from garant.errors import InvalidRequest, NotFound
from garant.time import format_instant
from services.audit.figures.ticket_journal import TicketJournal
from services.audit.replay.past_journal import PastJournal, replay_into_replica
from services.audit.replay.replica import JournalReplica
from services.audit.verdicts.periods import judge_period
from services.audit.verdicts.tickets import judge_ticket
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.subscriptions import days_in_service
from services.sla.runtime.journal import Journal
from shared.calendar import add_months, day_start, local_date, month_of, next_month
from shared.terms.credit_periods import credit_day, read_period

Kind = Literal["account", "subscription", "ticket"]


class Question(NamedTuple):
    """What to explain. `name` is the id of an account, a subscription or a ticket, and `kind` says which, if
    that is known. `period` is a month, a quarter, a year, or an instant for its month. By default it is the
    present month and the one before."""

    name: str
    period: str | None = None
    kind: Kind | None = None


def find_subject(replica: JournalReplica, question: Question) -> tuple[Kind, str]:
    """Returns what kind of id the question has, and the account that it belongs to. Raises InvalidRequest if
    several customers use the id, NotFound and Unavailable."""
    kinds: tuple[Kind, ...] = (question.kind,) if question.kind else get_args(Kind)
    with replica.reading():
        found = [(kind, account) for kind in kinds if (account := replica.find_account(kind, question.name))]
    if not found:
        what = question.kind or "account, subscription or ticket"
        raise NotFound(
            f"the journal knows no {what} {question.name}; `garant customer list` has the accounts"
        )
    if len({account for _, account in found}) > 1:
        meanings = " or ".join(kind for kind, _ in found)
        raise InvalidRequest(f"{question.name} is an id of several customers; give its kind: {meanings}")
    return found[0]


def read_verdicts(replica: JournalReplica, question: Question, now: int) -> Verdicts:
    """Answers the question as of `now` (ms). Raises InvalidRequest, NotFound and Unavailable."""
    with replica.reading() as histories:
        (kind, account), (name, period, _) = find_subject(replica, question), question
        owned = [(histories[number], ids) for number, ids in replica.ids_of(account).items()]
        terms, journal = owned[0][0].terms, TicketJournal(replica)
        zone = terms.zone
        present = month_of(local_date(now, zone))
        months = [] if kind == "ticket" else _list_months(period, zone, present)
        start, end = (
            (day_start(months[0], zone), day_start(next_month(months[-1]), zone)) if months else (0, 0)
        )
        periods, tickets, first_days = list[PeriodVerdict](), [], [present]
        for history, ids in owned:
            for subscription in map(history.subscriptions.__getitem__, sorted(ids.subscriptions)):
                first_days.append(subscription.starts_on)
                view, id = (
                    SubscriptionView(subscription, history.targets, history.terms),
                    subscription.subscription,
                )
                served = (one for one in months if days_in_service(subscription, one, next_month(one)))
                if kind == "account" or id == name:
                    by_period = {view.period(one): one for one in served}
                    periods += (judge_period(replica, history, id, one, now) for one in by_period.values())
            for id in ids.tickets:
                first_days.append(local_date((ticket := history.tickets[id]).received_at, zone))
                is_then = start <= ticket.received_at < end or start <= ticket.due_at < end
                is_own = kind == "account" or ticket.subscription == name
                if (kind, id) == ("ticket", name) or (is_then and is_own):
                    tickets.append(judge_ticket(history, journal, id, now))
        explained = {f"{one.figures.subscription}/uptime/{one.period}" for one in periods}
        explained |= {f"{one.response.subscription}/response/{one.response.ticket}" for one in tickets}
        withdrawn = [
            credit
            for history, ids in owned
            for id in ids.subscriptions
            for key, granted in granted_credits(
                SubscriptionView(history.subscriptions[id], {}, history.terms)
            )
            if not granted.total
            if (credit := f"{id}/{key.cause}/{key.name}") in explained
            or (key.cause == "outage" and start <= key.at < end and name in (account, id))
        ]
    return Verdicts(
        account=account,
        zone=zone,
        as_of=now,
        months=[*map(month_name, months)],
        earliest_month=month_name(min(first_days)),
        severity_names=terms.on(local_date(now, zone)).terms.severities.pick("name", "en", "en"),
        withdrawn_credits=withdrawn,
        periods=sorted(periods, key=lambda one: one.closes_at),
        tickets=sorted(tickets, key=lambda one: (one.response.received_at, one.response.ticket)),
    )


def read_past_verdicts(
    journal: Journal, question: Question, as_of: int, partitions: Collection[int] | None = None
) -> Verdicts:
    """Like `read_verdicts`, with what the `partitions` of `journal` had recorded by the time `as_of` (ms)."""
    replica = replay_into_replica(PastJournal(journal, as_of), partitions)
    try:
        return read_verdicts(replica, question, as_of)
    except NotFound:
        raise NotFound(f"the journal had no event of {question.name} at {format_instant(as_of)}") from None


def _list_months(period: str | None, zone: str, present: date) -> list[date]:
    if period is None:
        return [add_months(present, -1), present]
    if (day := credit_day(period, zone)) is None:
        raise InvalidRequest(f"{period!r} is no period; write it like 2027-01, 2027-Q1 or 2027")
    months = found.months if (found := read_period(period)) else [month_of(day)]
    if months[0] > present:
        raise InvalidRequest(f"{period} has not begun; choose {month_name(present)} or earlier")
    return [one for one in months if one <= present]
