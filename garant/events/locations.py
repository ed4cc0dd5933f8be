"""Events about the probe locations that report over HTTPS, which are agents and third-party monitors. They
hold each location's configuration and the reports that the receiver got from it. The reference hosts concern
the agents of all locations."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from garant.events.fields import Id, Text
from garant.time import Instant

MAX_CHANGES = 50
"""The maximum number of state changes that `MonitorReported` holds for one alert."""
MAX_REFERENCE_HOSTS = 10


class LocationConfigured(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """Staff have added or changed a location that reports over HTTPS.

    For a third-party monitor, `monitor` names the format of its calls. For a Garant agent, `monitor` is None.

    - `trusted`: outages that the monitor reports earn credits without a confirmation by staff.
    - `silent_after_s`: the monitor counts as silent after this many seconds without a call. None means that
      the monitor cannot send heartbeats.
    - `names`: maps each name that the monitor uses to a target.
    - `cleared`: maps such a name to the time at which staff declared its outage to be over.
    - `dismissed`: the ids of the suggested corrections and untested targets that staff have dismissed.
    - `repeats_every_s`: how often the monitor repeats the report of an ongoing outage. None means that it
      does not.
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
    repeats_every_s: Annotated[int, Meta(ge=1)] | None = None


class ReferenceHost(Struct, frozen=True):
    """A host and TCP port to which agents connect in order to test their own network."""

    host: Annotated[str, Meta(min_length=1, max_length=253)]
    port: Annotated[int, Meta(ge=1, le=65_535)]


class ReferenceHostsConfigured(Struct, frozen=True, tag=True, tag_field="type"):
    """Staff have chosen the installation's reference hosts. An empty `hosts` means that they want none."""

    hosts: Annotated[tuple[ReferenceHost, ...], Meta(max_length=MAX_REFERENCE_HOSTS)]
    author: Text


class AgentCondition(Struct, frozen=True):
    """An operational problem that an agent reports about itself. `subject` is the affected target, or empty
    if the problem is not about a target."""

    name: Id
    subject: Annotated[str, Meta(max_length=200)] = ""
    value: float = 0
    stage: Annotated[int, Meta(ge=0, le=10)] = 0


class LocationHeard(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """Records when a location last called the HTTPS receiver.

    `at` is the time of the last accepted call. `reported_at` is the same, but ignores calls that were only
    heartbeats. `problem` describes what was wrong with the call at `problem_at`.
    """

    location: Id
    at: Instant | None = None
    reported_at: Instant | None = None
    problem: Text | None = None
    problem_at: Instant | None = None
    conditions: tuple[AgentCondition, ...] = ()


class ReportedChange(Struct, frozen=True, omit_defaults=True):
    """A third-party monitor reported that one of its alerts changed to `state` at the time `at`.

    An ended alert can fire again with an old start time, at or before the alert's last change. In that case
    `at` is the time at which the report arrived, and `since` is the start time that the monitor gave.
    """

    at: Instant
    state: Literal["up", "down"]
    received_at: Instant
    since: Instant | None = None


class MonitorReported(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The latest state changes of one alert of a third-party monitor, ordered by `at`.

    `name` is the monitor's name for the monitored system. Several alerts can have the same name. Some
    monitors keep resending an outage report, last at `repeated_at`. If the repeats stop, the report expires.
    """

    location: Id
    alert: Id
    name: Id
    changes: Annotated[tuple[ReportedChange, ...], Meta(min_length=1, max_length=MAX_CHANGES)]
    repeated_at: Instant | None = None


LocationEvent = LocationHeard | MonitorReported
