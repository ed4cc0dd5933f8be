"""The formats in which other monitors call the receiver, in one table."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import msgspec

from garant.errors import InvalidRequest
from garant.time import parse_instant
from shared.locations.monitors import Report


class MonitorFormat(NamedTuple):
    """`product` is the monitor's name, as staff and customers read it. `setup` is what staff paste into the
    monitor, and `sign_of_life` what makes it call regularly; both have `{address}` for the location's URL."""

    product: str
    read: Callable[[Any], Iterable[Report]]
    setup: str
    sign_of_life: str


def _read_plain(call: Any) -> Iterable[Report]:
    yield Report(call["name"], call["state"], parse_instant(call["at"]) if "at" in call else None)


FORMATS = {"json": MonitorFormat("another monitor", _read_plain, "{address}", "{address}")}


def read_call(monitor: str, body: bytes) -> list[Report]:
    """The reports in a call from a monitor of this format; none in a test or a sign of life. Raises
    InvalidRequest, which says what is wrong."""
    try:
        return list(FORMATS[monitor].read(msgspec.json.decode(body)))
    except (KeyError, ValueError) as error:
        raise InvalidRequest(str(error)) from None
