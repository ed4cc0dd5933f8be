"""Find the sender authentication results that Microsoft 365 and Google Workspace add to an email.

These providers add a varying number of Received headers, so no setting can give that number. Instead, headers
are read from the top down to the "border", where the email entered the provider. Those below can be forged.
"""

from __future__ import annotations

import re
from itertools import dropwhile

from services.support.mail.reading.mime_parts import Headers

RESULTS = "authentication-results"
AUTHSERV_IDS = {"microsoft": "mx.microsoft.com", "google": "mx.google.com"}

_AT_GOOGLES_BORDER = re.compile(r"\s*from\s.*\sby\s+mx\.google\.com\s", re.DOTALL | re.IGNORECASE)
_INSIDE_GOOGLE = re.compile(r"\s*by\s", re.IGNORECASE)
_MICROSOFT_HOST = r"(?:[a-z0-9-]+\.)+(?:outlook|office365|exchangelabs)\.[a-z]+"
_MICROSOFT_HOP = re.compile(
    rf"\s*from\s+{_MICROSOFT_HOST}\s+(?:\([^()]*\)\s+)?by\s+(?P<by>{_MICROSOFT_HOST})[\s;]", re.IGNORECASE
)
_FROM_A_MAILBOX = re.compile(r"\swith\s+mapi\s", re.IGNORECASE)


def google_results(headers: Headers) -> str | None:
    """Google's Authentication-Results, or None. The header must be directly below the Received header of the
    hop at which the email entered Google."""
    fields = _texts(headers)
    for at, (name, value) in enumerate(fields):
        if name != "received" or _INSIDE_GOOGLE.match(value):
            continue
        if not _AT_GOOGLES_BORDER.match(value):
            return None
        below = fields[at + 1 : at + 3]
        if below and below[0][0] == "received-spf":
            below = below[1:]
        return below[0][1] if below and below[0][0] == RESULTS else None
    return None


def google_group_results(headers: Headers) -> str | None:
    """Google's authentication results for an email that came through a Google group. Returns "" if there are
    none, and None if the email did not come from outside Google.

    The source is the ARC-Authentication-Results header that lies below the group's X-BeenThere header and
    above the hop at which the email entered Google. X-Original-Authentication-Results is not used, because
    the email's author can forge it.
    """
    results = ""
    for name, value in dropwhile(lambda field: field[0] != "x-beenthere", _texts(headers)):
        if name == f"arc-{RESULTS}":
            results = value.partition(";")[2]
        elif name == "received" and not _INSIDE_GOOGLE.match(value):
            return results if _AT_GOOGLES_BORDER.match(value[:2_000]) else ""
    return None


def microsoft_results(headers: Headers) -> str | None:
    """Microsoft's Authentication-Results, or None. The header must be directly above the hop at which the
    email entered Microsoft. Microsoft often omits the server's name, which is then prepended."""
    fields = _texts(headers)
    for at, (name, value) in enumerate(fields):
        if name == "received-spf" or (name == "received" and not _is_inside_microsoft(value)):
            return None
        if name == "received" and _FROM_A_MAILBOX.search(value):
            return None
        if name != RESULTS:
            continue
        is_delivered = any(above == "received" for above, _ in fields[:at])
        if not is_delivered or [below for below, _ in fields[at + 1 : at + 3]] != [
            "received-spf",
            "received",
        ]:
            return None
        has_name = value.strip().lower().startswith(AUTHSERV_IDS["microsoft"])
        return value if has_name else f"{AUTHSERV_IDS['microsoft']}; {value}"
    return None


def is_from_own_microsoft_tenant(headers: Headers) -> bool:
    """Whether the email was sent from a mailbox in our own Microsoft 365 organisation. Microsoft checks no
    SPF or DKIM for such emails. It marks them as internal, and removes that mark from emails from outside."""
    hops = headers.all("received")
    return (
        bool(hops)
        and all(_is_inside_microsoft(hop) for hop in hops)
        and _FROM_A_MAILBOX.search(hops[-1]) is not None
        and not headers.all("received-spf")
        and headers.all("x-ms-exchange-organization-authas") == ["Internal"]
    )


def _is_inside_microsoft(received: str) -> bool:
    """Whether a Received header records a hop within Microsoft, and not the hop at which the email entered. A
    sender can choose the host after `from`, so the host after `by` is checked too."""
    hop = _MICROSOFT_HOP.match(received)
    return hop is not None and ".protection." not in hop["by"].lower()


def _texts(headers: Headers) -> list[tuple[str, str]]:
    return [(name, value.decode("utf-8", "replace")) for name, value in headers.fields]
