"""Turns Statuspage's incidents into outages of targets, with a note for each incident that has no outage.

An incident usually lasts longer than its outages, and its impact describes the whole page. So only the
component states in the incident's updates count.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import astuple

from garant.text import blank_unprintable
from garant.time import FIRST_YEAR, LAST_YEAR, format_instant
from shared.imports.outages.entries import Entry, join_entries
from shared.imports.outages.problems import MESSAGES, ImportRefused, Problem
from shared.imports.outages.spans import ObservedSpan
from shared.imports.outages.statuspage_json import StatuspageIncident, find_listing_date, read_incidents
from shared.imports.outages.targets import KnownTargets
from shared.locales.durations import format_downtime

_MAJOR, _PARTIAL = "major_outage", "partial_outage"
_MAX_NAME = 255


class _Change(Struct, frozen=True):
    """A component's change to the state `new`, effective from `at` and written at `written_at` (both ms)."""

    at: int
    written_at: int
    old: str | None
    new: str
    incident: StatuspageIncident


class _Outage(Struct, frozen=True):
    """A component's outage (times in ms). If `end` is a guess, `doubt` says why, as a key in MESSAGES."""

    component: str
    start: int
    end: int
    is_partial: bool
    doubt: str


class _Ending(Struct, frozen=True):
    """Clues to when an incident ended: its sorted resolution times and last activity (ms), and the current
    state of each component."""

    resolutions: list[int]
    last_activity: int
    states: dict[str, str | None]


def read_statuspage(
    data: bytes,
    period: tuple[int, int],
    named: Sequence[str],
    known: KnownTargets,
    count_partial: bool | None,
) -> tuple[list[ObservedSpan], list[Problem], tuple[int, int]]:
    """Returns the targets' states within `period`, notes for the user, and a pair of downtime totals (ms)
    over all targets. The first total leaves out partial outages, and the second includes them. The states
    include partial outages unless `count_partial` is false. Raises ImportRefused."""
    incidents, cut = read_incidents(data)
    _check_years(incidents)
    notes = [_check_coverage(incidents, cut, period[0])]
    chosen = {
        (old or typed).strip(): typed.strip() for old, _, typed in (one.rpartition("=") for one in named)
    }
    if unknown := [known.describe_unknown(typed) for typed in chosen.values() if not known.find(typed)]:
        raise ImportRefused(unknown)
    mapped = {name: known.find(typed) or "" for name, typed in chosen.items()}
    names, targets, guessed = _match_components(incidents, mapped, known)
    entries: dict[str, list[tuple[Entry, bool]]] = {one: [] for one in (*mapped.values(), *targets.values())}
    if not entries:
        raise ImportRefused([Problem("no_component_matches", other=", ".join(sorted(names.values())) or "–")])
    outages, noted = _find_outages(incidents, period[1]), defaultdict(list)
    for incident in sorted(
        incidents, key=lambda one: (one.impact not in ("critical", "major"), one.created_at)
    ):
        own, kinds, description = outages[incident.id], set(), _describe(incident)
        if not own:
            is_within = _ms(incident.created_at) < period[1] and period[0] <= _last_activity(incident)
            kinds.add((_explain_skip(incident) if is_within else "skipped_outside", ""))
        for outage in own:
            if outage.start < period[0] or outage.end > period[1]:
                kinds.add(("skipped_outside", ""))
            if outage.end <= period[0] or outage.start >= period[1]:
                continue
            if outage.component not in targets:
                kinds.add(("skipped_component", outage.component))
                continue
            entry = Entry(0, "down", outage.start, outage.end, _clean(incident.name), "", None)
            entries[targets[outage.component]].append((entry, outage.is_partial))
            kinds.add(
                ("skipped_partial" if outage.is_partial and count_partial is False else outage.doubt, "")
            )
        for key in kinds - {("", "")}:
            noted[key].append(description)
    for (kind, code), listed in sorted(
        noted.items(), key=lambda one: (list(MESSAGES).index(one[0][0]), one[0])
    ):
        notes.append(Problem(kind, typed=names.get(code, ""), other=_clean(code), incidents=tuple(listed)))
    notes += [Problem("components_matched", other="; ".join(guessed))] if guessed else []

    def join(with_partial: bool) -> Iterator[ObservedSpan]:
        for target, own in sorted(entries.items()):
            yield from join_entries(
                target, (one for one, partial in own if with_partial or not partial), period
            )

    major, both = (
        sum(span.ends_at - span.starts_at for span in join(answer) if span.state == "down")
        for answer in (False, True)
    )
    return list(join(count_partial is not False)), notes, (major, both)


def _check_years(incidents: Sequence[StatuspageIncident]) -> None:
    problems = [
        Problem("year_out_of_range", typed=str(value.date()), other=_clean(incident.name))
        for incident in incidents
        for part in (incident, *incident.incident_updates)
        for value in astuple(part)
        if isinstance(value, datetime) and not FIRST_YEAR <= value.year <= LAST_YEAR
    ]
    if problems:
        raise ImportRefused(list(dict.fromkeys(problems)))


def _check_coverage(incidents: Sequence[StatuspageIncident], cut: datetime | None, start: int) -> Problem:
    """Returns a note on the dates that the file covers. Raises ImportRefused if there are no incidents, or if
    the period's `start` lies before `cut`, the time before which incidents are missing."""
    if not incidents:
        raise ImportRefused([Problem("no_incidents")])
    if cut and start < _ms(cut):
        raise ImportRefused([Problem("history_cut_off", other=format_instant(_ms(cut)))])
    dates = list(map(find_listing_date, incidents))
    return Problem("incidents_covered", typed=str(min(dates).date()), other=str(max(dates).date()))


def _match_components(
    incidents: Sequence[StatuspageIncident], mapped: dict[str, str], known: KnownTargets
) -> tuple[dict[str, str], dict[str, str], list[str]]:
    """Matches Statuspage's components to targets. Returns {component id: latest name}, {component id:
    target}, and a list of the matches that were guessed from an earlier or shortened name. A name that two
    components share matches only if the user has mapped it."""
    full, short = defaultdict[str, list[str]](list), defaultdict[str, list[str]](list)
    for incident in sorted(incidents, key=lambda one: one.created_at, reverse=True):
        for component in incident.components or ():
            short[component.id].append(_clean(component.name))
        for update in incident.incident_updates:
            for affected in update.affected_components or ():
                if affected.code:
                    full[affected.code].append(_clean(affected.name))
                    short[affected.code].append(_clean(affected.name).split(" - ", 1)[-1])
    full_uses = Counter(name for own in full.values() for name in set(own))
    uses = Counter(name for code in short for name in {*full[code], *short[code]})
    names, targets, guessed = {}, {}, []
    for code in short:
        names[code] = (full[code] or short[code])[0]
        unique = [one for one in full[code] if full_uses[one] == 1] + [
            one for one in short[code] if uses[one] == 1
        ]
        if name := next((one for one in (code, *full[code], *unique) if one in mapped), None):
            targets[code] = mapped[name]
        elif name := next(filter(known.find, dict.fromkeys(unique)), None):
            targets[code] = known.find(name) or ""
            guessed += [f"{names[code]} → {targets[code]}"] if name != names[code] else []
    return names, targets, sorted(guessed)


def _find_outages(incidents: Sequence[StatuspageIncident], until: int) -> dict[str, list[_Outage]]:
    """Returns the outages by incident id. An outage that is still open ends at `until` (ms)."""
    changes, outages = defaultdict(list), defaultdict(list)
    for incident in incidents:
        for update in reversed(incident.incident_updates):
            times = _ms(update.display_at or update.created_at), _ms(update.created_at)
            for one in update.affected_components or ():
                if one.code and one.new_status:
                    changes[one.code].append(_Change(*times, one.old_status, one.new_status, incident))
    endings = {incident.id: _read_ending(incident) for incident in incidents}
    for code, history in changes.items():
        history.sort(key=lambda change: (change.at, change.written_at))
        previous: dict[str, _Change] = {}
        for change, following in zip(history, _find_successors(history), strict=True):
            before = previous.get(change.incident.id)
            if before and before.written_at > change.written_at and change.old == change.new:
                continue  # "still down" was written first, and then the recovery was backdated to before it
            previous[change.incident.id] = change
            if change.new in (_MAJOR, _PARTIAL) and not _is_maintenance(change.incident):
                end, doubt = _find_end(code, change, following, endings[change.incident.id], until)
                if change.at < end:
                    outages[change.incident.id].append(
                        _Outage(code, change.at, end, change.new == _PARTIAL, doubt)
                    )
    return outages


def _read_ending(incident: StatuspageIncident) -> _Ending:
    times = [
        one.display_at or one.created_at for one in incident.incident_updates if one.status == "resolved"
    ]
    resolutions = sorted(map(_ms, filter(None, (*times, incident.resolved_at))))
    return _Ending(
        resolutions, _last_activity(incident), {one.id: one.status for one in incident.components or ()}
    )


def _find_successors(history: Sequence[_Change]) -> list[_Change | None]:
    """For each change in one component's `history`, finds the change that ends the state it set, or None.
    That is the next change that belongs to the same incident, or that leaves this state. A component has only
    one state on the page, so an overlapping incident can end an outage too."""
    next_own, next_leaving, successors, end = dict[str, int](), dict[str | None, int](), [], len(history)
    for index, change in reversed(list(enumerate(history))):
        following = min(next_own.get(change.incident.id, end), next_leaving.get(change.new, end))
        successors.append(history[following] if following < end else None)
        next_own[change.incident.id] = index
        if change.old != change.new:
            next_leaving[change.old] = index
    return successors[::-1]


def _find_end(
    code: str, change: _Change, following: _Change | None, ending: _Ending, until: int
) -> tuple[int, str]:
    """Returns the `end` and `doubt` of the `_Outage` that `change` begins. `doubt` is "" if `end` is sure."""
    index = bisect_left(ending.resolutions, change.at)
    resolved_at = ending.resolutions[index] if index < len(ending.resolutions) else None
    if resolved_at is None and change.incident.status in ("resolved", "postmortem"):
        return change.at, ""
    if following and (resolved_at is None or following.at <= resolved_at):
        return following.at, "" if following.old in (change.new, _MAJOR) else "end_unrecorded"
    if resolved_at is not None:
        return resolved_at, "end_unrecorded"
    if ending.states.get(code, change.new) != change.new:
        return ending.last_activity, "end_unrecorded"  # the incident was left open after the recovery
    return max(until, change.at + 1), "outage_open"


def _explain_skip(incident: StatuspageIncident) -> str:
    """Returns why the incident yields no outages, as a key in MESSAGES."""
    states = {
        one.new_status for update in incident.incident_updates for one in update.affected_components or ()
    }
    if _is_maintenance(incident):
        return "skipped_maintenance"
    if states & {_MAJOR, _PARTIAL}:
        return "skipped_no_length"
    if "degraded_performance" in states:
        return "skipped_degraded"
    return "skipped_no_state" if any(states) or incident.components else "skipped_no_component"


def _is_maintenance(incident: StatuspageIncident) -> bool:
    return incident.impact == "maintenance" or incident.scheduled_for is not None


def _last_activity(incident: StatuspageIncident) -> int:
    updates = (update.display_at or update.created_at for update in incident.incident_updates)
    return _ms(incident.resolved_at or max(updates, default=incident.created_at))


def _describe(incident: StatuspageIncident) -> str:
    """Names an incident in a note: "2026-03-04 09:00+01:00, major, 1 h 30 min: Logins fail"."""
    start = incident.scheduled_for or incident.created_at
    length = format_downtime(ms) if (ms := _last_activity(incident) - _ms(start)) > 0 else ""
    facts = filter(
        None, (start.isoformat(" ", "minutes"), incident.impact, length if incident.resolved_at else "")
    )
    return _clean(f"{', '.join(facts)}: {incident.name}")


def _clean(text: str) -> str:
    return " ".join(blank_unprintable(text).split())[:_MAX_NAME]


def _ms(time: datetime) -> int:
    """Returns `time` in epoch ms, truncated to whole seconds as Statuspage shows it."""
    return int(time.timestamp()) * 1_000
