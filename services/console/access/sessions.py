"""Who is signed in: a signed cookie that holds the person, and that no script can read.

A session ends 12 hours after it began, an hour after its last use, and when the person signs out.
Without an identity provider, people can choose to stay signed in. Such a lasting session survives idle hours,
and after 12 hours it is restricted to reading and to the forms that `Screen.post` marks as routine. A session
that began with an emailed link is restricted from its start.
"""

from __future__ import annotations

import hmac
import secrets
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from hashlib import sha256
from typing import Any

import msgspec
from joserfc import errors, jwt
from joserfc.jwk import OctKey
from msgspec import Struct, structs

from garant.choices import Role
from garant.decoding import decoded_in_threads
from garant.time import HOUR, MINUTE, SECOND
from services.console.people import Person
from shared.clock import Clock
from shared.pages.browser_security import cookie_arguments

LONGEST_MS, UNUSED_MS = 12 * HOUR, HOUR
_RENEW_AFTER_MS = MINUTE
"""How old `used_at` may get before the cookie is renewed, so that not every request sets a cookie."""
_ALGORITHMS = ["HS256"]


@decoded_in_threads
class Session(Struct, frozen=True):
    """A person's session. `started_at` and `used_at` are in ms."""

    id: str
    person: Person
    started_at: int
    used_at: int
    lasts_ms: int = LONGEST_MS
    """The session's lifetime, longer if the person chose to stay signed in."""
    is_emailed: bool = False
    """Whether the session began with an emailed link. Support's answer replaces this on every request."""

    @property
    def is_lasting(self) -> bool:
        """Whether the person chose to stay signed in."""
        return self.lasts_ms > LONGEST_MS

    def is_restricted(self, now: int) -> bool:
        """Whether the session allows only reading and routine forms at `now` (ms)."""
        return self.is_emailed or (self.is_lasting and now >= self.started_at + LONGEST_MS)


class Sessions:
    """Issues and reads session cookies. With `secure`, browsers send them over https only. Only sessions that
    began with the identity provider `issuer` are accepted."""

    def __init__(self, key: str, secure: bool, clock: Clock, issuer: str = "") -> None:
        self._purpose = f"session {issuer}".strip()
        self._key, self._clock, self._secure = OctKey.import_key(key), clock, secure
        self._secret = sha256(f"csrf {key}".encode()).digest()
        self._ended: dict[str, int] = {}
        """The ids of signed-out sessions, each with the time (ms) at which it would have expired anyway."""
        self.cookie_name = "__Host-garant" if secure else "garant"

    def start(self, person: Person) -> Session:
        now = int(self._clock())
        return Session(secrets.token_urlsafe(16), person, now, now)

    def read(self, cookies: Mapping[str, str]) -> Session | None:
        """Returns the session in a request's cookies, or None if it is missing, expired or signed out."""
        values = self.unseal(cookies.get(self.cookie_name, ""), self._purpose)
        if values is None:
            return None
        values["session"]["person"]["roles"] += [Role.ADMIN] if values.get("admin") else []
        session = msgspec.convert(values["session"], Session)
        unused = not session.is_lasting and self._clock() >= session.used_at + UNUSED_MS
        return session if self.is_valid(session) and not unused else None

    def is_valid(self, session: Session) -> bool:
        """Whether a session has neither been signed out nor lasted too long."""
        return session.id not in self._ended and self._clock() < session.started_at + session.lasts_ms

    def used(self, session: Session) -> Session | None:
        """Returns the session with `used_at` set to now, or None if its cookie needs no renewal yet."""
        now = int(self._clock())
        if now - session.used_at < _RENEW_AFTER_MS:
            return None
        return structs.replace(session, used_at=now)

    def end(self, session: Session) -> None:
        """Signs a session out. From now on this instance also refuses copies of its cookie; another instance
        accepts them until the session ends by itself."""
        now = int(self._clock())
        self._ended = {id: until for id, until in self._ended.items() if until > now}
        self._ended[session.id] = session.started_at + session.lasts_ms

    def cookie(self, session: Session) -> dict[str, Any]:
        """The arguments of `Response.set_cookie` for this session."""
        # The admin role has a claim of its own, as in the cookies that browsers already hold.
        values = {"session": msgspec.to_builtins(session), "admin": session.person.has(Role.ADMIN)}
        values["session"]["person"]["roles"] = [one for one in session.person.roles if one != Role.ADMIN]
        value = self.seal(values, self._purpose, session.lasts_ms)
        return self.cookie_arguments(self.cookie_name, value, session.lasts_ms)

    def cookie_arguments(self, name: str, value: str, lasts_ms: int) -> dict[str, Any]:
        """The arguments of `Response.set_cookie` for a cookie that only the console reads."""
        return cookie_arguments(name, value, lasts_ms, self._secure)

    def seal(self, values: dict[str, Any], purpose: str, lasts_ms: int) -> str:
        """Signs `values`, so that a browser can keep them but not change them."""
        claims = {**values, "aud": purpose, "exp": (self._clock() + lasts_ms) // SECOND}
        return jwt.encode({"alg": "HS256"}, claims, self._key, algorithms=_ALGORITHMS)

    def unseal(self, sealed: str, purpose: str) -> dict[str, Any] | None:
        """Returns the values that `seal` signed for `purpose`, or None if `sealed` is invalid or expired."""
        try:
            values = jwt.decode(sealed, self._key, algorithms=_ALGORITHMS).claims
        except errors.JoseError, ValueError:
            return None
        expired = values.get("exp", 0) * SECOND <= self._clock()
        return None if expired or values.get("aud") != purpose else values

    def form_token(self, session: Session) -> str:
        """Returns a CSRF token for the session's forms. It differs each time, because compressed pages would
        otherwise leak it (the BREACH attack)."""
        salt = secrets.token_hex(8)
        return f"{salt}.{self._sign(salt, session)}"

    def accepts(self, token: str, session: Session) -> bool:
        """Whether the CSRF `token` of a submitted HTML form was issued for `session`."""
        salt, _, signature = token.partition(".")
        return hmac.compare_digest(signature.encode(), self._sign(salt, session).encode())

    def sign_address(self, what: str) -> str:
        """Signs the text `what`. Put the signature in a URL, so that nobody can guess the URL."""
        signature = hmac.new(self._secret, f"address {what}".encode(), sha256).digest()
        return urlsafe_b64encode(signature).decode().rstrip("=")

    def _sign(self, salt: str, session: Session) -> str:
        return hmac.new(self._secret, f"{salt} {session.id}".encode(), sha256).hexdigest()
