"""The events about probing: the results that agents publish, and the target states that the SLA service
derives from those results."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct, field

from garant.choices import State
from garant.events.fields import Error, Id, Text
from garant.events.operations import ImportBatch
from garant.time import Instant

MAX_CHECKS, MAX_LOCATIONS = 100, 20
"""The maximum numbers of checks and of locations for one target. They limit the work for each probe interval,
in which every location reports on every check."""
MAX_EVIDENCE = 50
"""The maximum number of probe results that a state change lists as evidence. If there are more, they are
sorted and the first 50 are kept."""
MAX_RESULTS = 1_000
"""The maximum number of results in one `ProbeResults` event, and of targets in one `TargetsObserved`
event."""
ProbeOutcome = Literal["up", "down", "unknown"]
PRESUMED_UP = "monitor: reports no outage, so presumed up"
"""The error text of an "unknown" result that counts as up if no location voted up or down on its check."""
STILL_UP = f"{PRESUMED_UP} as before"
"""Like `PRESUMED_UP`, but it ends no outage, because the location that saw the outage may only be away."""
RoundTripTime = Annotated[int, Meta(le=86_400_000_000)]
"""The round-trip time of a check, in microseconds."""
RequestCount = Annotated[int, Meta(ge=0, le=2**63 - 1)]
PromQl = Annotated[str, Meta(min_length=1, max_length=10_000)]


class Check(Struct, frozen=True):
    """One check of a target, such as "icmp" or "tcp:443". Only required checks decide the target's state."""

    check: Id
    required: bool


class Evidence(Struct, frozen=True):
    """One probe result that led to a state change: the check, the location that ran it, and the error, if
    any."""

    check: Id
    location: Id
    error: Error | None


class TargetDeclared(Struct, frozen=True, tag=True, tag_field="type"):
    target: Id
    name: Text
    interval_s: Annotated[int, Meta(ge=1, le=86_400)]
    checks: Annotated[tuple[Check, ...], Meta(max_length=MAX_CHECKS)]
    locations: Annotated[tuple[Id, ...], Meta(max_length=MAX_LOCATIONS)]
    confirm_down: Annotated[int, Meta(ge=1, le=100)]
    confirm_up: Annotated[int, Meta(ge=1, le=100)]
    at: Instant


class PlainHeader(Struct, frozen=True):
    """An HTTP request header of a check. Its value is published on Kafka, so it must not be a secret."""

    name: Id
    value: Annotated[str, Meta(max_length=2_000)]


class CheckOptions(Struct, frozen=True, omit_defaults=True):
    """The options of the check named `check`. They have the same meaning as in an agent's configuration file.

    No option may refer to a file or an environment variable, because a person who can configure targets must
    not be able to read an agent's secrets. `path` holds the full URL path if that is too long for the check's
    name.
    """

    check: Id
    path: Annotated[str, Meta(max_length=2_000)] | None = None
    host: Annotated[str, Meta(min_length=1, max_length=253)] | None = None
    status: Text | None = None
    contains: Annotated[tuple[Text, ...], Meta(max_length=10)] = ()
    not_contains: Annotated[tuple[Text, ...], Meta(max_length=10)] = ()
    follow_redirects: bool | None = None
    headers: Annotated[tuple[PlainHeader, ...], Meta(max_length=20)] = ()
    ca_pem: Annotated[str, Meta(max_length=20_000)] | None = None
    certificate_days: Annotated[int, Meta(ge=0, le=3_650)] | None = None
    timeout_s: Annotated[float, Meta(ge=0.05, le=60)] | None = None
    query: PromQl | None = None


class TargetConfigured(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """A person or a program has configured a target for the agents to probe. `author` is a staff id.

    If `trial` is true, each location probes the target immediately and only once. `page_group` is the group
    in which the status page shows the target. A target without a group is not public.
    """

    target: Id
    name: Text
    host: Annotated[str, Meta(min_length=1, max_length=253)]
    interval_s: Annotated[int, Meta(ge=1, le=86_400)]
    checks: Annotated[tuple[Check, ...], Meta(min_length=1, max_length=MAX_CHECKS)]
    locations: Annotated[tuple[Id, ...], Meta(min_length=1, max_length=MAX_LOCATIONS)]
    confirm_down: Annotated[int, Meta(ge=1, le=100)]
    confirm_up: Annotated[int, Meta(ge=1, le=100)]
    author: Text
    page_group: Id | None = None
    trial: bool = False
    options: Annotated[tuple[CheckOptions, ...], Meta(max_length=MAX_CHECKS)] = ()
    query: PromQl | None = None


class ProbeResult(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The result of a single check, for use in replay files and by other monitoring systems. Garant's agents
    publish `ProbeResults` instead."""

    target: Id
    check: Id
    location: Id
    slot: Instant
    outcome: ProbeOutcome
    rtt_us: RoundTripTime | None
    error: Error | None


class CheckOutcome(Struct, frozen=True, gc=False):
    """The result of one check of one target. The enclosing `ProbeResults` event has the location and the
    time."""

    target: Id
    check: Id
    outcome: ProbeOutcome
    rtt_us: RoundTripTime | None
    error: Error | None


class ProbeResults(Struct, frozen=True, tag=True, tag_field="type"):
    """The results that one agent measured in one probe interval (`slot`), for targets that share a Kafka
    partition."""

    location: Id
    slot: Instant
    results: Annotated[tuple[CheckOutcome, ...], Meta(max_length=MAX_RESULTS)]


class TargetStateChanged(Struct, frozen=True, tag=True, tag_field="type"):
    """The target has this state from `at` on, until the next event of this type."""

    target: Id
    at: Instant
    state: State
    confirmed_at: Instant
    because: Annotated[tuple[Evidence, ...], Meta(max_length=MAX_EVIDENCE)]


class TargetObserved(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The target has been monitored up to the time `through`, and its state after that time is not known yet.

    This event is for replay files and other monitoring systems. The SLA service publishes `TargetsObserved`
    instead.
    """

    target: Id
    through: Instant


class TargetsObserved(Struct, frozen=True, tag=True, tag_field="type"):
    """Each of the targets has been monitored up to the time `through`."""

    targets: Annotated[tuple[Id, ...], Meta(max_length=MAX_RESULTS)]
    through: Instant


class RequestsCounted(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The target received `total` requests in a time interval, and `failed` of those requests failed."""

    target: Id
    since: Instant = field(name="from")
    until: Instant
    total: RequestCount
    failed: RequestCount
    batch: ImportBatch | None = None


ProbeEvent = TargetDeclared | ProbeResults | ProbeResult
