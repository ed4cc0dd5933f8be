"""Work out from a mail server's answer why the server rejected an email.

The status code (RFC 3463) is not enough: servers send 5.1.0 for a blocked sender, and 5.7.1 or 5.0.0 for an
unknown user. The address is blamed only if the answer clearly says so, since emails to it may then be paused.
"""

from __future__ import annotations

import re
from typing import Literal

_Cause = Literal["authentication", "full_mailbox", "address", "other"]

_NAMES = re.compile(r"@|\w\.[a-z]{2}")
"""Matches addresses, hosts and links, which are ignored: "dmarc@sender.example" is not a DMARC failure."""
_RULES: tuple[tuple[_Cause, str], ...] = (
    ("authentication", r"\b[45]\.7\.(2[0-6]|509|515)\b|\b(spf|dkim|dmarc|ptr|rdns)\b"),
    ("authentication", r"unauthenticated email|reverse dns"),
    ("other", r"\b5\.1\.[78]\b|sender|sending (ip|domain)|spam|(black|block) ?list|\bblocked (using|by)"),
    ("other", r"\brate\b|too many|your account|client host|smtp access"),
    ("full_mailbox", r"\b[45]\.2\.2\b|mailbox (is )?full|over ?quota|disk quota"),
    ("address", r"^4\.0\.0 (?!.*(try again|servfail)).*(nxdomain|domain name not found|null mx)"),  # Google's
    ("other", r"^4\.|^given up"),  # a fault that was only temporary, such as that of the relay's own resolver
    ("address", r"\b5\.(1\.(1|2|6|10)|2\.1|4\.(4|310)|7\.13)\b"),
    ("address", r"\b5\.4\.1\b.*recipient address|\b5\.5\.0\b.*mailbox unavailable"),  # Microsoft's wording
    ("address", r"(no such|unknown|invalid) (user|recipient|mailbox)|user doesn't have a"),
    ("address", r"(user|recipient|mailbox|host) unknown|domain name not found|unroute?able address"),
    ("address", r"(user|recipient|mailbox|account)[a-z ]{1,35}(not exist|not found|disabled)"),
)
"""Causes of a rejection, each with a pattern for the server's answer. The first match decides."""


def find_cause(reason: str) -> _Cause:
    """Classify why an email was refused or bounced, given the `reason` stored with the email. The cause
    "authentication" means that the vendor's DNS records (such as SPF or DKIM) do not vouch for the email."""
    text = " ".join(word for word in reason.lower().split() if not _NAMES.search(word))
    return next((cause for cause, pattern in _RULES if re.search(pattern, text)), "other")
