"""What agents publish, and what the SLA service derives from it for each target."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct, field

from garant.choices import State as State
from garant.events.fields import Error, Id, Text
from garant.events.operations import ImportBatch
from garant.time import Instant

MAX_CHECKS, MAX_LOCATIONS = 100, 20
"""The most that one target may have. Each location votes on each check in every slot."""
MAX_EVIDENCE = 50
"""How many votes a change of state names at most: the first in sorted order."""
MAX_RESULTS = 1_000
"""How many results, or targets, one record holds at most."""
ProbeOutcome = Literal["up", "down", "unknown"]
RoundTripTime = Annotated[int, Meta(le=86_400_000_000)]
"""In microseconds."""
RequestCount = Annotated[int, Meta(ge=0, le=2**63 - 1)]
PromQl = Annotated[str, Meta(min_length=1, max_length=10_000)]


class Check(Struct, frozen=True):
    """One probe of a target, e.g. "icmp" or "tcp:443"; only required checks decide its state."""

    check: Id
    required: bool


class Evidence(Struct, frozen=True):
    """One vote behind a state: which check, from which location, with which error."""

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
    """A request header that is no secret."""

    name: Id
    value: Annotated[str, Meta(max_length=2_000)]


class CheckOptions(Struct, frozen=True, omit_defaults=True):
    """What the agents' file could say of the check named `check`, beyond that name. Nothing here may name a
    file or a variable: whoever can configure targets must not get at an agent's secrets.

    `path` is the whole path where the name has only its beginning.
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
    """What agents are to probe, as a person or a program has asked for it; `author` is a staff id.

    A `trial` is probed once, at once, by each of its locations. `page_group` is the group of the status page
    that shows the target; without one it is not public.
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
    """One result by itself: for replay files and other monitoring systems. Agents publish `ProbeResults`."""

    target: Id
    check: Id
    location: Id
    slot: Instant
    outcome: ProbeOutcome
    rtt_us: RoundTripTime | None
    error: Error | None


class CheckOutcome(Struct, frozen=True, gc=False):
    """What one check of one target found; its location and slot are those of the `ProbeResults` it is in."""

    target: Id
    check: Id
    outcome: ProbeOutcome
    rtt_us: RoundTripTime | None
    error: Error | None


class ProbeResults(Struct, frozen=True, tag=True, tag_field="type"):
    """What an agent found in one slot, for targets whose records are in the same partition."""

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
    """The target has been watched up to `through`; after it nothing is known.

    For replay files and other monitoring systems. The SLA service publishes `TargetsObserved`.
    """

    target: Id
    through: Instant


class TargetsObserved(Struct, frozen=True, tag=True, tag_field="type"):
    """Each of the targets has been watched up to `through`."""

    targets: Annotated[tuple[Id, ...], Meta(max_length=MAX_RESULTS)]
    through: Instant


class RequestsCounted(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """So many requests reached the target in an interval, and so many of them failed."""

    target: Id
    since: Instant = field(name="from")
    until: Instant
    total: RequestCount
    failed: RequestCount
    batch: ImportBatch | None = None


ProbeEvent = TargetDeclared | ProbeResults | ProbeResult
