"""Converts the lines of event files that were written for format 1's `garant publish`."""

from __future__ import annotations

import re

from cli.format1.events import RENAMED_EVENTS, convert_event

_OLD_TYPE = re.compile(rf'"type"\s*:\s*"({"|".join(RENAMED_EVENTS)})"'.encode())


def rename_event(line: bytes) -> bytes:
    """Converts the event in `line` to today's format if its type has an old name. It does not cut overlong
    texts, unlike the conversion of stored events: the publisher gets an error, and can shorten them."""
    return convert_event(line) if _OLD_TYPE.search(line) else line
