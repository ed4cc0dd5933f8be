"""Gives the customer a new claim deadline when a staff decision creates a credit late.

A correction or a change of exclusions can grant a credit whose deadline has long passed. The new deadline is
sent in a Kafka header, because replaying an old journal must give the same events byte for byte. Billing
applies the new deadline unless the customer has had a chance to claim the credit before.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

import structlog

from garant import events
from garant.events import Credit, EmittedEvent, Event, JournalPosition
from garant.events.codec import decode_entry, decode_event
from garant.terms import Claim
from garant.time import parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_like, outage_key, response_key, uptime_key
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.promises.uptime import closes_at
from shared.calendar import add_months, day_start, local_date
from shared.terms.credit_periods import period_dates, read_period

log = structlog.get_logger()

_DECISIONS = (
    events.DowntimeCorrected,
    events.DowntimeExcluded,  # it can replace an exclusion with a shorter one
    events.ExclusionWithdrawn,
    events.MaintenanceCancelled,
)


def apply_entry(
    projection: SlaProjection, offset: int, data: bytes
) -> tuple[list[tuple[EmittedEvent, bytes]], dict[JournalPosition, date]]:
    """Applies a journal record. Returns the result of `SlaProjection.apply`, and the renewed claim deadlines
    by the journal positions of their credits."""
    history = projection.history
    held, previous_at = history.held, history.recorded_at
    emitted = projection.apply(offset, data)
    if not (grants := [one for one, _ in emitted if isinstance(one, Credit) and _is_claimable_grant(one)]):
        return emitted, {}
    try:
        applied: list[Event] = list(held.corrections.values()) if held and not history.held else []
        if not any(isinstance(one, events.EventRejected) for one, _ in emitted):
            applied.append(decode_event(decode_entry(data).event))
        return emitted, dict(_renew(history, grants, applied, previous_at))
    except Exception:  # every replay would fail here again, and stop all credits of the partition
        log.exception("sla.deadline.not-renewed", offset=offset)
        return emitted, {}


def _renew(
    history: History, grants: list[Credit], applied: list[Event], previous_at: int
) -> Iterator[tuple[JournalPosition, date]]:
    """Yields (journal position, new claim deadline) for the credits in `grants` whose time to claim a staff
    decision has cut short. `applied` has the events that took effect in the same journal entry."""
    decided = {one.target for one in applied if isinstance(one, _DECISIONS)}
    imported = {one.target for one in applied if isinstance(one, events.DowntimeCorrected) and one.imported}
    for credit in grants:
        view = SubscriptionView(history.subscriptions[credit.subscription], history.targets, history.terms)
        targets, claim = all_targets(view.subscription), _find_claim(view, credit)
        if claim and targets & decided and not targets & imported:
            until = claim.deadline(local_date(history.recorded_at, view.zone))
        else:
            until = renew_at_close(view, credit, previous_at, history.recorded_at)
        if until is not None:
            yield credit.journal, until


def _is_claimable_grant(credit: Credit) -> bool:
    """Whether the revision raises a credit from zero, and has a last day for a claim."""
    return credit.amount == credit.total > 0 and bool(credit.calculation.get("claim", {}).get("until"))


def renew_at_close(view: SubscriptionView, credit: Credit, previous_at: int, now: int) -> date | None:
    """Returns a later claim deadline for a credit whose period has just closed, or None to keep the deadline.

    Under `from: outage`, the time to claim runs from the outage. If staff add downtime or withdraw an
    exclusion later, the customer has already lost some of that time. So the time restarts when the period
    closes. `previous_at` and `now` are the times (ms) of the previous journal entry and of this one.
    """
    claim, dates = _find_claim(view, credit), period_dates(credit.period)
    if not (claim and dates and claim.runs_from == "outage" and _is_claimable_grant(credit)):
        return None
    if closes_at(view, add_months(dates[1], -1)) <= previous_at:
        return None
    decisions = list[tuple[int, int, int]]()
    for timeline in map(view.timeline, all_targets(view.subscription)):
        added = (one for one in timeline.corrections if one.state == "down" and not one.imported)
        own = (one for one in timeline.exclusions.values() if one.concerns(credit.subscription))
        decisions += [(one.starts_at, one.ends_at, one.at) for one in added]
        decisions += [(one.starts_at, one.ends_at, one.withdrawn_at) for one in own if one.withdrawn_at]
    start, end = (day_start(day, view.zone) for day in dates)
    days = (local_date(at, view.zone) for since, until, at in decisions if since < end and start < until)
    is_cut_short = any(str(claim.deadline(day)) > credit.calculation["claim"]["until"] for day in days)
    return claim.deadline(local_date(now, view.zone)) if is_cut_short else None


def _find_claim(view: SubscriptionView, credit: Credit) -> Claim | None:
    if period := read_period(credit.period):
        key = uptime_key(view, period)
    elif credit.cause == "outage":
        key = outage_key(parse_instant(credit.period))
    else:
        ticket = credit.credit.removeprefix(f"{credit.subscription}/response/")
        key = response_key(ticket, parse_instant(credit.period))
    return granted_like(view.subscription, key)[key.entry].claim
