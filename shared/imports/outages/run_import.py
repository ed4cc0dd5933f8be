"""Previews an import of outages and publishes it, both through the status service. Instants are in ms."""

from collections.abc import Callable, Sequence
from hashlib import sha256
from typing import Literal

from msgspec import Struct, json, to_builtins
from msgspec.structs import replace

from garant.client import ServiceClient
from garant.client.status.previews import PREVIEW_OUTAGE_IMPORT
from garant.client.status.targets import IMPORT_CORRECTIONS
from garant.events.codec import decode_as, encode
from garant.time import format_instant
from shared.imports.outages.spans import ObservedSpan
from shared.previews.credit_preview import CreditPreview
from shared.previews.fetch_preview import PREVIEW_TIMEOUT_S, mark_held, wait_for_subscriptions


class KeptSpan(Struct, frozen=True):
    """A span that is not imported, because Garant has `measured` it or a person has `corrected` it.
    `differs_ms` is how long the former monitor disagrees within the span."""

    starts_at: int
    ends_at: int
    because: Literal["measured", "corrected"]
    differs_ms: int


class TargetPlan(Struct, frozen=True):
    """What an import does for one target. The former monitor saw `outages` outages totalling `down_ms`.
    `new_ms` is the time whose state the import changes. `replaced_ms` is the part of that time which had
    another state from an earlier import. `long_outages` are so long that somebody should check them."""

    target: str
    outages: int
    down_ms: int
    new_ms: int
    replaced_ms: int
    kept: list[KeptSpan]
    long_outages: list[ObservedSpan] = []


class ImportPlan(Struct, frozen=True):
    """An import's effect on each target, and its `corrections` in the order in which to publish them."""

    targets: list[TargetPlan]
    corrections: list[ObservedSpan]


_AT_ONCE = 50
"""The number of corrections per request. Other corrections and announcements wait while a request runs."""


class ImportPreview(Struct, frozen=True):
    """What an import would publish, and the credits that would follow, as of `now` (ms)."""

    plan: ImportPlan
    credits: CreditPreview
    now: int = 0

    @property
    def digest(self) -> str:
        """A hash of the preview, which stays the same as long as the import would have the same effect."""
        # An incident that is still open today ends later in each preview, and could never be confirmed.
        spans = [replace(one, ends_at=0) if one.ends_at == self.now else one for one in self.plan.corrections]
        return digest_of(spans, self.credits)


def digest_of(corrections: Sequence[ObservedSpan], credits: CreditPreview | None) -> str:
    """Returns a hash of what a person confirms: the corrections, and the credits if they were shown. It
    ignores the end times of "up" spans. Otherwise an import that runs until now would get a new hash with
    every preview."""
    stated = [
        (each.target, each.starts_at, each.state, each.state != "up" and each.ends_at) for each in corrections
    ]
    changes = credits and [(each.credit, each.before, each.after, each.highest) for each in credits.changes]
    return sha256(encode((stated, changes))).hexdigest()


def preview_import(
    status: ServiceClient, billing: ServiceClient, spans: Sequence[ObservedSpan], now: int
) -> ImportPreview:
    """Returns what the import of `spans` at `now` (ms) would do. Raises OperatorError if that is unknown."""
    wait_for_subscriptions(billing)
    body = {"spans": [json.encode(span, enc_hook=int).decode() for span in spans], "now": now}
    answer = status.call(PREVIEW_OUTAGE_IMPORT, body=body, timeout_s=PREVIEW_TIMEOUT_S)
    preview = decode_as(ImportPreview, encode(answer))
    return replace(preview, credits=mark_held(billing, preview.credits))


def publish_import(
    status: ServiceClient, plan: ImportPlan, advance: Callable[[int], object] = lambda _: None
) -> None:
    """Publishes the plan's corrections in order, and calls `advance` with the number sent in each request.
    Raises RequestRefused. Planning again after that gives the remaining corrections."""
    for first in range(0, len(plan.corrections), _AT_ONCE):
        corrections = [
            {
                "target": span.target,
                "starts_at": format_instant(span.starts_at),
                "ends_at": format_instant(span.ends_at),
                "state": span.state,
                "reason": span.reason,
                **({"batch": to_builtins(span.batch)} if span.batch else {}),
            }
            for span in plan.corrections[first : first + _AT_ONCE]
        ]
        status.call(IMPORT_CORRECTIONS, body={"corrections": corrections})
        advance(len(corrections))
