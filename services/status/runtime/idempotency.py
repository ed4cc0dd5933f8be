"""Detects requests that are repeated with the same idempotency key, so that they are carried out once."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from msgspec import json
from pydantic import BaseModel
from sqlalchemy import Connection, Row, Table, select

from garant.errors import Conflict
from shared.database import lock_name


def find_repeated(connection: Connection, table: Table, key: str | None, digest: str) -> Row[Any] | None:
    """Returns the row that an earlier request with this idempotency key inserted, or None if there is none.
    Locks the key until the transaction ends. Raises Conflict if the earlier request had another `digest`."""
    if key is None:
        return None
    lock_name(connection, f"{table.name}/{key}")
    row = connection.execute(select(table).where(table.c.idempotency_key == key)).one_or_none()
    if row is not None and row.request_digest != digest:
        raise Conflict(f"idempotency key {key!r} was used for another request; choose a new one")
    return row


def digest_request(request: BaseModel, subject: str = "") -> str:
    """Returns a hash that identifies the request's content. `subject` is the id in the request's path."""
    content = [type(request).__name__, subject, request.model_dump()]
    return sha256(json.encode(content, order="sorted")).hexdigest()
