"""The secrets in sign-in links, which the outbox and the console must neither show nor keep."""

from __future__ import annotations

import re
import secrets

PURPOSE = "sign-in"
"""The `purpose` of sign-in emails. Their text is shown to nobody, and erased once they are sent."""
LINK_SECRET = re.compile(r"signin[0-9a-f]{40}")
"""Matches a link's secret. It has only letters and digits, so it survives mail filters that rewrite links."""


def new_link_secret() -> str:
    return f"signin{secrets.token_hex(20)}"


def hide_link_secrets(text: str) -> str:
    """Replace the secrets of sign-in links with "[hidden]". A bounce or a pasted text may quote one."""
    return LINK_SECRET.sub("[hidden]", text)
