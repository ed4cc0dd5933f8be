"""Calls the URL of an outside monitor, which alerts somebody when the calls stop."""

from __future__ import annotations

from collections.abc import Iterable

from garant.client import send_request
from garant.client.conditions import ActiveCondition

_TIMEOUT_S = 10.0
_VITAL_SERVICES = {"probe", "sla", "status", "support"}
"""The services that measure, evaluate and alert. If any other service fails, Garant can still report it."""


def list_obstacles(conditions: Iterable[ActiveCondition]) -> list[str]:
    """The names of the conditions that stop the heartbeat."""
    return [
        one.name
        for one in conditions
        if one.stops_heartbeat and any(_VITAL_SERVICES.intersection(case.services) for case in one.cases)
    ]


def send_heartbeat(url: str) -> str:
    """Calls the monitor's URL. Returns "" on success, or else the error without the secret URL."""
    try:
        response = send_request("GET", url, headers={"User-Agent": "Garant-Status/1"}, timeout_s=_TIMEOUT_S)
    except OSError as error:
        return f"no answer: {error.strerror or type(error).__name__}"
    if response.body.startswith(b"OK (not found)"):  # Healthchecks says so with the status 200
        return "the monitor does not know this URL"
    return "" if 200 <= response.status < 300 else f"the monitor answered {response.status}"
