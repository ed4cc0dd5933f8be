"""The token that a client sends to a service: from its setting, or from the file that the service created."""

from __future__ import annotations

import os
from pathlib import Path
from typing import NamedTuple

from garant.errors import OperatorError
from garant.home import home_folder


class TokenMissing(OperatorError):
    """There is no usable token; the message says what to set."""


class Token(NamedTuple):
    """The token of `service`, and the environment variable that holds it."""

    service: str
    setting: str

    def file(self, home: Path) -> Path:
        """The file with the token, for when the variable is not set."""
        return home / f"{self.service}.token"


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
