"""The kinds of check. The status service's API, the console and the commands know them only from here."""

from __future__ import annotations

from typing import Literal, NamedTuple

_Subject = Literal["host", "port", "page"]


class _Kind(NamedTuple):
    subject: _Subject
    """What a check probes, and so what its name has after the kind: nothing, a port, or a path."""
    example: str
    usual_port: int = 0
    """The port that the name of a page leaves out."""


KINDS = {
    "icmp": _Kind("host", "icmp"),
    "tcp": _Kind("port", "tcp:443"),
    "https": _Kind("page", "https:/health", usual_port=443),
    "http": _Kind("page", "http:8080/", usual_port=80),
}
_EXAMPLES = [kind.example for kind in KINDS.values()]
CHECK_EXAMPLES = f"{', '.join(_EXAMPLES[:-1])} or {_EXAMPLES[-1]}"


def list_kinds(subject: _Subject) -> tuple[str, ...]:
    """The kinds that probe a host as a whole, one of its ports, or a page."""
    return tuple(name for name, kind in KINDS.items() if kind.subject == subject)
