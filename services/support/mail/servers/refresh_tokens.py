"""Keep the newest OAuth refresh token in the database, because the provider may revoke earlier tokens.

The encryption key is derived from the original refresh token in the settings, so a database dump alone opens
no mailbox. If the token in the settings is replaced, the stored token is no longer used.
"""

from __future__ import annotations

import hmac
import threading
from base64 import urlsafe_b64encode

from cryptography.fernet import Fernet
from sqlalchemy import Connection, Engine, select

from services.support.tables import refresh_tokens
from shared.database import lock_name, read_transaction, upsert, write_transaction
from shared.web.oauth import AccessToken, AccessTokens, RefreshToken

_RENEWING = threading.Lock()


def keep_refresh_token(tokens: AccessTokens | None, engine: Engine) -> AccessTokens | None:
    """Wrap `tokens` so that their refresh token is kept in the database. Without one, return `tokens`."""
    if tokens is None or not isinstance(tokens.grant, RefreshToken):
        return tokens
    return _StoredTokens(tokens, engine)


class _StoredTokens(AccessTokens):
    """Access tokens whose refresh token is stored in the database. IMAP, SMTP and all instances take turns to
    redeem it, because a token that is redeemed twice may be revoked. A renewal can raise database errors."""

    def __init__(self, tokens: AccessTokens, engine: Engine) -> None:
        super().__init__(tokens.grant, tokens.prefix, ca_file=tokens.ca_file, timeout_s=tokens.timeout_s)
        self._engine, self._configured = engine, tokens.refresh_token
        secret = self._configured.encode()
        self._digest = hmac.digest(secret, b"name", "sha256").hex()
        self._cipher = Fernet(urlsafe_b64encode(hmac.digest(secret, b"key", "sha256")))

    def request_token(self) -> AccessToken:
        with _RENEWING:
            if self._engine.dialect.name == "postgresql":
                with write_transaction(self._engine) as connection:
                    lock_name(connection, "support.refresh_token")
                    self.refresh_token = self._read(connection)
                    token = super().request_token()
                    self._write(connection, self.refresh_token)
                return token
            # SQLite has one instance, whose other writers must not wait for the token endpoint.
            with read_transaction(self._engine) as connection:
                self.refresh_token = self._read(connection)
            token = super().request_token()
            with write_transaction(self._engine) as connection:
                self._write(connection, self.refresh_token)
            return token

    def _read(self, connection: Connection) -> str:
        query = select(refresh_tokens.c.encrypted).where(refresh_tokens.c.digest == self._digest)
        encrypted = connection.execute(query).scalar_one_or_none()
        return self._configured if encrypted is None else self._cipher.decrypt(encrypted).decode()

    def _write(self, connection: Connection, token: str) -> None:
        if token != self._configured:
            encrypted = self._cipher.encrypt(token.encode()).decode()
            upsert(connection, refresh_tokens, {"digest": self._digest, "encrypted": encrypted})
