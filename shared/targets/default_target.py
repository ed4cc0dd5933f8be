"""Chooses the target of a cloud subscription that is promised uptime, but was entered without a target."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from garant.client import ServiceClient
from garant.client.status.targets import TargetResponse
from garant.time import format_instant
from shared.terms.plan_names import promises_uptime


def needs_target(billing: ServiceClient, start: Mapping[str, Any], now_ms: int) -> bool:
    """Whether the request `start` is for a cloud subscription that is promised uptime. Today's terms decide,
    since a subscription may be older than the first terms. Raises RequestRefused and TokenMissing."""
    day = max(start["starts_on"], format_instant(now_ms)[:10])
    return start["deployment"] == "cloud" and promises_uptime(billing, start.get("plan"), day)


def choose_default_target(listed: Iterable[TargetResponse]) -> str | None:
    """Returns the id of the only monitored target that the status page shows. Returns None if the page shows
    none or several, so that a person must choose. `listed` is the status service's list of targets."""
    public = [one.target for one in listed if one.source and one.components]
    return public[0] if len(public) == 1 else None
