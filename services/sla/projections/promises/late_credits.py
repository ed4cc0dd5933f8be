"""Computes the credits for late first responses. Each ticket uses the terms under which it was recorded.

The credit is granted when the response is sent. While a ticket stays unanswered, each closing of a month
credits the delay up to that month's end. The rest is credited when the subscription's service ends. Under
terms without an uptime promise no month closes, so the delay is credited when each calendar month ends.
"""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any, cast

from garant.terms import LateCredit, SupportTerms
from garant.time import format_instant
from services.sla.projections.measures.availability import SubscriptionView, month_bounds
from services.sla.projections.measures.credit_amounts import (
    CreditAmount,
    credit_amount,
    no_credit,
    settlement_fields,
)
from services.sla.projections.measures.credit_keys import CreditKey, response_key
from services.sla.projections.measures.fees import by_share, for_each_block
from services.sla.projections.measures.subscriptions import LateTicket, SubscriptionHistory
from services.sla.projections.measures.support_hours import support_hours
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import TicketEnding, TicketHistory
from services.sla.projections.promises.uptime import closes_at
from shared import calendar
from shared.terms.versions import TermsVersion


def note_lateness(
    subscription: SubscriptionHistory, name: str, ticket: TicketHistory, ending: TicketEnding
) -> bool:
    """Updates the ticket's entry in `subscription.late_tickets`. Returns whether the entry changed."""
    tickets = subscription.late_tickets or {}
    waited_until = min(ending.answered_at, ending.withdrawn_at)
    is_missed = not ticket.void and (ticket.missed if waited_until == NEVER else waited_until > ticket.due_at)
    if not is_missed and name not in tickets:
        return False
    late = LateTicket(
        ticket.due_at,
        ticket.terms,
        ticket.plan,
        ticket.around_the_clock,
        is_missed,
        is_answered=ending.answered_at < NEVER,
        late_until=min(waited_until, ending.closed_at),
    )
    before, tickets[name], subscription.late_tickets = tickets.get(name), late, tickets
    return late != before


def late_credits(view: SubscriptionView, start: int, now: int) -> dict[CreditKey, CreditAmount]:
    """Returns the credits, as of `now`, of the late tickets that were due at `start` or later (both ms)."""
    earned: dict[CreditKey, CreditAmount] = {}
    judged_until, tickets = _judged_until(view, now), view.subscription.late_tickets or {}
    misses: dict[str, date] = {}  # the misses that count towards the next credit for repeated misses
    for key in sorted(response_key(name, ticket.due_at) for name, ticket in tickets.items()):
        ticket = tickets[key.name]
        version, _, rule = _terms_of(view, ticket)
        earns = ticket.is_missed
        fields: dict[str, Any] = {"rule": "late-response", "ticket": key.name, "due_at": key.period}
        if earns and (after := rule.after) is not None:
            misses[key.name] = day = calendar.local_date(key.at, view.zone)
            recent = [name for name, due_on in misses.items() if (day - due_on).days < after.days]
            if earns := len(recent) >= after.missed:
                fields["after"], misses = {"missed": after.missed, "days": after.days, "tickets": recent}, {}
        if key.at < start:
            continue
        until = NEVER if ticket.is_answered else judged_until
        if earns and key.at < until:
            earned[key] = _late_credit(view, ticket, min(until, ticket.late_until), fields)
        else:
            earned[key] = no_credit(version.version)
    return earned


def _late_credit(
    view: SubscriptionView, ticket: LateTicket, until: int, fields: dict[str, Any]
) -> CreditAmount:
    version, support, rule = _terms_of(view, ticket)
    until, hours = max(until, ticket.due_at), support_hours(support.zone or view.zone, support)
    late_ms = until - ticket.due_at if ticket.around_the_clock else hours.between(ticket.due_at, until)
    day = calendar.local_date(ticket.due_at, view.zone)
    month = calendar.month_of(day)
    end = calendar.next_month(month)
    exact, rates = by_share(view, rule, version.terms.credits.fee, (month, end), [day])
    if rule.every_minutes is not None:
        exact, blocks = for_each_block(exact, late_ms, rule.every_minutes)
        rates |= blocks
    settlement = settlement_fields(version, end - timedelta(days=1))
    calculation = {
        **fields,
        "late_until": format_instant(until),
        "late_by_ms": late_ms,
        **rates,
        **settlement,
    }
    return credit_amount(exact, version.version, calculation, version.terms.credits)


def _terms_of(view: SubscriptionView, ticket: LateTicket) -> tuple[TermsVersion, SupportTerms, LateCredit]:
    version = view.terms.numbered(ticket.terms).for_plan(ticket.plan)
    support = cast(SupportTerms, version.terms.support)
    return version, support, cast(LateCredit, support.late_credit)  # late tickets always have this rule


def unanswered_since(view: SubscriptionView, judged_until: int = -NEVER) -> int:
    """Returns the earliest missed deadline (ms) among the unanswered tickets whose credit can still change,
    or NEVER if there is no such ticket.

    Delays have been credited up to `judged_until` (ms), so the credit for an earlier deadline is normally
    final. It can still grow if the delay lasted past that time and the terms pay per interval of delay
    (`every_minutes`).
    """
    deadlines = (
        ticket.due_at
        for ticket in (view.subscription.late_tickets or {}).values()
        if ticket.is_missed and not ticket.is_answered
        if ticket.due_at >= judged_until
        or (ticket.late_until > judged_until and _terms_of(view, ticket)[2].every_minutes)
    )
    return min(deadlines, default=NEVER)


def growing_since(view: SubscriptionView) -> int:
    """The earliest missed deadline (ms) whose credit can still grow just because time passes, or NEVER."""
    now = view.subscription.evaluated_at
    return unanswered_since(view, _judged_until(view, now)) if now < view.window_end else NEVER


def next_conclusion(view: SubscriptionView) -> int:
    """Returns the next time (ms) at which the credits of unanswered tickets are updated. That happens
    whenever a month closes. A month without an uptime promise counts as closed as soon as it ends."""
    earliest, month = NEVER, _first_open_month(view, view.subscription.evaluated_at)
    while month_bounds(view, month)[1] < earliest:
        earliest, month = min(earliest, closes_at(view, month)), calendar.next_month(month)
    return earliest


def _judged_until(view: SubscriptionView, now: int) -> int:
    return view.window_end if now >= view.window_end else month_bounds(view, _first_open_month(view, now))[0]


def _first_open_month(view: SubscriptionView, now: int) -> date:
    """Returns the first month that is still open at `now` (ms), counting on from the latest closed month."""
    month = calendar.month_of(calendar.local_date(now, view.zone))
    while closes_at(view, month) > now:
        month = calendar.add_months(month, -1)
    return calendar.next_month(month)
