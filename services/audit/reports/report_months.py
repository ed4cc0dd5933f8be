"""Tallies one customer's contribution to each month of the report from the projection's results."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from datetime import date
from fractions import Fraction

from garant.money import round_half_up
from services.audit.figures.period_figures import month_of_period
from services.audit.figures.responses import counted_severity, resolution_of, response_outcome
from services.audit.figures.ticket_journal import TicketJournal
from services.audit.replay.replica import JournalReplica
from services.audit.reports.report_tally import COUNTED_OUTCOMES, Tally, add_count
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.fees import fee_between
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.promises.quota import count_work
from shared import calendar
from shared.terms.credit_periods import is_credit_promised
from shared.terms.rules import excluded_is_up, measured_time
from shared.terms.versions import TermsVersions

_TICKETS_AT_ONCE = 1_000

Months = dict[date, Tally]


def tally_account(replica: JournalReplica, account: str, present: date) -> Months:
    """Returns an account's tally for each month up to `present`. Raises Unavailable.

    The replica is unlocked between subscriptions, so that a large account keeps nobody waiting. Entries may
    be applied meanwhile, so the caller should listen to the replica and tally again.
    """
    months: Months = defaultdict(lambda: Tally(customer_months=1))
    with replica.reading() as histories:
        owned = [
            (histories[number], list(ids.subscriptions), list(ids.tickets))
            for number, ids in replica.ids_of(account).items()
        ]
    journal = TicketJournal(replica)
    for history, subscriptions, tickets in owned:
        for name in subscriptions:
            with replica.reading():
                subscription = history.subscriptions[name]
                view = SubscriptionView(subscription, history.targets, history.terms.as_promised())
                _add_uptime(months, view, present)
                _add_fees(months, subscription, present)
                _add_credits(months, view, history.terms)
                _add_quota(months, history, subscription)
        for start in range(0, len(tickets), _TICKETS_AT_ONCE):
            with replica.reading():
                _add_responses(months, history, journal, tickets[start : start + _TICKETS_AT_ONCE])
    return {month: tally for month, tally in months.items() if month <= present}


def _parts_of_months(first: date, end: date) -> Iterator[tuple[date, date, date]]:
    """Splits the dates [first, end) by month, yielding (month, first date, exclusive end date)."""
    while first < end:
        month = calendar.month_of(first)
        until = min(calendar.next_month(month), end)
        yield month, first, until
        first = until


def _in_service(subscription: SubscriptionHistory, present: date) -> Iterator[tuple[date, date, date]]:
    end = min(subscription.ends_on or date.max, calendar.next_month(present))
    return _parts_of_months(subscription.starts_on, end)


def _add_uptime(months: Months, view: SubscriptionView, present: date) -> None:
    closed = view.subscription.months
    for month, *_ in _in_service(view.subscription, present):
        if month not in closed and view.terms_of(month).terms.uptime and has_window(view, month):
            months[month].months_open += 1
    for month, revision in closed.items():
        figures, promise = revision.figures, view.terms_of(month).terms.uptime
        judged = figures.longer or figures
        if promise is None or not judged.window_ms:
            continue  # its promise, its targets or its service were taken away after it was closed
        tally = months[month]
        measured_ms = measured_time(figures, excluded_is_up(promise))
        add_count(tally.measured_ms, f"{promise.target_percent.normalize():f}", measured_ms)
        tally.termination_rights += figures.may_terminate
        tally.down_ms += figures.down_ms
        if figures.uptime_percent is not None:
            add_count(tally.percents, figures.uptime_percent, 1)
        if figures.longer or view.period(month).length == "month":
            tally.periods_met += judged.met is True
            tally.periods_missed += judged.met is False
            tally.periods_unmeasured += judged.met is None


def _add_fees(months: Months, subscription: SubscriptionHistory, present: date) -> None:
    """Adds each month's fees to `months`. The running sum is rounded rather than each month, so that the
    months of a billing period add up to its price."""
    exact, counted = Fraction(0), 0
    for month, day, end in _in_service(subscription, present):
        exact += fee_between(subscription, day, end, "days")
        total = round_half_up(exact)
        add_count(months[month].fees, subscription.currency, total - counted)
        counted = total


def _add_credits(months: Months, view: SubscriptionView, terms: TermsVersions) -> None:
    subscription = view.subscription
    for key, credit in granted_credits(view):
        if credit.total and is_credit_promised(terms, key.period, subscription.starts_on):
            tally = months[month_of_period(key.period, terms.zone, subscription.ends_on)]
            add_count(tally.credits, subscription.currency, credit.total)
            if key.cause == "response":
                add_count(tally.late_credits, subscription.currency, credit.total)


def _add_quota(months: Months, history: History, subscription: SubscriptionHistory) -> None:
    for starts_on, year in subscription.quota_years.items():
        if not history.terms.is_promised_on(starts_on):
            continue
        ends_on = calendar.term_of(starts_on, subscription.starts_on, 12)[1]
        ends_on = min(ends_on, subscription.ends_on or date.max)
        included = 0
        for month, _, until in _parts_of_months(starts_on, ends_on):
            so_far = year.quota_minutes * (until - starts_on).days // (ends_on - starts_on).days
            months[month].included_minutes += so_far - included
            included = so_far
        worked: Counter[date] = Counter()
        for ticket in (name for name, minutes in year.minutes_by_ticket.items() if minutes):
            state = history.tickets[ticket]
            for entry in state.work.values():
                counts_in, minutes = count_work(subscription, state.counts_under, entry, history.terms)
                if counts_in == starts_on and minutes:
                    worked[calendar.month_of(calendar.local_date(entry.at, history.terms.zone))] += minutes
        used = 0
        for month, minutes in sorted(worked.items()):
            months[month].used_minutes += minutes
            months[month].years_exceeded += used <= year.quota_minutes < used + minutes
            used += minutes


def _add_responses(months: Months, history: History, journal: TicketJournal, tickets: list[str]) -> None:
    for name in tickets:
        ticket = history.tickets[name]
        if not journal.is_request(name, ticket):
            continue
        month = calendar.month_of(calendar.local_date(ticket.received_at, history.terms.zone))
        if (outcome := response_outcome(ticket, history.terms)) in COUNTED_OUTCOMES:
            add_count(months[month].responses, f"{counted_severity(ticket)} {outcome}", 1)
        if (resolution := resolution_of(ticket)) and resolution.outcome in COUNTED_OUTCOMES:
            add_count(months[month].resolutions, resolution.outcome, 1)
