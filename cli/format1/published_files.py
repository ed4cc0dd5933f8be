"""Converts the lines of event files that were written for format 1's `garant publish`."""

from __future__ import annotations

import re

from cli.format1.events import RENAMED_EVENTS, convert_event

_OLD_TYPE = re.compile(rf'"type"\s*:\s*"({"|".join(RENAMED_EVENTS)})"'.encode())


def rename_event(line: bytes) -> bytes:
    """Gives the line's event today's name if it has an old one. Unlike the conversion of a history, this does
    not cut texts that are too long: the person who publishes the file gets an error, and can shorten them."""
    return convert_event(line) if _OLD_TYPE.search(line) else line
