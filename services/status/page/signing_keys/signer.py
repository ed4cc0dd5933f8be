"""The installation's signing keys. The database keeps every public key, and the private half of the current
one unless that comes from a file. Kafka has a copy of the public keys, which outlives the database."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from msgspec.structs import asdict
from sqlalchemy import Connection, Engine, select, update

from garant.errors import Conflict, OperatorError
from services.status.page.content.model import PublicKey
from services.status.page.signing_keys.key_records import publish_keys, read_keys
from services.status.tables import signing_keys
from shared.database import Clock, insert_missing, lock_name, read_transaction, write_transaction
from shared.security import signatures
from shared.settings import KafkaSettings

_SETTING = "GARANT_STATUS_SIGNING_KEY_FILE"


class Signer:
    """Signs with the key in `key_file`, or else with the one that all instances share in the database.
    With `kafka`, a key signs only once Kafka has its public half. The methods then raise Unavailable."""

    def __init__(
        self, engine: Engine, clock: Clock, key_file: Path | None = None, kafka: KafkaSettings | None = None
    ) -> None:
        self._engine, self._clock, self._kafka = engine, clock, kafka
        self._on_kafka: Ed25519PublicKey | None = None
        """The current key at the last comparison with Kafka."""
        self._own_key = None if key_file is None else _read_key_file(key_file)

    def sign(self, content: bytes) -> bytes:
        """Appends the signature line. Pass only what this service built, never bytes from a request."""
        return signatures.sign(content, self.current_key())

    def current_key(self, *, replace: bool = False) -> Ed25519PrivateKey:
        """The key to sign with. It is created and published if need be, so no signature lacks its public key.
        `replace` forces a new key, and raises Conflict if the key comes from a file."""
        if replace and self._own_key:
            raise Conflict(f"The key comes from {_SETTING}. Put a new one there, and restart the service.")
        if not replace and (key := self.choose_key()).public_key() == self._on_kafka:
            return key
        return self._compare_with_kafka(replace=replace)

    def choose_key(self, *, replace: bool = False) -> Ed25519PrivateKey:
        """The database's current key, which is created if need be. Kafka may not have it yet."""
        is_current, now = signing_keys.c.retired_at.is_(None), self._clock()
        with write_transaction(self._engine) as connection:
            lock_name(connection, "\0signing-key")
            stored = connection.scalar(select(signing_keys.c.private_key).where(is_current))
            if stored and not (replace or self._own_key):
                return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(stored))
            key = self._own_key or Ed25519PrivateKey.generate()
            row = _row(key.public_key(), used_from=now)
            private = None if self._own_key else key.private_bytes_raw().hex()
            connection.execute(
                update(signing_keys).where(is_current).values(retired_at=now, private_key=None)
            )
            insert_missing(connection, signing_keys, [row])
            chosen = update(signing_keys).where(signing_keys.c.key == row["key"])
            connection.execute(chosen.values(retired_at=None, private_key=private))
            return key

    def restore_keys(self, keys: Iterable[Ed25519PublicKey]) -> None:
        """Publishes earlier keys that the database has lost."""
        with write_transaction(self._engine) as connection:
            insert_missing(connection, signing_keys, [_row(key, retired_at=self._clock()) for key in keys])
        self._compare_with_kafka()

    def _compare_with_kafka(self, *, replace: bool = False) -> Ed25519PrivateKey:
        """Gives the database and Kafka each other's public keys, and returns the current key. A key that was
        replaced stays retired, even if a restore has brought back its private half."""
        copies = read_keys(self._kafka) if self._kafka else {}
        with write_transaction(self._engine) as connection:
            lock_name(connection, "\0signing-key")
            lost = [asdict(one) | {"retired_at": one.retired_at or self._clock()} for one in copies.values()]
            insert_missing(connection, signing_keys, lost)
            for one in copies.values():
                if one.retired_at is not None:
                    in_use = update(signing_keys).filter_by(key=one.key, retired_at=None)
                    connection.execute(in_use.values(retired_at=one.retired_at, private_key=None))
        key = self.choose_key(replace=replace)
        with read_transaction(self._engine) as connection:
            news = [one for one in reversed(list_public_keys(connection)) if copies.get(one.key) != one]
        if self._kafka:
            publish_keys(self._kafka, news, self._clock)
        self._on_kafka = key.public_key()
        return key


def list_public_keys(connection: Connection) -> tuple[PublicKey, ...]:
    """All keys, the current one first."""
    keys = signing_keys.c
    query = select(keys.key, keys.pem, keys.used_from, keys.retired_at)
    rows = connection.execute(query.order_by(keys.retired_at.desc().nulls_first(), keys.key))
    return tuple(PublicKey(*row) for row in rows)


def _row(key: Ed25519PublicKey, **times: int) -> dict[str, object]:
    return {"key": signatures.key_id(key), "pem": signatures.public_pem(key), **times}


def _read_key_file(path: Path) -> Ed25519PrivateKey:
    try:
        key = load_pem_private_key(path.read_bytes(), None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        key = None
    if not isinstance(key, Ed25519PrivateKey):
        raise OperatorError(
            f"{_SETTING}: {path} is not an Ed25519 private key in PEM format without a password. Create one "
            "with `openssl genpkey -algorithm ed25519`."
        )
    return key
