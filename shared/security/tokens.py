"""Tokens that callers of a service must send. They come from a setting, or from a file that the service
creates."""

from __future__ import annotations

import os
import secrets
from pathlib import Path
from typing import TYPE_CHECKING

from garant.client.tokens import Token, check_token, read_token
from shared.security.private_files import create_atomically

if TYPE_CHECKING:  # the command line reads tokens, too, and has no time to import pydantic
    from pydantic import SecretStr


PORTAL_TOKEN = Token("portal", "GARANT_PORTAL_TOKEN")
"""The token that the customer portal sends to other services. It gives access only to their `/portal` routes,
so the public-facing process cannot change terms, corrections or amounts. The portal can claim a credit that
the SLA service has computed."""


def service_token(token: Token, given: SecretStr, home: Path) -> str:
    """Returns the token that a service requires of its callers: the setting's value (`given`), or else the
    token file's. Creates the file on the first start. Raises TokenMissing for an empty token, which would let
    in everybody or nobody."""
    if given.get_secret_value() or token.setting in os.environ:
        return check_token(given.get_secret_value(), token.setting)
    path = token.file(home)
    if not path.exists():
        create_atomically(path, f"{secrets.token_urlsafe(32)}\n".encode())
    return check_token(path.read_text(), str(path))


def caller_token(token: Token, given: SecretStr, home: Path) -> str:
    """Returns the token that one service sends to another: the setting's value (`given`), or else the token
    file's. Raises TokenMissing."""
    if value := given.get_secret_value():
        return check_token(value, token.setting)
    return read_token(token, home)
