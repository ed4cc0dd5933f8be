"""Requests that are repeated with the same idempotency key, and carried out once."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from msgspec import json
from pydantic import BaseModel
from sqlalchemy import Connection, Row, Table, select

from garant.errors import Conflict
from shared.database import lock_name


def find_repeated(connection: Connection, table: Table, key: str | None, digest: str) -> Row[Any] | None:
    """The row of `table` that the same request has inserted under `key`; None where the key is new. Others
    with the same key wait until this transaction ends. Raises Conflict where it was another request."""
    if key is None:
        return None
    lock_name(connection, f"{table.name}/{key}")
    row = connection.execute(select(table).where(table.c.idempotency_key == key)).one_or_none()
    if row is not None and row.request_digest != digest:
        raise Conflict(f"idempotency key {key!r} was used for another request; choose a new one")
    return row


def digest_request(request: BaseModel, subject: str = "") -> str:
    """Tells requests apart; `subject` is the id in the request's path."""
    content = [type(request).__name__, subject, request.model_dump()]
    return sha256(json.encode(content, order="sorted")).hexdigest()
