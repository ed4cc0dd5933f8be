"""How targets, hosts and checks are written: in the agents' files, on `probe.targets` and in the status
service's API."""

from __future__ import annotations

import re
from contextlib import suppress
from hashlib import sha256
from typing import NamedTuple

from shared.targets.kinds import CHECK_EXAMPLES, KINDS
from shared.user_input.urls import encode_path

HOST = r"[A-Za-z0-9_][A-Za-z0-9._-]*|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*"
"""A host name or an address, without scheme, port or path."""
TARGET = r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}"
"""The id of a target."""
TRIAL_PREFIX = "trial/"
"""The prefix of the target ids in trial runs. An id in an agent's file cannot have it, so ids never clash."""
MAX_PATH_LENGTH = 2_000
"""The maximum length of a check's path after percent-encoding, including the query string."""
_MAX_NAMED_PATH_LENGTH = 150
_AFTER_KIND = {"host": "()()", "port": r":(\d{1,5})()", "page": r":(\d{1,5})?(/.*)"}
"""Patterns for the rest of a check's name, like the ":443" of "tcp:443". They capture the port and path."""


class ParsedCheck(NamedTuple):
    """The parts of a check's name, such as "https:8443/health". `port` is None for the scheme's default port
    and for a ping. `path` includes the query string."""

    kind: str
    port: int | None = None
    path: str = ""

    @property
    def name(self) -> str:
        """The check's name as agents report it: without a default port, and with a long path shortened."""
        return self._replace(path=shorten_path(self.path)).whole_name

    @property
    def whole_name(self) -> str:
        """Like `name`, but a long path is not shortened."""
        return (
            self.kind if KINDS[self.kind].subject == "host" else f"{self.kind}:{self.port or ''}{self.path}"
        )


def read_path(text: str) -> str:
    """Reads a path with its query string, and percent-encodes what a request cannot carry. Raises
    ValueError."""
    with suppress(UnicodeError):
        path = encode_path(text)
        is_one_line = text == text.strip() and not re.search("[\0-\x1f\x7f]", text)
        if text.startswith("/") and is_one_line and len(path) <= MAX_PATH_LENGTH:
            return path
    raise ValueError(
        f"{text[:60]!r} is not allowed; begin with '/' and use at most {MAX_PATH_LENGTH:,} characters "
        "in one line"
    )


def shorten_path(path: str) -> str:
    """Shortens a long path to its start plus a hash, because every result carries the check's name."""
    if len(path) <= _MAX_NAMED_PATH_LENGTH:
        return path
    return f"{path[:60]}...{sha256(path.encode()).hexdigest()[:8]}"


def parse_check(name: str) -> ParsedCheck:
    """Reads a check's name: "icmp", "tcp:443", "https:/health" or "http:8080/?a=1". Raises ValueError."""
    kind = name.partition(":")[0]
    match = re.fullmatch(kind + _AFTER_KIND[KINDS[kind].subject], name) if kind in KINDS else None
    if match is None or (match[1] and not 1 <= int(match[1]) <= 65_535):
        raise ValueError(f"{name[:60]!r} is no check; write {CHECK_EXAMPLES}")
    is_usual = not match[1] or int(match[1]) == KINDS[kind].usual_port
    return ParsedCheck(kind, None if is_usual else int(match[1]), read_path(match[2]) if match[2] else "")
