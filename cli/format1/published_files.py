"""Files that were written for `garant publish` of format 1."""

from __future__ import annotations

import re

from cli.format1.events import RENAMED_EVENTS, convert_event

_OLD_TYPE = re.compile(rf'"type"\s*:\s*"({"|".join(RENAMED_EVENTS)})"'.encode())


def rename_event(line: bytes) -> bytes:
    """Returns the line with its event's name of today. A text that is too long is not cut, as it is in a
    history: whoever publishes it is told, and can shorten it."""
    return convert_event(line) if _OLD_TYPE.search(line) else line
