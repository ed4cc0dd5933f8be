"""Replays the history twice, under the real terms and under other terms, and compares credits and missed
deadlines. Nothing is published or stored."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from garant.errors import OperatorError
from garant.events import (
    CreditGranted,
    DeadlineLifted,
    EmittedEvent,
    ResponseLate,
    ResponseMet,
    ResponseMissed,
    TermsPublished,
)
from garant.terms import Terms
from services.audit.figures.period_figures import day_of_period, rights_to_terminate
from services.audit.figures.responses import promised_due_at, resolution_of
from services.audit.replay.partition_replay import replay_batches, useful_processes
from services.audit.replay.worker_processes import run_tasks
from services.sla.projections.engine.history import History
from shared.calendar import local_date
from shared.previews.comparison import Comparison, DateRange, Figures
from shared.terms.credit_periods import is_credit_promised, period_dates
from shared.terms.versions import TermsRejected, TermsVersion, TermsVersions, publish_terms

if TYPE_CHECKING:  # a file is replayed without a Kafka client
    from services.sla.runtime.journal import Journal


class Progress(Protocol):
    def expect(self, total: int) -> None:
        """Sets the total number of events to replay."""

    def advance(self, events: int) -> None:
        """Counts events that have been replayed."""


class TermsUnusable(OperatorError):
    """The terms to compare are not valid for publishing, lack the requested plan, or change the time zone."""


Key = tuple[str, str, str]
"""The key of a comparison's row: a month like "2026-11", an account and a currency."""
FiguresByKey = dict[Key, Figures]


class OverruledTerms(TermsVersions, kw_only=True):
    """The published terms, with `overruling` replacing them from its `effective_on` date onwards."""

    overruling: TermsVersion

    def on(self, day: date) -> TermsVersion:
        return self.overruling if day >= self.overruling.effective_on else super().on(day)

    def since(self, day: date) -> list[TermsVersion]:
        """The versions in force on the local date `day` or later."""
        published = [one for one in super().since(day) if one.effective_on < self.overruling.effective_on]
        return [*published, self.overruling]

    def numbered(self, number: int) -> TermsVersion:
        return self.overruling if number == self.overruling.number else super().numbered(number)


def overrule_terms(published: TermsPublished, plan: str | None = None) -> TermsVersion:
    """Returns the terms version that overrules the published terms in a comparison. With `plan`, every
    subscription is treated as having that plan. Raises TermsUnusable."""
    terms = published.terms
    if plan is not None:
        if plan not in terms.plans:
            raise TermsUnusable(
                f"These terms have no plan {plan}; they have {', '.join(terms.plans) or 'none'}."
            )
        terms = _for_everybody(terms, plan)
    try:
        publish_terms(TermsVersions(), published, 0)
    except TermsRejected as error:
        raise TermsUnusable(f"These terms cannot be published: {error}") from None
    is_to_come = published.effective_on > date.today()  # noqa: DTZ011 - a day more or less does not matter
    since = date.min if is_to_come else published.effective_on
    return TermsVersion(published.version, since, terms, -1)


def _for_everybody(terms: Terms, plan: str) -> Terms:
    """Returns terms in which the rules of `plan` apply to everybody. Only `bridge_hours` is kept from the
    base terms, because a plan never overrides it."""
    own = terms.for_plan(plan)
    if own.uptime is None:
        return own
    return replace(own, uptime=replace(own.uptime, bridge_hours=terms.bridge_hours))


def compare_terms(
    journal: Journal, terms: TermsVersion, days: DateRange, progress: Progress, processes: int | None = None
) -> tuple[list[Comparison], list[str]]:
    """Replays every partition of the journal as it was and with `terms`. Returns the figures of `days` by
    month, account and currency, and the periods like "2026-Q4" that have figures and that `days` cuts.

    Everything counts in full on one day, which decides its month and whether it is in the range: a credit or
    a right to terminate on its `day_of_period`, and a missed deadline when the ticket was received. The whole
    journal is replayed for any range, because a later entry may correct those days.
    """
    sizes = journal.partition_sizes()
    entries = 2 * sum(sizes.values())
    progress.expect(entries)
    tasks = [
        partial(sum_up_partition, journal, partition, overruling, days)
        for partition in sorted(sizes)
        for overruling in (None, terms)
    ]
    figures, cut = (FiguresByKey(), FiguresByKey()), set[str]()
    for number, result in run_tasks(tasks, processes or useful_processes(len(tasks), entries)):
        if isinstance(result, int):
            progress.advance(result)
        elif result is not None:
            figures[number % 2].update(result[0])  # no account is in two partitions
            cut |= result[1]
    before, after = figures
    return [
        Comparison(*key, before.get(key, Figures()), after.get(key, Figures()))
        for key in sorted(before.keys() | after.keys())
    ], sorted(cut)


def sum_up_partition(
    journal: Journal, partition: int, overruling: TermsVersion | None, days: DateRange
) -> Iterator[int | tuple[FiguresByKey, set[str]]]:
    """Replays a partition, with the `overruling` terms if given. Yields entry counts as progress, and finally
    the figures and the cut periods. Raises TermsUnusable if those terms have a different time zone."""
    history = History(partition=partition)
    if overruling is not None:
        history.terms = OverruledTerms(overruling=overruling)
    credits: dict[str, CreditGranted] = {}
    missed: set[str] = set()
    for entries, emitted in replay_batches(journal, history):
        for event, _ in emitted:
            _count(event, credits, missed)
        yield entries
    zone = history.terms.zone  # read after the replay: the first terms may follow the first subscription
    if overruling is not None and history.subscriptions and overruling.terms.zone != zone:
        raise TermsUnusable(
            f"The time zone is {zone} and cannot be changed to {overruling.terms.zone}. Set zone to {zone}; "
            "support.zone can give the opening hours another one."
        )
    figures: FiguresByKey = defaultdict(Figures)
    cut: set[str] = set()

    def row(subscription: str, when: str | int) -> Figures:
        """Returns the figures in which a credit's period, or a ticket's time of receipt (ms), counts."""
        its = history.subscriptions[subscription]
        day = local_date(when, zone) if isinstance(when, int) else day_of_period(when, zone, its.ends_on)
        if isinstance(when, str) and (dates := period_dates(when)) and days.cuts(dates[0], day):
            cut.add(when)
        return figures[f"{day:%Y-%m}", its.account, its.currency] if day in days else Figures()

    for credit in credits.values():
        starts_on = history.subscriptions[credit.subscription].starts_on
        if credit.total and is_credit_promised(history.terms, credit.period, starts_on):
            of_month = row(credit.subscription, credit.period)
            of_month.credits += credit.total
            of_month.late_credits += credit.total if credit.cause == "response" else 0
    for name, ticket in history.tickets.items():
        if name in missed and promised_due_at(ticket, history.terms) is not None:
            row(ticket.subscription, ticket.received_at).missed += 1
        if (resolution := resolution_of(ticket)) and resolution.outcome in ("late", "missed"):
            row(ticket.subscription, ticket.received_at).missed_resolutions += 1
    for _, subscription, month in rights_to_terminate(history):
        row(subscription, month).termination_rights += 1
    yield {key: each for key, each in figures.items() if each != Figures()}, cut


def _count(event: EmittedEvent, credits: dict[str, CreditGranted], missed: set[str]) -> None:
    """Collects a replayed event for the totals. `credits` keeps each credit's last revision, and `missed` the
    tickets with a missed first response."""
    match event:
        case CreditGranted():
            credits[event.credit] = event
        case ResponseMissed() | ResponseLate():
            missed.add(event.ticket)
        case ResponseMet() | DeadlineLifted(deadline="response"):  # either can take back a miss
            missed.discard(event.ticket)
