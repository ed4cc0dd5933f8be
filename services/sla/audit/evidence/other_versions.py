"""Tells whether other versions can explain why two signed files differ.

The vendor chooses which versions a file names. So they never make a difference disappear, and they excuse
only what they could have caused.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date

from msgspec.structs import astuple

from services.sla.audit.evidence.comparison import Change
from services.sla.audit.evidence.signed_files import SignedFile
from shared.calendar import day_start, tzdata_version
from shared.contracts.status.monthly_list import SignedOutage
from shared.events import ReplayLine
from shared.events.codec import decode_event
from shared.time import DAY, HOUR, Instant

_SHIFT = 2 * HOUR
"""By how much another version of tzdata is taken to move a local midnight at most."""


def explain_by_versions(earlier: SignedFile, later: SignedFile, changes: Sequence[Change]) -> str | None:
    """How to go on, if versions can explain all of `changes`; None if they cannot."""
    signed, installed, advice = earlier.figures.tzdata, tzdata_version(), []
    may_be_python = earlier.figures.rules is None and later.figures.rules is not None
    if may_be_python and all(_may_be_hour_24(one, changes, earlier) for one in changes):
        advice.append(
            "On Python 3.14, Garant up to 0.3.0 accepted times written as 24:00:00, which it now rejects. "
            "If that is the cause, your vendor can show you the rejected event."
        )
    are_same = signed is not None and signed == later.figures.tzdata
    if not (are_same and signed == installed) and _may_be_zone(changes, later, are_same):
        if signed is None:
            step = "The earlier file names no version of tzdata. Ask your vendor for it, and install it"
        elif signed != installed:
            step = f"The earlier file was made with tzdata {signed}. Run `pip install tzdata=={signed}`"
        else:
            step = f"FILE was made with another version of tzdata. Ask your vendor for one made with {signed}"
        advice.append(f"Time zone rules may differ. {step}; then check again.")
    return " ".join([*advice, "If these differences remain, history was rewritten."]) if advice else None


def _may_be_hour_24(change: Change, changes: Sequence[Change], earlier: SignedFile) -> bool:
    """Such an event was written with the next midnight, and now it is gone. The probes never wrote one."""
    if isinstance(line := change.subject, ReplayLine):
        is_gone = line in earlier.lines and line.stated is not False
        return is_gone and any(at % DAY == 0 for at in _instants(line))
    if earlier.lines:  # its figures follow from its lines
        return change.subject is not None and any(isinstance(one.subject, ReplayLine) for one in changes)
    if isinstance(outage := change.subject, SignedOutage):
        return outage.starts_at % DAY == 0 or outage.ends_at % DAY == 0
    return change.subject is not None


def _may_be_zone(changes: Sequence[Change], later: SignedFile, are_same: bool) -> bool:
    """A zone can change any verdict or credit. It moves an outage or a target's line into a file, or out of
    it, only around the midnight at which a subscription or the terms change."""
    events = [decode_event(line.event) for line in later.lines]
    days = (getattr(one, name, None) for one in events for name in ("starts_on", "effective_on", "ends_on"))
    edges = {day_start(day, later.figures.zone) for day in days if day and day.year > 1}
    reach = _SHIFT + (later.history.terms.on(date.max).terms.bridge_hours * HOUR if later.history else 0)

    def is_explained(change: Change) -> bool:
        if isinstance(line := change.subject, ReplayLine):
            may_be_cut = not are_same and hasattr(decode_event(line.event), "target")
            return may_be_cut and any(abs(at - edge) <= reach for at in _instants(line) for edge in edges)
        if isinstance(outage := change.subject, SignedOutage):
            near = sum(outage.starts_at - _SHIFT <= edge <= outage.ends_at + _SHIFT for edge in edges)
            return change.lost_ms <= near * _SHIFT
        return change.subject is not None

    return all(map(is_explained, changes))


def _instants(line: ReplayLine) -> list[Instant]:
    return [value for value in astuple(decode_event(line.event)) if isinstance(value, Instant)]
