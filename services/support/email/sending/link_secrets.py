"""The secrets in sign-in links, which the outbox must neither show nor keep."""

from __future__ import annotations

import re
import secrets

PURPOSE = "sign-in"
"""The purpose of the emails with a link. Their text is shown to nobody, and kept only until it is sent."""
LINK_SECRET = re.compile(r"signin[0-9a-f]{40}")
"""Letters and digits only, so that it stays recognisable where a mail filter rewrites the link."""


def new_link_secret() -> str:
    return f"signin{secrets.token_hex(20)}"


def hide_link_secrets(text: str) -> str:
    """What a mail server reported, without the link that it may quote."""
    return LINK_SECRET.sub("[hidden]", text)
