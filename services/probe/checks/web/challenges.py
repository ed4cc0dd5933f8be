"""Recognises a firewall's bot challenge: a browser passes it, so it says nothing about the service behind it.

Only marks that no ordinary page has count. That a firewall is there, or that it refuses a request, is none.
"""

from __future__ import annotations

from services.probe.checks.web.response import Response

MAX_PAGE_BYTES = 65_536
"""Challenge pages are smaller."""

_HEADERS = (
    ("cloudflare", "cf-mitigated", ("challenge",)),
    ("aws", "x-amzn-waf-action", ("challenge", "captcha")),
    ("vercel", "x-vercel-mitigated", ("challenge",)),
    ("siteground", "sg-captcha", ("challenge",)),
)
# The firewall, the statuses of its page, and texts that are all in it.
_PAGES = (
    ("azure", (403,), (b"/.azwaf/",)),
    ("akamai", (428, 429), (b"/_sec/cp_challenge/",)),  # an ordinary page may load a script from there
    ("akamai", (200, 403, 428, 429), (b"sec-if-cpt-container",)),
    ("akamai", (428,), (b"sec-cp-challenge",)),
    ("datadome", (401, 403), (b"captcha-delivery.com",)),
    # Imperva adds a script of this name to ordinary pages, and reports a dead origin with it, as a 5xx.
    ("imperva", (200, 403), (b"/_Incapsula_Resource?", b"Incapsula incident ID")),
    ("imperva", (200, 403), (b"/_Incapsula_Resource?", b"<body>\n</body>")),
    ("fastly", (200,), (b"/_fs-ch-", b"<title>Client Challenge")),
    ("human", (403,), (b"px-captcha",)),
    ("anubis", (200, 401), (b'id="anubis_challenge"',)),
)
_STATUSES = frozenset(status for _, statuses, _ in _PAGES for status in statuses)


def challenge_in_headers(response: Response) -> str | None:
    """Returns the stable reason if the headers say that this is a challenge."""
    for firewall, name, values in _HEADERS:
        if response.header(name).lower() in values:
            return f"bot challenge: {firewall}"
    return None


def may_be_challenge_page(status: int) -> bool:
    """Whether the body of an answer with `status` is worth a look."""
    return status in _STATUSES


def challenge_in_page(status: int, page: bytes | None) -> str | None:
    """Returns the stable reason if `page` is a challenge."""
    if page and len(page) < MAX_PAGE_BYTES:
        page = page.replace(b"\r", b"")
        for firewall, statuses, marks in _PAGES:
            if status in statuses and all(mark in page for mark in marks):
                return f"bot challenge: {firewall}"
    return None
