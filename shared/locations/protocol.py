"""The receiver's URL paths and tokens, and the messages that agents exchange with the receiver."""

from __future__ import annotations

import secrets
from hashlib import sha256
from typing import Annotated

from msgspec import Meta, Struct

from garant.events import AgentCondition, CheckOutcome, ReferenceHost, TargetConfigured
from garant.time import Instant

PATH_PREFIX = "/receiver"
"""The prefix of all public routes of the receiver, which lets it share the status page's host name. The
receiver's URL ends with this prefix, and the paths below are appended to that URL."""
CHECK_IN_PATH, RESULTS_PATH, MONITOR_PATH = "/agent/check-in", "/agent/results", "/monitor"
INSTALL_PATH = "/agent/install"
MAX_RESULTS_AT_ONCE = 1_000
"""How many results an agent may send in one request. An empty `SentSlot` counts as one result."""


def new_token(location: str) -> str:
    """A token for `location`. It contains the name, so that an agent knows its location without asking."""
    return f"{location}_{secrets.token_hex(24)}"


def location_of_token(token: str) -> str:
    """The location name in a token, valid or not. It is empty if the token contains no name."""
    return token.rpartition("_")[0]


def digest_token(token: str) -> str:
    """Returns the hash that is stored in place of a location's token."""
    return sha256(token.encode(errors="replace")).hexdigest()


class CheckIn(Struct, frozen=True):
    """An agent's request for its targets. `version` is that of its last `Assignment`, or None after a start.
    `clock` is the agent's own time. `conditions` are its operational problems, sent once a minute."""

    clock: Instant
    version: int | None = None
    conditions: Annotated[tuple[AgentCondition, ...], Meta(max_length=1_000)] | None = None


class Assignment(Struct, frozen=True):
    """The answer to an agent's check-in. `targets` is None if the agent already has the current `version`.
    The agent probes each of the `trials` once, immediately, and reports it under the id given here."""

    version: int
    targets: tuple[TargetConfigured, ...] | None = None
    trials: tuple[TargetConfigured, ...] = ()
    references: tuple[ReferenceHost, ...] | None = None
    """The reference hosts, whatever the version. If this is None, the agent keeps those that it has."""


class SentSlot(Struct, frozen=True):
    """The results of one probe interval (`slot`). An agent sends a list of these, the oldest first."""

    slot: Instant
    results: tuple[CheckOutcome, ...]
