"""Convert flowed text, enriched text, calendar invitations and S/MIME parts of emails to readable text."""

from __future__ import annotations

import re
from collections.abc import Iterable
from io import BytesIO
from itertools import groupby

_EVENT_FIELDS = {
    "SUMMARY": "Event",
    "DTSTART": "Start",
    "DTEND": "End",
    "LOCATION": "Location",
    "ORGANIZER": "Organizer",
    "STATUS": "Status",
    "DESCRIPTION": "Description",
}
_EVENT_LINE = re.compile(r'([A-Za-z-]++)((?:[^:"]|"[^"]*+")*+):(.*)')
_ZONE = re.compile(r';TZID="?([^;"]*)', re.IGNORECASE)
_TIME = re.compile(r"(\d{4})(\d\d)(\d\d)(?:T(\d\d)(\d\d)\d\d(Z?))?")
_DATA = bytes.fromhex("06092a864886f70d010701")
"""The object identifier that stands before the signed content (RFC 5652, id-data)."""
_SIGNED_DATA = bytes.fromhex("06092a864886f70d010702")
_OCTETS, _WRAPPERS = 0x04, (0xA0, 0x24)
_PIECES_MOST = 500_000


def unwrap_flowed(text: str, *, delete_space: bool) -> str:
    """Join the lines of format=flowed (RFC 3676) that end in a blank."""
    lines = []
    for depth, group in groupby(re.split(r"\r?\n", text), lambda line: len(line) - len(line.lstrip(">"))):
        quotes, pieces = ">" * depth + " " * bool(depth), list[str]()
        for line in group:
            content = line[depth:].removeprefix(" ")
            is_flowed = content.endswith(" ") and content != "-- "
            pieces.append(content[:-1] if is_flowed and delete_space else content)
            if not is_flowed:
                lines.append(quotes + "".join(pieces))
                pieces = []
        lines += [quotes + "".join(pieces)] if pieces else []
    return "\n".join(lines)


def describe_invitation(calendar: str) -> str:
    """Describe the events of an iCalendar file (RFC 5545) as text, with one line for each field."""
    lines, inside = [], [""]
    for line in re.sub(r"\r?\n[ \t]", "", calendar).splitlines():
        if not (found := _EVENT_LINE.match(line)):
            continue
        name, value = found[1].upper(), found[3].strip()
        if name == "BEGIN":
            inside.append(value.upper())
        elif name == "END" and len(inside) > 1:
            inside.pop()
        elif inside[-1] == "VEVENT" and name in _EVENT_FIELDS and value:
            value = re.sub(r"\\(.)", lambda one: "\n" if one[1] in "nN" else one[1], value).strip()
            if name.startswith("DT") and (time := _TIME.fullmatch(value)):
                zone = "UTC" if time[6] else next(iter(_ZONE.findall(found[2])), "")
                value = "-".join(time.groups()[:3]) + (f" {time[4]}:{time[5]} {zone}" if time[4] else "")
            lines.append(f"{_EVENT_FIELDS[name]}: {value.removeprefix('mailto:')}".strip())
    return "\n".join(lines)


def enriched_to_text(text: str) -> str:
    """Convert text/enriched (RFC 1896) to plain text by removing its formatting commands."""
    return re.sub(r"<<|<param>[^<]*</param>|</?[\w-]{1,60}>", lambda found: "<" * (found[0] == "<<"), text)


def read_signed_content(pieces: Iterable[bytes]) -> bytes:
    """Extract the email that an S/MIME signature wraps (RFC 8551), without verifying the signature. `pieces`
    are the decoded part. The result is empty if the email is encrypted."""
    file = BytesIO()
    file.writelines(pieces)
    with file.getbuffer() as data:
        size = _unwrap_in_place(data)  # a copy would take twice the memory
    file.truncate(size)
    return file.getvalue()


def _unwrap_in_place(data: memoryview) -> int:
    """Move the content of an S/MIME signature to the start of `data`, and return its size in bytes."""
    head = bytes(data[:1_000])
    at = head.find(_DATA)
    if at < 0 or _SIGNED_DATA not in head[:at]:
        return 0
    at, end = at + len(_DATA), 0
    for _ in range(_PIECES_MOST):
        if at + 2 > len(data) or not (data[at] == _OCTETS or (data[at] in _WRAPPERS and not end)):
            break
        tag, length, at = data[at], data[at + 1], at + 2
        if length & 0x80:
            size = length & 0x7F
            length, at = int.from_bytes(data[at : at + size]), at + size
        if tag == _OCTETS:
            piece = data[at : at + length]
            data[end : end + len(piece)] = piece
            at, end = at + length, end + len(piece)
    return end
