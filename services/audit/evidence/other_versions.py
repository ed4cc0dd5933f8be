"""Decides whether different versions of Garant, Python or tzdata can explain why two signed files differ.

The vendor chooses which versions a file names. So versions never make a difference disappear, and they excuse
only the differences that they could have caused.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date

from msgspec.structs import asdict, replace

from garant.client.status.monthly_list import SignedOutage
from garant.events import ReplayLine
from garant.events.codec import decode_event
from garant.time import DAY, HOUR, Instant
from services.audit.evidence.comparison import ZONE_SHIFT_MS, Change, find_revised
from services.audit.evidence.signed_files import SignedFile, apply_lines
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.calendar import day_start, tzdata_version


def explain_by_versions(earlier: SignedFile, later: SignedFile, changes: Sequence[Change]) -> str | None:
    """Returns advice for the customer if different versions can explain all `changes`, and otherwise None."""
    signed, installed, advice = earlier.figures.tzdata, tzdata_version(), []
    may_be_python = earlier.figures.rules is None and later.figures.rules is not None
    if may_be_python and _may_be_hour_24(changes, earlier):
        advice.append(
            "On Python 3.14, Garant up to 0.3.0 accepted times written as 24:00:00, which it now rejects. "
            "If that is the cause, your vendor can show you the rejected event."
        )
    are_same = signed is not None and signed == later.figures.tzdata
    if not (are_same and signed == installed) and _may_be_zone(changes, earlier, later, are_same):
        if signed is None:
            step = "The earlier file names no version of tzdata. Ask your vendor for it, and install it"
        elif signed != installed:
            step = f"The earlier file was made with tzdata {signed}. Run `pip install tzdata=={signed}`"
        else:
            step = f"FILE was made with another version of tzdata. Ask your vendor for one made with {signed}"
        advice.append(f"Time zone rules may differ. {step}; then check again.")
    return " ".join([*advice, "If these differences remain, history was rewritten."]) if advice else None


def _may_be_hour_24(changes: Sequence[Change], earlier: SignedFile) -> bool:
    """Whether all `changes` could come from events with a time written as 24:00:00. Older versions accepted
    such events on Python 3.14, and newer ones reject them. The probes never wrote such an event."""
    gone = [one.subject for one in changes if isinstance(one.subject, ReplayLine)]
    history = apply_lines(SlaProjection(History()), (line for line in earlier.lines if line not in gone))
    follows = find_revised(earlier, replace(earlier, history=history)) if earlier.lines else []

    def is_explained(change: Change) -> bool:
        if isinstance(line := change.subject, ReplayLine):
            is_gone = line in earlier.lines and line.stated is not False
            return is_gone and any(at % DAY == 0 for at in _instants(line).values())
        if earlier.lines:
            return change.text in follows
        if isinstance(outage := change.subject, SignedOutage):
            return outage.starts_at % DAY == 0 or outage.ends_at % DAY == 0
        return change.subject is not None

    return all(map(is_explained, changes))


def _may_be_zone(changes: Sequence[Change], earlier: SignedFile, later: SignedFile, are_same: bool) -> bool:
    """Whether different time zone rules could explain all `changes`. A changed verdict or credit always
    qualifies. An added or removed outage, or event about a target, qualifies only if it is near the midnight
    at which a subscription or the terms change."""
    events = [decode_event(line.event) for line in later.lines if line.recorded_at <= earlier.figures.through]
    days = (getattr(one, name, None) for one in events for name in ("starts_on", "effective_on", "ends_on"))
    edges = {day_start(day, later.figures.zone) for day in days if day and day.year > 1}
    reach = ZONE_SHIFT_MS + (
        later.history.terms.on(date.max).terms.bridge_hours * HOUR if later.history else 0
    )

    def is_explained(change: Change) -> bool:
        if isinstance(line := change.subject, ReplayLine):
            may_be_cut, times = not are_same and hasattr(decode_event(line.event), "target"), _instants(line)
            about = [times[name] for name in ("starts_at", "ends_at") if name in times] or times.values()
            return may_be_cut and any(abs(at - edge) <= reach for at in about for edge in edges)
        if isinstance(outage := change.subject, SignedOutage):
            near = sum(
                outage.starts_at - ZONE_SHIFT_MS <= edge <= outage.ends_at + ZONE_SHIFT_MS for edge in edges
            )
            return change.lost_ms <= near * ZONE_SHIFT_MS
        return change.subject is not None

    return all(map(is_explained, changes))


def _instants(line: ReplayLine) -> dict[str, Instant]:
    return {name: one for name, one in asdict(decode_event(line.event)).items() if isinstance(one, Instant)}
