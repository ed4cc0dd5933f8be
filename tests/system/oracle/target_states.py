"""Target states from probe results, for histories in which every location reports every slot in order.

A slot may be absent altogether. After each slot the states of the whole past are computed again from all
slots, and an event is emitted for what differs from the events before.
"""

from typing import Any

from tests.system.oracle.clock import HOUR, parse, show

Line = dict[str, Any]
SIX_HOURS = 6 * HOUR
PRESUMED_UP = "monitor: reports no outage, so presumed up"
WEAK_VOTES = {PRESUMED_UP: "presumed", f"{PRESUMED_UP} as before": "still"}


def uptime_events(lines: list[Line]) -> list[tuple[int, dict[str, Any]]]:
    """Each TargetStateChanged and TargetObserved, with the index of the line that causes it."""
    declared: dict[str, dict[str, Any]] = {}
    votes: dict[str, dict[int, dict[tuple[str, str], str]]] = {}
    slots: dict[str, dict[int, str]] = {}
    published: dict[str, dict[int, str]] = {}
    result: list[tuple[int, dict[str, Any]]] = []
    for index, line in enumerate(lines):
        event = line["event"]
        if event["type"] == "TargetDeclared":
            declared[event["target"]] = event
        if event["type"] != "ProbeResult" or event["target"] not in declared:
            continue
        target, slot = event["target"], parse(event["slot"])
        declaration = declared[target]
        slot_votes = votes.setdefault(target, {}).setdefault(slot, {})
        weak = WEAK_VOTES.get(event.get("error")) if event["outcome"] == "unknown" else None
        slot_votes.setdefault((event["check"], event["location"]), weak or event["outcome"])
        expected = {
            (check["check"], where) for check in declaration["checks"] for where in declaration["locations"]
        }
        if set(slot_votes) < expected or slot in slots.get(target, {}):
            continue
        decided = slots.setdefault(target, {})
        decided[slot] = judge_slot(declaration, votes[target], slot)
        before = published.setdefault(target, {})
        for at, state in state_changes(declaration, decided):
            if before.get(at) != state:
                before[at] = state
                changed = {"target": target, "at": show(at), "state": state}
                result.append((index, {"type": "TargetStateChanged", **changed}))
        hour = slot // HOUR * HOUR
        if any(previous < hour for previous in decided):
            earlier = max(previous for previous in decided if previous < slot)
            if earlier < hour:
                result.append((index, {"type": "TargetObserved", "target": target, "through": show(hour)}))
    return result


def judge_slot(declaration: dict[str, Any], votes: dict[int, dict[tuple[str, str], str]], slot: int) -> str:
    """The target's state in one slot: down, unmeasured or up."""
    check_states = []
    for check in declaration["checks"]:
        if check["required"]:
            last, now = "up", "unmeasured"
            for at in sorted(votes):
                if at <= slot:
                    outcomes = [votes[at].get((check["check"], where)) for where in declaration["locations"]]
                    down, up = outcomes.count("down"), outcomes.count("up")
                    if not down + up:
                        up = outcomes.count("presumed") + outcomes.count("still") * (last == "up")
                    now = "unmeasured" if not down + up else last
                    if down != up:
                        now = last = "down" if down > up else "up"
            check_states.append(now)
    return "down" if "down" in check_states else "unmeasured" if "unmeasured" in check_states else "up"


def state_changes(declaration: dict[str, Any], decided: dict[int, str]) -> list[tuple[int, str]]:
    """The target's whole timeline by the slots so far: each state, and from when on."""
    slots = sorted(decided)
    step = declaration["interval_s"] * 1000
    measured = [slot for slot in slots if decided[slot] != "unmeasured"]

    # Runs of equal states. After more than six hours without a measured slot a new run begins.
    confirmed: list[tuple[int, str]] = []
    run: list[int] = []
    for slot in measured:
        earlier = [other for other in measured if other < slot]
        if earlier:
            # The first missing or unmeasured slot since the last measured one.
            missing_since = earlier[-1] + step
            if decided[earlier[-1]] != decided[slot] or (
                missing_since < slot and slot - missing_since > SIX_HOURS
            ):
                run = []
        run.append(slot)
        current = confirmed[-1][1] if confirmed else None
        if decided[slot] != current and len(run) >= declaration[f"confirm_{decided[slot]}"]:
            confirmed.append((run[0], decided[slot]))

    # Unmeasured from such a slot, or from the first absent one, to the next measured slot.
    pauses: list[tuple[int, int | None]] = []
    for i, slot in enumerate(slots):
        after = next((other for other in measured if other > slot), None)
        if decided[slot] == "unmeasured":
            pauses.append((slot, after))
        if i + 1 < len(slots) and slots[i + 1] - slot > 2 * step:
            pauses.append((slot + step, after))

    edges = {at for at, _ in confirmed} | {edge for gap in pauses for edge in gap if edge is not None}
    changes: list[tuple[int, str]] = []
    for at in sorted(edges):
        if not confirmed or at < confirmed[0][0]:
            continue
        state = [state for since, state in confirmed if since <= at][-1]
        if any(start <= at and (end is None or at < end) for start, end in pauses):
            state = "unmeasured"
        if not changes or changes[-1][1] != state:
            changes.append((at, state))
    return changes
