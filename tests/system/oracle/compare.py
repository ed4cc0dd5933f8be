"""Replays random histories with the product and with the model, and says where they first differ."""

import json
from random import Random
from typing import Any

from tests.system.oracle.clock import parse
from tests.system.oracle.model import emitted_events
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_histories import history, probe_history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_successor_histories import successor_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history

Event = dict[str, Any]


def comparable(event: Event) -> Event:
    """An emitted event without what only the product knows."""
    left_out = {"calculation", "reason", "journal"}
    position = {name: value for name, value in event["journal"].items() if name != "digest"}
    kept = {**{name: value for name, value in event.items() if name not in left_out}, "journal": position}
    calculation = event["calculation"] if event.get("total", "0.00") != "0.00" else {}
    restrictions = {
        name: calculation[name]
        for name in ("plan", "claim", "at_end", "uncapped", "target")
        if name in calculation
    }
    return {**kept, "calculation": restrictions} if restrictions else kept


def without_positions(events: list[Event]) -> list[Event]:
    """Without journal positions: the uptime projection may emit more or fewer changes for the same states."""
    return [{name: value for name, value in one.items() if name != "journal"} for one in events]


def replay_with_product(lines: list[dict[str, Any]]) -> list[Event]:
    """The events that the product's replay prints, in the form to compare."""
    from cli.audit.replay import replay_lines

    history = (json.dumps(line).encode() for line in lines)
    return [comparable(json.loads(event)) for event in replay_lines(history)]


def replay_with_restarts(lines: list[dict[str, Any]]) -> list[Event]:
    """The same from a projection that now and then goes on from its snapshot, without what it had cached."""
    from garant.events.codec import encode_state, state_decoder
    from services.sla.runtime.sla_snapshots import Snapshot
    from tests.services.sla.kit.story import Story

    rng, story, emitted = Random(len(lines)), Story(), list[bytes]()
    for line in lines:
        if rng.random() < 0.1:
            emitted += story.emitted_bytes
            saved, entries = encode_state(Snapshot(story.projection.history)), story.entries
            story = Story(state_decoder(Snapshot).decode(saved).history)
            story.entries = entries
        story.at(parse(line["recorded_at"])).record(json.dumps(line["event"]).encode())
    return [comparable(json.loads(event)) for event in emitted + story.emitted_bytes]


def compare_history(seed: int) -> str | None:
    """How replay and model differ on `history(seed)`, or None."""
    return difference(history(seed))


def compare_probe_history(seed: int) -> str | None:
    """How they differ on `probe_history(seed)`, or None."""
    return difference(probe_history(seed), probed=True)


def compare_support_history(seed: int) -> str | None:
    """How they differ on `support_history(seed)`, or None."""
    return difference(support_history(seed))


def compare_successor_history(seed: int) -> str | None:
    """How they differ on `successor_history(seed)`, with restarts or without, or None."""
    return difference(successor_history(seed), restarts=True)


def compare_corrected_history(seed: int) -> str | None:
    """How they differ on `corrected_history(seed)`, with restarts or without, or None."""
    return difference(corrected_history(seed), restarts=True)


def compare_maintenance_history(seed: int) -> str | None:
    """How they differ on `maintenance_history(seed)`, with restarts or without, or None."""
    return difference(maintenance_history(seed), restarts=True)


def compare_plan_history(seed: int) -> str | None:
    """How they differ on `plan_history(seed)`, with restarts or without, or None."""
    return difference(plan_history(seed), restarts=True)


def compare_plan_support_history(seed: int) -> str | None:
    """How they differ on `plan_support_history(seed)`, with restarts or without, or None."""
    return difference(plan_support_history(seed), restarts=True)


def compare_v3_history(seed: int) -> str | None:
    """How they differ on `v3_history(seed)`, with restarts or without, or None."""
    return difference(v3_history(seed), restarts=True)


def compare_exclusion_history(seed: int) -> str | None:
    """How they differ on `exclusion_history(seed)`, with restarts or without, or None."""
    return difference(exclusion_history(seed), restarts=True)


def compare_v4_history(seed: int) -> str | None:
    """How they differ on `v4_history(seed)`, with restarts or without, or None."""
    return difference(v4_history(seed), restarts=True)


def compare_v5_history(seed: int) -> str | None:
    """How they differ on `v5_history(seed)`, with restarts or without, or None."""
    return difference(v5_history(seed), restarts=True)


def difference(lines: list[dict[str, Any]], *, probed: bool = False, restarts: bool = False) -> str | None:
    """The first difference between model and product, readable; None when they agree.

    `probed`: the history has probe results; events are compared without their journal positions.
    `restarts`: `replay_with_restarts` has to agree, too.
    """
    model, product = emitted_events(lines), replay_with_product(lines)
    if restarts and model == product:
        product = replay_with_restarts(lines)
    if probed:
        model, product = without_positions(model), without_positions(product)
    for number in range(max(len(model), len(product))):
        expected = model[number] if number < len(model) else None
        found = product[number] if number < len(product) else None
        if expected == found:
            continue
        text = [f"event {number} differs"]
        names = dict.fromkeys([*(expected or {}), *(found or {})])
        if expected and found and expected["type"] == found["type"]:
            text += [
                f"  {name}: model {expected.get(name)!r}, product {found.get(name)!r}"
                for name in names
                if expected.get(name) != found.get(name)
            ]
        text += [f"  model:   {json.dumps(expected)}", f"  product: {json.dumps(found)}"]
        return "\n".join(text)
    return None
