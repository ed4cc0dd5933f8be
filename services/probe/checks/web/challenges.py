"""Recognises a firewall's bot challenge. A browser would pass it, so it says nothing about the service.

Only markers that never occur on ordinary pages count. A firewall's mere presence or refusal is not enough.
"""

from __future__ import annotations

from services.probe.checks.web.response import Response

MAX_PAGE_BYTES = 65_536
"""A page of this size or larger is not searched, because challenge pages are smaller."""

_HEADERS = (
    ("cloudflare", "cf-mitigated", ("challenge",)),
    ("aws", "x-amzn-waf-action", ("challenge", "captcha")),
    ("vercel", "x-vercel-mitigated", ("challenge",)),
    ("siteground", "sg-captcha", ("challenge",)),
)
# Each row has the firewall, the statuses of its challenge page, and texts that must all be in that page.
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
    """Returns the reason "bot challenge: FIREWALL" if the headers mark a bot challenge, else None."""
    for firewall, name, values in _HEADERS:
        if response.header(name).lower() in values:
            return f"bot challenge: {firewall}"
    return None


def may_be_challenge_page(status: int) -> bool:
    """Whether a bot challenge page can have the HTTP `status`, so that the body is worth reading."""
    return status in _STATUSES


def challenge_in_page(status: int, page: bytes | None) -> str | None:
    """Returns the reason "bot challenge: FIREWALL" if the body `page` is a bot challenge, else None."""
    if page and len(page) < MAX_PAGE_BYTES:
        page = page.replace(b"\r", b"")
        for firewall, statuses, marks in _PAGES:
            if status in statuses and all(mark in page for mark in marks):
                return f"bot challenge: {firewall}"
    return None
