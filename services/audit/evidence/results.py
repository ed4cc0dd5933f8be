"""The final results of a history: the last revision of each credit, month, deadline and quota year."""

from __future__ import annotations

from datetime import date

from msgspec import Struct

from garant import events
from services.sla.projections.engine.sla_projection import SlaProjection


class Results(Struct):
    """The last emitted event for each credit, month, ticket deadline and quota year."""

    credits: dict[str, events.Credit] = {}
    months: dict[tuple[str, str], events.MonthClosed] = {}
    """The last revision of each closed month, by subscription and month."""
    deadlines: dict[str, events.ResponseDue] = {}
    """The last first-response deadline of each ticket."""
    responses: dict[str, events.ResponseMet | events.ResponseMissed | events.ResponseLate] = {}
    """The last verdict on each ticket's first response."""
    quota: dict[tuple[str, date], events.QuotaOpened | events.QuotaUsed] = {}
    """The last event of each quota year, by subscription and the year's first day."""
    resolutions: dict[str, events.ResolutionDue | events.ResolutionMet | events.ResolutionMissed] = {}
    """The last resolution deadline or verdict of each ticket."""

    def add(self, event: events.EmittedEvent) -> None:
        match event:
            case events.CreditGranted():
                self.credits[event.credit] = event
            case events.MonthClosed():
                self.months[event.subscription, event.month] = event
            case events.ResponseDue():
                self.deadlines[event.ticket] = event
            case events.ResponseMet() | events.ResponseMissed() | events.ResponseLate():
                self.responses[event.ticket] = event
            case events.ResolutionDue() | events.ResolutionMet() | events.ResolutionMissed():
                self.resolutions[event.ticket] = event
            case events.DeadlineLifted():
                (self.deadlines if event.deadline == "response" else self.resolutions).pop(event.ticket, None)
            case events.QuotaOpened() | events.QuotaUsed():
                self.quota[event.subscription, event.year_starts_on] = event


def apply_entry(
    projection: SlaProjection, offset: int, data: bytes, entry: events.DecodedEntry | None
) -> tuple[list[events.EmittedEvent], bool]:
    """Applies a journal record that decodes to `entry`. Returns the emitted events, and whether the record's
    own event was accepted, that is, neither rejected nor a duplicate."""
    sources = projection.history.sources.copy()
    emitted = [event for event, _ in projection.apply(offset, data, entry)]
    is_new = entry is not None and (entry.source is None or projection.history.sources != sources)
    return emitted, is_new and not any(isinstance(event, events.EventRejected) for event in emitted)


def differences(one: Results, other: Results) -> list[str]:
    """Returns the names of the figures whose final values differ. Earlier revisions do not count."""
    first, second = _figures(one), _figures(other)
    return [name for name in first | second if first.get(name) != second.get(name)]


def _figures(results: Results) -> dict[str, object]:
    """The figures that `differences` compares. Omits withdrawn credits, and months without service time."""
    figures: dict[str, object] = {}
    for name, credit in results.credits.items():
        if credit.total:
            figures[f"credit {name}"] = credit.total, credit.currency
    for (subscription, name), month in results.months.items():
        if month.window_ms:
            times = month.window_ms, month.excluded_ms, month.unmeasured_ms, month.down_ms
            verdict = month.uptime_percent, month.met, month.quarter, month.year, month.may_terminate
            figures[f"month {name} of {subscription}"] = times, verdict
    for ticket, resolution in results.resolutions.items():
        figures[f"resolution of ticket {ticket}"] = type(resolution), resolution.due_at
    for ticket, deadline in results.deadlines.items():
        response = results.responses.get(ticket)
        outcome = type(response), getattr(response, "at", None)
        figures[f"deadline of ticket {ticket}"] = deadline.due_at, outcome
    for (subscription, year), quota in results.quota.items():
        if quota.quota_minutes or quota.used_minutes:
            figures[f"quota of {subscription} from {year}"] = quota.quota_minutes, quota.used_minutes
    return figures
