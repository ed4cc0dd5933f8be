"""The rules for changing an added location and the targets that are assigned to it."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from garant.errors import Conflict, InvalidRequest
from garant.events import MAX_LOCATIONS, LocationConfigured, TargetConfigured
from garant.events.codec import encode
from garant.time import Instant
from services.status.registry.targets.checks import has_checks
from services.status.registry.targets.target_view import TargetViews
from shared.locations.heard import HeardLocations
from shared.requests.status.locations import LocationChange

_MAX_EVENT_BYTES = 500_000


def apply_change(
    location: LocationConfigured,
    change: LocationChange,
    targets: Collection[str],
    heard: HeardLocations,
    now: int,
) -> LocationConfigured:
    """Returns the location with `change` applied. Also drops settings about targets that are not in
    `targets`, and about alerts that are no longer in `heard`. Raises InvalidRequest."""
    given = change.model_dump(exclude_unset=True, exclude={"targets"})
    if not location.monitor and (options := [name for name, value in given.items() if value]):
        raise InvalidRequest(f"{options[0]}: only a monitor has this, and an agent does not; leave it out")
    alerts = heard.alerts(location).values()
    reported = {one.name for one in alerts}
    if unknown := [name for name in change.clear if name not in reported]:
        raise InvalidRequest(f"clear: the monitor has not reported {unknown[0]}; use one of its names")
    cleared = location.cleared | dict.fromkeys(change.clear, Instant(now))
    dismissed = {*location.dismissed, *change.dismiss}
    if heard.is_read:
        cleared = {name: at for name, at in cleared.items() if name in reported}
        changes = {f"{one.alert}-{each.at}" for one in alerts for each in one.changes}
        # Each dismissal is the id of an untested target, or a `MissedSpan.id`.
        dismissed = {one for one in dismissed if one in targets or one.rpartition("-")[0] in changes}
    if "silent_after_minutes" in given:
        location = replace(location, silent_after_s=(change.silent_after_minutes or 0) * 60 or None)
    if location.monitor == "gatus" and change.repeats_every_minutes in range(1, 5):
        raise InvalidRequest("repeats_every_minutes: Gatus cannot repeat that often; choose 5 or more")
    if "repeats_every_minutes" in given:
        location = replace(location, repeats_every_s=(change.repeats_every_minutes or 0) * 60 or None)
    changed = replace(
        location,
        trusted=given.get("trusted", location.trusted),
        names={name: target for name, target in (location.names | change.names).items() if target in targets},
        cleared=cleared,
        dismissed=tuple(sorted(dismissed)),
    )
    if len(encode(changed)) > _MAX_EVENT_BYTES:
        raise InvalidRequest("names: there are too many; in the monitor, use the targets' ids as names")
    return changed


def assign_target(
    location: LocationConfigured, target: str, views: TargetViews, now: int
) -> TargetConfigured:
    """Returns the target's configuration with `location` added. Raises InvalidRequest."""
    view = views.find(target, now)
    if view is None or view.source is None:
        raise InvalidRequest(f"targets: there is no target {target}; `garant target list` lists them")
    if not isinstance(event := view.settings, TargetConfigured):
        problem = "is in the configuration file of the agents; move it from there into the console first"
    elif len(event.locations) >= MAX_LOCATIONS:
        problem = f"has {MAX_LOCATIONS} locations, the most that a target can have; take one off it first"
    elif not location.monitor and not has_checks(event.checks):
        problem = "has no check that an agent could run; give it one first"
    else:
        return replace(event, locations=(*event.locations, location.location))
    raise InvalidRequest(f"targets: {target} {problem}")


def unassign_targets(
    name: str, targets: Collection[TargetConfigured], working: Collection[str]
) -> list[TargetConfigured]:
    """Returns `targets` without the location `name`. Raises Conflict if that leaves a target without any
    `working` location."""
    left = [replace(one, locations=tuple(each for each in one.locations if each != name)) for one in targets]
    if lost := sorted(one.target for one in left if not any(each in working for each in one.locations)):
        raise Conflict(
            f"without {name}, no location would measure {', '.join(lost)}; "
            "first give each of these targets another location that reports, or remove the target"
        )
    return left
