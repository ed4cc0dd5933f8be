"""Tokens that callers of a service must send. They come from a setting, or from a file that the service
creates."""

from __future__ import annotations

import os
import secrets
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from shared.errors import OperatorError
from shared.security.private_files import create_atomically, home_folder

if TYPE_CHECKING:  # the command line reads tokens, too, and has no time to import pydantic
    from pydantic import SecretStr


class TokenMissing(OperatorError):
    """There is no usable token; the message says what to set."""


class Token(NamedTuple):
    """The token of `service`, and the environment variable that holds it."""

    service: str
    setting: str

    def file(self, home: Path) -> Path:
        """The file with the token, for when the variable is not set."""
        return home / f"{self.service}.token"


PORTAL_TOKEN = Token("portal", "GARANT_PORTAL_TOKEN")
"""What the customers' portal sends to other services. It opens only their routes below `/portal`, so the
process that faces the public can change no terms, corrections or amounts. It can claim a credit that the SLA
service has computed."""


def service_token(token: Token, given: SecretStr, home: Path) -> str:
    """The token that a service requires of its callers: the one in its setting (`given`), or in the file,
    which it creates at its first start. Raises TokenMissing for an empty token, which would let everybody in,
    or nobody."""
    if given.get_secret_value() or token.setting in os.environ:
        return check_token(given.get_secret_value(), token.setting)
    path = token.file(home)
    if not path.exists():
        create_atomically(path, f"{secrets.token_urlsafe(32)}\n".encode())
    return check_token(path.read_text(), str(path))


def caller_token(token: Token, given: SecretStr, home: Path) -> str:
    """The token that one service sends to another: the one in the setting (`given`), or in the file. Raises
    TokenMissing."""
    if value := given.get_secret_value():
        return check_token(value, token.setting)
    return read_token(token, home)


def environment_token(token: Token) -> str:
    """The token in its environment variable, or else in the file in GARANT_HOME. Raises TokenMissing."""
    if value := os.environ.get(token.setting):
        return check_token(value, token.setting)
    return read_token(token, home_folder())


def read_token(token: Token, home: Path) -> str:
    """The token in the file that a service on this machine has created. Raises TokenMissing."""
    path = token.file(home)
    try:
        return check_token(path.read_text(), str(path))
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        raise TokenMissing(
            f"No token for the {token.service} service: set {token.setting} to the one it was started with, "
            "or set GARANT_HOME to its directory, as the user who runs it."
        ) from None


def check_token(text: str, source: str) -> str:
    """Returns the token in `text` without the line end that files and Secrets often have. Raises
    TokenMissing, which names the `source`, where it is empty or has characters that an HTTP header
    cannot."""
    value = text.strip()
    if not value or not all("!" <= one <= "~" for one in value):
        wrong = "contains characters that an HTTP header cannot hold" if value else "is empty"
        raise TokenMissing(
            f"{source} {wrong}. Put the token there that callers send, or remove it: a service makes a new "
            "one in GARANT_HOME when it starts."
        )
    return value
