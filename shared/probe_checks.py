"""How targets, hosts and checks are written: in the agents' files, on `probe.targets` and in the status
service's API."""

from __future__ import annotations

import re
from typing import Literal, NamedTuple

HOST = r"[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9.])?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*"
"""A host name or an address, without scheme, port or path."""
TARGET = r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}"
"""The id of a target."""
TRIAL_PREFIX = "trial/"
"""Ids of trials begin with it, so that no target of a file has one."""
_USUAL_PORTS = {"http": 80, "https": 443}
_CHECK = re.compile(r"icmp|(tcp):(\d{1,5})|(https?):(\d{1,5})?(/[!-~]{0,149})")


class ParsedCheck(NamedTuple):
    """What the name of a check says. `port` is None where it is the usual one, and for a ping. `path`
    includes the query string."""

    kind: Literal["icmp", "tcp", "http", "https"]
    port: int | None = None
    path: str = ""

    @property
    def name(self) -> str:
        """The name as agents write it, without a port that is the usual one."""
        return self.kind if self.kind == "icmp" else f"{self.kind}:{self.port or ''}{self.path}"


def parse_check(name: str) -> ParsedCheck:
    """Reads a check's name: "icmp", "tcp:443", "https:/health" or "http:8080/?a=1". Raises ValueError."""
    match = _CHECK.fullmatch(name)
    port = match and (match[2] or match[4])
    if match is None or (port and not 1 <= int(port) <= 65_535):
        raise ValueError(f"{name[:60]!r} is no check; write icmp, tcp:443, https:/health or http:8080/")
    kind = match[1] or match[3] or "icmp"
    is_usual = not port or int(port) == _USUAL_PORTS.get(kind)
    return ParsedCheck(kind, None if is_usual else int(port), match[5] or "")  # type: ignore[arg-type]
