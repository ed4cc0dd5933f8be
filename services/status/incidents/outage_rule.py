"""Decides which outages an incident is about, alike for the public page, the console and the portal."""

from __future__ import annotations

from collections.abc import Collection

from garant.time import HOUR, MINUTE
from services.sla.projections.measures.timeline import NEVER
from services.status.site.model import ComponentOutage, Incident

NEAR_MS = HOUR
"""A short outage is often over before staff have written about it."""
MAX_UNNOTICED_MS = 5 * MINUTE
"""An outage is dated from the first failed probe, but a customer can notice it up to one probing interval
earlier. Of a longer interval, only this much counts."""


def belongs_to(
    incident: Incident, named: Collection[str] | None, outage: ComponentOutage, lead_ms: int = NEAR_MS
) -> bool:
    """Whether one of the `named` components or targets (None: all) had the outage while the incident was
    open or up to `lead_ms` before, unless staff have chosen otherwise. Their last choice counts.

    A mere notice, and an incident that names nothing, can stay open for days, so they are only about outages
    near their opening."""
    if incident.is_private and outage.component not in incident.targets:
        return False  # it would show the incident to other customers
    ends_at, is_notice = outage.ends_at or NEVER, incident.impact == "none"
    for choice in reversed(incident.outage_choices):
        if (
            choice.target == outage.component
            and choice.starts_at < ends_at
            and outage.starts_at < choice.ends_at
        ):
            return choice.included
    until = incident.resolved_at or NEVER
    if is_notice or named is None:
        until = min(until, incident.opened_at + NEAR_MS)
    is_named = not is_notice if named is None else outage.component in named
    return is_named and outage.starts_at <= until and ends_at >= incident.opened_at - lead_ms


def tickets_since(incident: Incident, outage_starts: Collection[int]) -> int:
    """From when (ms) a customer's ticket may be about the incident, given the starts of its outages. If no
    probe noticed the incident, staff have often learnt of it from the tickets of the hour before."""
    if not outage_starts:
        return incident.opened_at - NEAR_MS
    return min(incident.opened_at, min(outage_starts) - MAX_UNNOTICED_MS)
