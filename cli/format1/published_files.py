"""Converts the lines of event files that were written for format 1's `garant publish`."""

from __future__ import annotations

import re

from cli.format1.events import RENAMED_EVENTS, convert_event

_OLD_TYPE = re.compile(rf'"type"\s*:\s*"({"|".join(RENAMED_EVENTS)})"'.encode())


def rename_event(line: bytes) -> bytes:
    """Converts the line to today's format if its event has an old name. Any other line stays unchanged, so
    that its publisher gets an error for a text that is too long, and can shorten it."""
    return convert_event(line) if _OLD_TYPE.search(line) else line
