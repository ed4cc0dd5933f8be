"""Divides an import into batches, each of which the SLA projection applies at once.

All corrections that concern a subscription are in one batch. Batches are otherwise as small as possible,
because the SLA service does nothing else while it recalculates a batch's subscriptions.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from garant.events import DowntimeCorrected, ImportBatch
from services.sla.projections.engine.held_corrections import HeldCorrections
from shared.imports.outages.spans import ObservedSpan


def divide_into_batches(
    corrections: Sequence[ObservedSpan],
    subscribed: Iterable[set[str]],
    name: str,
    held: HeldCorrections | None = None,
) -> list[ObservedSpan]:
    """Assigns each correction to a batch. Returns the corrections sorted by batch, otherwise in their order.

    `subscribed` has the targets of each subscription, and `name` is unique to this import. An interrupted
    import may have left an incomplete batch in `held`. If that batch lacks N corrections and this import has
    exactly N for the same group of targets, they join that batch, so it need not time out.
    """
    held = held or HeldCorrections()
    targets = {each.target for each in corrections} | {each.target for each in held.corrections.values()}
    group_of = _group_targets(targets, subscribed)
    missing = held.count_missing()
    interrupted = {
        (group_of[each.target], missing[each.batch]): each.batch
        for each in held.corrections.values()
        if isinstance(each, DowntimeCorrected) and each.batch is not None and each.batch in missing
    }
    groups: dict[str, list[ObservedSpan]] = {}
    for each in corrections:
        groups.setdefault(group_of[each.target], []).append(each)
    divided = []
    for number, (group, own) in enumerate(sorted(groups.items()), 1):
        batch = interrupted.get((group, len(own))) or ImportBatch(f"{name}-{number}", len(own))
        divided += [replace(each, batch=batch) for each in own]
    return divided


def _group_targets(targets: set[str], subscribed: Iterable[set[str]]) -> dict[str, str]:
    """Groups the targets that share subscriptions, and maps each target to the lowest id in its group."""
    first = {target: target for target in targets}

    def find(target: str) -> str:
        while first[target] != target:
            first[target] = first[first[target]]
            target = first[target]
        return target

    for own in subscribed:
        linked = {find(target) for target in own & targets}
        first |= dict.fromkeys(linked, min(linked, default=""))
    return {target: find(target) for target in targets}
