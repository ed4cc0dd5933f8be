"""Access tokens for logging in to Kafka with OAUTHBEARER, from a token endpoint or from a file.

A client presents a token when it connects. If the broker limits sessions (`connections.max.reauth.ms`), it
closes the connection at the first request after the limit, without handling that request. The client then
reconnects with its current token, and repeats the request.
"""

from __future__ import annotations

import asyncio
import logging
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import lru_cache
from math import inf
from pathlib import Path
from typing import Any

from aiokafka import conn, errors
from aiokafka.abc import AbstractTokenProvider
from kafka.errors import KafkaConnectionError

from shared.kafka.login_errors import NoToken, TokenDenied
from shared.settings import KafkaSettings
from shared.web.oauth import AccessToken, AccessTokens, ClientCredentials, TokenError, TokenRefused

_PREFIX = "GARANT_KAFKA_OAUTH_"
_SETTING_NAMES = {
    f"{_PREFIX}CLIENT_ID": "GARANT_KAFKA_USERNAME",
    f"{_PREFIX}CLIENT_SECRET": "GARANT_KAFKA_PASSWORD_FILE",
    f"{_PREFIX}TENANT or ": "",
}
"""Renames settings in error messages: the OAuth client id and secret are Kafka's user name and password."""
_PAUSE_S = 2.0
"""The minimum time between token requests after a failure, since clients retry ten times a second."""
_LONGEST_PAUSE_S = 60.0
_WAITING = ThreadPoolExecutor(1, "kafka-tokens")
"""The one thread in which connections wait for a token. They all wait for the same token, and would otherwise
use up the event loop's threads."""
_FETCHES = logging.getLogger("aiokafka.consumer.fetcher")


class _Pause:
    """A back-off timer whose length can double with each consecutive pause, up to `_LONGEST_PAUSE_S`."""

    _ends_at, _length_s = -inf, 0.0

    def is_over(self) -> bool:
        return time.monotonic() >= self._ends_at

    def begin(self, *, longer: bool) -> None:
        now = time.monotonic()
        follows = longer and now < self._ends_at + _LONGEST_PAUSE_S
        self._length_s = min(_LONGEST_PAUSE_S, 2 * self._length_s) if follows else _PAUSE_S
        self._ends_at = now + self._length_s


class PacedTokens(AccessTokens):
    """Fetches tokens from an endpoint, backing off while the endpoint or the broker keeps refusing. Providers
    lock out a client that retries too often, or charge for each token."""

    def __init__(self, grant: ClientCredentials, prefix: str, *, ca_file: str | None = None) -> None:
        super().__init__(grant, prefix, ca_file=ca_file)
        self._failure: TokenError | None = None
        self._after_failure, self._after_discard = _Pause(), _Pause()

    def request_token(self) -> AccessToken:
        if self._failure is not None and not self._after_failure.is_over():
            raise self._failure.with_traceback(None)
        try:
            return super().request_token()
        except TokenError as error:
            self._failure = error
            self._after_failure.begin(longer=isinstance(error, TokenRefused))
            raise

    def discard(self, token: AccessToken) -> None:
        if self._after_discard.is_over():
            self._after_discard.begin(longer=True)
            super().discard(token)


class TokenFile:
    """A token in a file that another program keeps up to date."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def get(self) -> AccessToken:
        """Reads the current token from the file. Raises TokenRefused."""
        try:
            token = self._path.read_bytes().strip()
        except OSError as error:
            raise TokenRefused(
                f"{_PREFIX}TOKEN_FILE {self._path} cannot be read ({error.strerror})"
            ) from None
        if not token or not all(0x21 <= byte <= 0x7E for byte in token) or token.startswith(b"{"):
            raise TokenRefused(f"{_PREFIX}TOKEN_FILE {self._path} must hold the token and nothing else")
        return AccessToken(token.decode(), inf, inf)

    def discard(self, token: AccessToken) -> None:
        """Does nothing: the file is read each time."""


class BlockingTokens:
    """The token provider for kafka-python-ng. Raises KafkaConnectionError if it cannot get a first token."""

    def __init__(self, tokens: KafkaTokens) -> None:
        self._tokens = tokens
        self.extensions = tokens.extensions
        try:
            self._last = tokens.get().value
        except NoToken as error:
            raise KafkaConnectionError(str(error)) from None

    def token(self) -> str:
        """Returns the current token, or the previous token if none can be fetched. It must not raise: the
        library would swallow the error and wait for an answer to a request that it never sent."""
        with suppress(NoToken):
            self._last = self._tokens.get().value
        return self._last


class KafkaTokens(AbstractTokenProvider):  # type: ignore[misc]
    """The token provider for aiokafka."""

    def __init__(self, source: AccessTokens | TokenFile, extensions: dict[str, str]) -> None:
        self.source, self._extensions = source, extensions

    def get(self) -> AccessToken:
        """Returns a token, blocking if one has to be fetched. Raises NoToken."""
        try:
            return self.source.get()
        except TokenError as error:
            text = str(error)
            for theirs, ours in _SETTING_NAMES.items():
                text = text.replace(theirs, ours)
            kind = TokenDenied if isinstance(error, TokenRefused) else NoToken
            raise kind(f"There is no token for Kafka: {text}.") from None

    async def token(self) -> str:
        """Returns a token without blocking the event loop. Raises NoToken."""
        return (await asyncio.get_running_loop().run_in_executor(_WAITING, self.get)).value

    def extensions(self) -> dict[str, str]:
        return self._extensions

    def blocking(self) -> BlockingTokens:
        """Returns a provider of the same tokens for kafka-python-ng. Raises KafkaConnectionError."""
        return BlockingTokens(self)


def kafka_tokens(settings: KafkaSettings, client_secret: str) -> KafkaTokens:
    """The token provider for these settings. All clients of a process share the same tokens."""
    conn.OAuthAuthenticator = _Authenticator
    _FETCHES.addFilter(_lower_end_of_session)
    if settings.oauth_token_file is not None:
        return KafkaTokens(TokenFile(settings.oauth_token_file), settings.sasl_extensions())
    grant = ClientCredentials(
        settings.oauth_token_url, settings.username, client_secret, settings.oauth_scope
    )
    return KafkaTokens(_shared_tokens(grant, settings.oauth_ca_file), settings.sasl_extensions())


def _lower_end_of_session(record: logging.LogRecord) -> bool:
    """A log filter that logs a closed connection at INFO, because brokers close connections routinely. A
    failure to reconnect is still logged as an error."""
    causes = record.args if isinstance(record.args, tuple) else ()
    if any(isinstance(one, errors.KafkaConnectionError) for one in causes):
        record.levelno, record.levelname = logging.INFO, "INFO"
    return _FETCHES.isEnabledFor(record.levelno)


@lru_cache(maxsize=16)
def _shared_tokens(grant: ClientCredentials, ca_file: Path | None) -> AccessTokens:
    return PacedTokens(grant, _PREFIX, ca_file=None if ca_file is None else str(ca_file))


class _Authenticator(conn.OAuthAuthenticator):  # type: ignore[misc]
    """Detects that the broker refused a token. The refusal is a challenge (RFC 7628 section 3.2.2), which
    aiokafka's own class mistakes for success. The next request would then fail without being retried."""

    _sent = ""

    def _build_oauth_client_request(self, token: str, token_extensions: str) -> Any:
        self._sent = token
        return super()._build_oauth_client_request(token, token_extensions)

    async def step(self, payload: bytes | None) -> Any:
        if not (self._sent and payload):
            return await super().step(payload)
        if isinstance(tokens := self._sasl_oauth_token_provider, KafkaTokens):
            refused = AccessToken(self._sent, inf, inf)
            await asyncio.get_running_loop().run_in_executor(_WAITING, tokens.source.discard, refused)
        said = payload.decode(errors="replace")
        raise errors.SaslAuthenticationFailed(said.replace(self._sent, "(token)"))
