"""The receiver's addresses and tokens, and what agents exchange with it."""

from __future__ import annotations

import secrets
from hashlib import sha256
from typing import Annotated

from msgspec import Meta, Struct

from garant.events import AgentCondition, CheckOutcome, TargetConfigured
from garant.time import Instant

PATH_PREFIX = "/receiver"
"""Every public route of the receiver begins with it, so the receiver can share the status page's host name.
The receiver's URL ends with it, and the paths below follow that URL."""
CHECK_IN_PATH, RESULTS_PATH, MONITOR_PATH = "/agent/check-in", "/agent/results", "/monitor"
INSTALL_PATH = "/agent/install"
MAX_RESULTS_AT_ONCE = 1_000
"""How many results an agent may send in one request. A slot without results counts as one."""


def new_token(location: str) -> str:
    """A token for `location`. It contains the name, so that an agent knows its location without asking."""
    return f"{location}_{secrets.token_hex(24)}"


def location_of_token(token: str) -> str:
    """The name in a token, whether the token is valid or not; empty if it has none."""
    return token.rpartition("_")[0]


def digest_token(token: str) -> str:
    """The digest that is stored in place of a token."""
    return sha256(token.encode(errors="replace")).hexdigest()


class CheckIn(Struct, frozen=True):
    """An agent asks for its targets. `version` is that of the last answer that it got since it started, and
    `clock` its own time. Once a minute it sends its `conditions`."""

    clock: Instant
    version: int | None = None
    conditions: Annotated[tuple[AgentCondition, ...], Meta(max_length=1_000)] | None = None


class Assignment(Struct, frozen=True):
    """The answer to a check-in. `targets` is None while the agent has the present `version`. `trials` are to
    be probed once, now, and reported under the id that they have here."""

    version: int
    targets: tuple[TargetConfigured, ...] | None = None
    trials: tuple[TargetConfigured, ...] = ()


class SentSlot(Struct, frozen=True):
    """Results of one slot. An agent sends a list of these, the oldest first."""

    slot: Instant
    results: tuple[CheckOutcome, ...]
