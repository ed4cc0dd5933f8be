"""Decides which outages belong to an incident. The page, the console and the portal share this rule."""

from __future__ import annotations

from collections.abc import Collection

from garant.time import HOUR, MINUTE
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.model import ComponentOutage, Incident

NEAR_MS = HOUR
"""An outage that ended up to this long before an incident still belongs to it, because a short outage is
often over before staff have written about it."""
MAX_UNNOTICED_MS = 5 * MINUTE
"""How long before an outage's measured start a ticket can already be about the outage. A customer can notice
an outage up to one probe interval before the first failed probe. Only this much of a longer interval
counts."""


def belongs_to(
    incident: Incident, named: Collection[str] | None, outage: ComponentOutage, lead_ms: int = NEAR_MS
) -> bool:
    """Whether the outage belongs to the incident. The first rule that applies decides:

    1. A private incident never gets the outages of other targets than its own.
    2. If staff included or excluded the outage, their last choice applies.
    3. The outage must have hit something in `named` while the incident was open, or up to `lead_ms` before.

    `named` holds components or targets. None means all, but for a notice (impact "none") it means none. A
    notice, or an incident with `named` None, can stay open for days, so only its first hour counts.
    """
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
    """The earliest time (ms) at which a ticket may be about the incident. If the incident has no measured
    outage, staff have often learnt of it from tickets, so the hour before its opening counts."""
    if not outage_starts:
        return incident.opened_at - NEAR_MS
    return min(incident.opened_at, min(outage_starts) - MAX_UNNOTICED_MS)
