"""The portal's sessions. The cookie holds a random secret, which support looks up on every request. So the
portal needs no signing key, and ending a session takes effect on every instance."""

from __future__ import annotations

import hmac
import re
import secrets
from hashlib import sha256

from msgspec import Struct

from garant.choices import Language
from garant.client import ServiceClient
from garant.client.support.portal import CHECK_SESSION
from shared.web.refusals import ignore_refusal

SECRET = re.compile(r"[A-Za-z0-9_-]{43}")
"""The pattern of a session's or a link's secret."""


class Contact(Struct, frozen=True):
    """A person at a customer. `name` is the email address if support knows no name."""

    contact: str
    account: str
    name: str
    language: Language


class Session(Struct, frozen=True):
    secret: str
    contact: Contact

    def form_token(self) -> str:
        """A CSRF token for forms. It differs on each call, so that page compression cannot leak it."""
        salt = secrets.token_hex(8)
        return f"{salt}.{self._sign(salt)}"

    def accepts(self, token: str) -> bool:
        """Whether `token` is from a form of this session."""
        salt, _, signature = token.partition(".")
        return hmac.compare_digest(signature.encode(), self._sign(salt).encode())

    def _sign(self, salt: str) -> str:
        return hmac.new(self.secret.encode(), f"form {salt}".encode(), sha256).hexdigest()


def check_session(support: ServiceClient, secret: str) -> Session | None:
    """Returns the session with this secret, or None if it is unknown or has ended. Raises RequestRefused."""
    if SECRET.fullmatch(secret):
        with ignore_refusal(404):
            found = support.call(CHECK_SESSION, body={"secret": secret})
            return Session(secret, Contact(found.contact, found.account, found.name, found.language))
    return None
