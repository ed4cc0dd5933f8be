"""The kinds of check. The status service's API, the console and the commands all take them from here."""

from __future__ import annotations

from typing import Literal, NamedTuple

_Subject = Literal["host", "port", "page"]


class _Kind(NamedTuple):
    subject: _Subject
    """What the check probes. It decides the form of a check name: "icmp", "tcp:443" or "https:/health"."""
    example: str
    usual_port: int = 0
    """The default port of an HTTP or HTTPS check, which the check's name leaves out."""


KINDS = {
    "icmp": _Kind("host", "icmp"),
    "tcp": _Kind("port", "tcp:443"),
    "https": _Kind("page", "https:/health", usual_port=443),
    "http": _Kind("page", "http:8080/", usual_port=80),
}
_EXAMPLES = [kind.example for kind in KINDS.values()]
CHECK_EXAMPLES = f"{', '.join(_EXAMPLES[:-1])} or {_EXAMPLES[-1]}"


def list_kinds(subject: _Subject) -> tuple[str, ...]:
    """Returns the kinds of check that probe `subject`: a whole "host", a "port" or a "page"."""
    return tuple(name for name, kind in KINDS.items() if kind.subject == subject)
