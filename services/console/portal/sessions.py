"""Who is signed in to the portal. The cookie holds a random secret, and support says at each request whose it
is: so the portal needs no key, and a session that has ended has ended on every instance."""

from __future__ import annotations

import hmac
import re
import secrets
from hashlib import sha256

from msgspec import Struct

from garant.client import ServiceClient
from garant.client.support.portal import CHECK_SESSION
from shared.locales.locale import Language
from shared.web.refusals import ignore_refusal

SECRET = re.compile(r"[A-Za-z0-9_-]{43}")
"""The form of the secrets of sessions and of links."""


class Contact(Struct, frozen=True):
    """A person of a customer. `name` is the address where support knows no name."""

    contact: str
    account: str
    name: str
    language: Language


class Session(Struct, frozen=True):
    """A contact who has signed in."""

    secret: str
    contact: Contact

    def form_token(self) -> str:
        """What forms must send along. It differs each time, or compressed pages would give it away."""
        salt = secrets.token_hex(8)
        return f"{salt}.{self._sign(salt)}"

    def accepts(self, token: str) -> bool:
        """Whether `token` is from a form of this session."""
        salt, _, signature = token.partition(".")
        return hmac.compare_digest(signature.encode(), self._sign(salt).encode())

    def _sign(self, salt: str) -> str:
        return hmac.new(self.secret.encode(), f"form {salt}".encode(), sha256).hexdigest()


def check_session(support: ServiceClient, secret: str) -> Session | None:
    """The session with this secret; None where there is none, or no longer. Raises RequestRefused."""
    if SECRET.fullmatch(secret):
        with ignore_refusal(404):
            found = support.call(CHECK_SESSION, body={"secret": secret})
            return Session(secret, Contact(found.contact, found.account, found.name, found.language))
    return None
