"""Check results. A failure's reason is short and stable: the same fault always gives the same text."""

from __future__ import annotations

import errno
import socket
from typing import Literal, NamedTuple

from msgspec import Struct

from garant.events import CheckOutcome
from garant.time import Instant

Outcome = Literal["up", "down", "unknown"]


class CheckResult(NamedTuple):
    """The result of one run of a check. `rtt_us` (µs) is set only when up. `error` never has personal data.

    `local` means that the checked address is on the agent's machine, so a lost network cannot explain a
    failure. `certificate_ends` is when the TLS certificate expires (ms). `warning` is a stable reason why
    staff should look at a check that is up.
    """

    outcome: Outcome
    rtt_us: int | None = None
    error: str | None = None
    local: bool = False
    certificate_ends: int | None = None
    warning: str | None = None


class SlotResults(Struct, frozen=True, tag=True, tag_field="type"):
    """All or some of an agent's results for one slot, sorted by target and check. The targets may belong to
    several Kafka partitions."""

    slot: Instant
    results: tuple[CheckOutcome, ...]


NO_ROUTE, NO_IPV6 = -1, -2
"""Made-up errnos for "this machine has no route to the address". The system's own errno is ambiguous, because
a distant router's "network unreachable" has the same number."""

_TARGET_FAULTS = {
    errno.ECONNREFUSED: "refused",
    errno.ECONNRESET: "reset",
    errno.ECONNABORTED: "reset",
    errno.EPIPE: "reset",
    errno.EHOSTUNREACH: "host unreachable",
    errno.ENETUNREACH: "network unreachable",
    errno.ENETDOWN: "network down",
    errno.EHOSTDOWN: "host down",
    errno.ETIMEDOUT: "timeout",
}

_AGENT_FAULTS = {
    errno.EMFILE: "agent: too many open files",
    errno.ENFILE: "agent: too many open files",
    errno.ENOBUFS: "agent: out of buffers",
    errno.EAGAIN: "agent: out of buffers",
    errno.ENOMEM: "agent: out of memory",
    errno.EADDRNOTAVAIL: "agent: out of local ports",
    errno.EACCES: "agent: not permitted",
    errno.EPERM: "agent: not permitted",
    errno.EAFNOSUPPORT: "agent: no such address family",
    NO_ROUTE: "agent: no route",
    NO_IPV6: "agent: no IPv6",
}

TIMEOUT = CheckResult("down", error="timeout")
NO_SUCH_NAME, NO_DNS_ANSWER = "dns: no such name", "dns: no answer"
DNS_UNAVAILABLE = "agent: dns unavailable"
ADDRESS_NOT_ALLOWED = "agent: address not allowed"
OUT_OF_TIME = (TIMEOUT.error, NO_DNS_ANSWER, "body stalled")
"""The errors that mean a timeout. They count against the target only if it had enough time to answer."""


def failure(number: int | None, local: bool = False) -> CheckResult:
    """Returns the result for the errno `number`. A fault of the agent itself is `unknown`, never down."""
    if number is None:
        return CheckResult("down", error="failed", local=local)
    if number in _AGENT_FAULTS:
        return CheckResult("unknown", error=_AGENT_FAULTS[number], local=local)
    reason = _TARGET_FAULTS.get(number) or f"error {errno.errorcode.get(number, number)}"
    return CheckResult("down", error=reason, local=local)


class LookupFailed(Exception):
    """A host name could not be resolved. The message becomes the check's `error`, so its wording is fixed."""

    @property
    def result(self) -> CheckResult:
        """The check's result: down, or unknown if the agent or its own resolver is at fault."""
        return CheckResult("unknown" if str(self).startswith("agent:") else "down", error=str(self))


def lookup_reason(error: socket.gaierror) -> str:
    """Returns the stable reason for a failed lookup: the name does not exist, or nobody answered."""
    if error.errno in (socket.EAI_NONAME, getattr(socket, "EAI_NODATA", socket.EAI_NONAME)):
        return NO_SUCH_NAME
    return NO_DNS_ANSWER
