"""The locations that report over HTTPS, agents and other monitors: how staff have configured them, and what
the receiver has heard from them."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from garant.events.fields import Id, Text
from garant.time import Instant

MAX_CHANGES = 50
"""How many changes of one alert are remembered."""


class LocationConfigured(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """A location that staff have added: an agent, or another monitor if `monitor` names its format.

    A `trusted` monitor's outages need no confirmation. A monitor without `silent_after_s` cannot send a sign
    of life. `names` has the target for each name that the monitor uses, and `cleared` when staff declared the
    outage of a name to be over. `dismissed` are the suggested corrections that staff do not want.
    """

    location: Id
    token_sha256: Id
    added_at: Instant
    author: Text
    monitor: Id | None = None
    trusted: bool = False
    silent_after_s: Annotated[int, Meta(ge=1)] | None = None
    names: dict[Id, Id] = {}
    cleared: dict[Id, Instant] = {}
    dismissed: tuple[Id, ...] = ()


class AgentCondition(Struct, frozen=True):
    """A case of one of an agent's own conditions; `subject` is a target, or empty."""

    name: Id
    subject: Annotated[str, Meta(max_length=200)] = ""
    value: float = 0
    stage: Annotated[int, Meta(ge=0, le=10)] = 0


class LocationHeard(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The receiver accepted a call from the location `at` this time, and the last one with results or a
    webhook's body at `reported_at`. `problem` says what was wrong with a call at `problem_at`."""

    location: Id
    at: Instant | None = None
    reported_at: Instant | None = None
    problem: Text | None = None
    problem_at: Instant | None = None
    conditions: tuple[AgentCondition, ...] = ()


class ReportedChange(Struct, frozen=True):
    """According to a monitor, something has been in this state since `at`."""

    at: Instant
    state: Literal["up", "down"]
    received_at: Instant


class MonitorReported(Struct, frozen=True, tag=True, tag_field="type"):
    """The latest changes of one of a monitor's alerts, ordered by `at`. `name` is what the monitor calls the
    thing that it watches; several alerts can have the same name."""

    location: Id
    alert: Id
    name: Id
    changes: Annotated[tuple[ReportedChange, ...], Meta(min_length=1, max_length=MAX_CHANGES)]


LocationEvent = LocationHeard | MonitorReported
