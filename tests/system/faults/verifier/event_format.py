"""What must become of a record by its bytes alone (docs/reference/events.md).

- `dead`: a dead letter. It is no JSON object, or an event on another event's topic, or has an invalid header
  `origin`; on `probe.results` it is whatever is no probe event.
- `rejected`: it comes into the journal, and is rejected there. Its type is unknown, or a field missing or
  wrong.
- `accepted`: an event.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from datetime import date
from functools import lru_cache
from typing import Any

Check = Callable[[Any], bool]

INSTANT = re.compile(r"(\d{4})-\d\d-\d\dT([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{3})?Z")
ORIGIN = re.compile(r".+/\d+/\d+/\d+")
MONEY = re.compile(r"-?\d+\.\d\d")


def _id(value: Any) -> bool:
    return isinstance(value, str) and 1 <= len(value) <= 200


def _text(value: Any) -> bool:
    return isinstance(value, str)


def _day(value: Any) -> bool:
    try:
        return isinstance(value, str) and 1970 <= date.fromisoformat(value).year < 2100 and len(value) == 10
    except ValueError:
        return False


def _instant(value: Any) -> bool:
    return isinstance(value, str) and INSTANT.fullmatch(value) is not None and _day(value[:10])


def _money(value: Any) -> bool:
    return isinstance(value, str) and MONEY.fullmatch(value) is not None


def _whole(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _flag(value: Any) -> bool:
    return isinstance(value, bool)


def _object(value: Any) -> bool:
    return isinstance(value, dict)


def _list_of(check: Check) -> Check:
    return lambda value: isinstance(value, list) and all(check(one) for one in value)


def _one_of(*values: str) -> Check:
    return lambda value: value in values


def _or_null(check: Check) -> Check:
    return lambda value: value is None or check(value)


def _with_fields(fields: dict[str, Check]) -> Check:
    return lambda value: (
        isinstance(value, dict)
        and all(name in value and check(value[name]) for name, check in fields.items())
    )


_STATE = _one_of("up", "down", "unmeasured")
_SEVERITY = _one_of("down", "serious", "moderate", "limited")
_KIND = _one_of("account", "bug", "global", "unclassified")
_DEPLOYMENT = _one_of("cloud", "on-premises")
_WHOSE = {"account": _id, "subscription": _id}
_TICKET = {"account": _id, "ticket": _id, "at": _instant}
_WORK = {"account": _id, "ticket": _id, "entry": _id, "minutes": _whole, "at": _instant}
_OUTCOME = {
    **{"target": _id, "check": _id, "outcome": _one_of("up", "down", "unknown")},
    **{"rtt_us": _or_null(_whole), "error": _or_null(_text)},
}

FORMATS: dict[str, tuple[str, dict[str, Check]]] = {
    "TargetDeclared": (
        "probe.results",
        {
            **{"target": _id, "name": _text, "interval_s": _whole, "checks": _list_of(_object)},
            **{"locations": _list_of(_id), "confirm_down": _whole, "confirm_up": _whole, "at": _instant},
        },
    ),
    "ProbeResults": (
        "probe.results",
        {"location": _id, "slot": _instant, "results": _list_of(_with_fields(_OUTCOME))},
    ),
    "ProbeResult": ("probe.results", {"location": _id, "slot": _instant, **_OUTCOME}),
    "MaintenanceAnnounced": (
        "uptime.changes",
        {
            **{"target": _id, "maintenance": _id, "starts_at": _instant, "ends_at": _instant},
            "announced_at": _instant,
        },
    ),
    "MaintenanceCancelled": ("uptime.changes", {"target": _id, "maintenance": _id, "at": _instant}),
    "TargetStateChanged": (
        "uptime.changes",
        {
            **{"target": _id, "at": _instant, "state": _STATE, "confirmed_at": _instant},
            "because": _list_of(_object),
        },
    ),
    "TargetsObserved": ("uptime.changes", {"targets": _list_of(_id), "through": _instant}),
    "TargetObserved": ("uptime.changes", {"target": _id, "through": _instant}),
    "DowntimeCorrected": (
        "uptime.changes",
        {
            **{"target": _id, "starts_at": _instant, "ends_at": _instant, "state": _STATE},
            **{"reason": _text, "author": _id, "at": _instant},
        },
    ),
    "SubscriptionStarted": (
        "subscription.events",
        {
            **{**_WHOSE, "deployment": _DEPLOYMENT, "targets": _list_of(_id), "price": _money},
            **{"currency": _text, "term": _one_of("year", "month"), "starts_on": _day, "language": _text},
        },
    ),
    "SubscriptionChanged": ("subscription.events", {**_WHOSE, "effective_on": _day}),
    "SubscriptionCancelled": ("subscription.events", {**_WHOSE, "ends_on": _or_null(_day)}),
    "TicketOpened": (
        "ticket.events",
        {
            **{"account": _id, "subscription": _or_null(_id), "ticket": _id, "severity": _SEVERITY},
            **{"kind": _KIND, "received_at": _instant},
        },
    ),
    "SeverityChanged": ("ticket.events", {**_TICKET, "severity": _SEVERITY}),
    "TicketClassified": ("ticket.events", {**_TICKET, "kind": _KIND}),
    "FirstResponseSent": ("ticket.events", _TICKET),
    "WorkLogged": ("ticket.events", _WORK),
    "WorkCorrected": ("ticket.events", _WORK),
    "TicketClosed": ("ticket.events", _TICKET),
    "TicketReopened": ("ticket.events", _TICKET),
    "TicketWithdrawn": ("ticket.events", _TICKET),
    "TermsPublished": (
        "terms.events",
        {"version": _id, "effective_on": _text, "major": _flag, "terms": _object},
    ),
}
_OPTIONAL: dict[str, dict[str, Check]] = {
    "SubscriptionChanged": {
        "price": _or_null(_money),
        "deployment": _or_null(_DEPLOYMENT),
        "targets": _or_null(_list_of(_id)),
    }
}


def parse_object(value: bytes | None) -> dict[str, Any] | None:
    """The JSON object of a record; None where it is none."""
    if value is None:
        return None
    try:
        content = json.loads(value.decode(), parse_constant=_refuse)
    except ValueError, RecursionError:
        return None
    return content if isinstance(content, dict) else None


def _refuse(name: str) -> Any:
    raise ValueError(f"{name} is no JSON")


def is_event(event: dict[str, Any]) -> bool:
    """Whether it is of a known type, and each field has the right format."""
    kind = event.get("type")
    if not isinstance(kind, str) or kind not in FORMATS:
        return False
    _, fields = FORMATS[kind]
    optional = _OPTIONAL.get(kind, {})
    return _with_fields(fields)(event) and all(
        check(event[name]) for name, check in optional.items() if name in event
    )


@lru_cache(1 << 18)  # a run is verified again and again
def fate(topic: str, value: bytes | None, origin: str | None = None) -> str:
    """`dead`, `rejected` or `accepted`, see above. `origin` is the record's header, if it has one."""
    if origin is not None and ORIGIN.fullmatch(origin) is None:
        return "dead"
    event = parse_object(value)
    if event is None:
        return "dead"
    kind = event.get("type")
    if isinstance(kind, str) and (kind == "ClockAdvanced" or (kind in FORMATS and FORMATS[kind][0] != topic)):
        return "dead"
    if is_event(event):
        return "accepted"
    return "dead" if topic == "probe.results" else "rejected"
