"""The table in which a service keeps its part of the activity log. Rows are only added."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from typing import Any

from sqlalchemy import BigInteger, Column, Index, MetaData, String, Table

from garant.text import blank_unprintable
from shared.activity.actions import id_field
from shared.database.recovery import PARTLY_REBUILT

_LENGTHS = {"author": 200, "subject": 500, "account": 200, "reason": 1_000}


def activity_table(metadata: MetaData) -> Table:
    return Table(
        "activity",
        metadata,
        Column("id", String(64), primary_key=True),
        Column("at", BigInteger, nullable=False),
        Column("action", String(100), nullable=False),
        *(Column(name, String(length)) for name, length in _LENGTHS.items()),
        Index("activity_by_time", "at", "id"),
        Index("activity_by_account", "account", "at"),
        info=PARTLY_REBUILT,
    )


def activity_row(source: str, number: int, at: int, action: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Builds the row for a change at `at` (ms). Only ids, author and reason are taken from `fields`. The same
    `source` and `number` give the same row id, and `number` orders changes within a millisecond."""
    values = {**fields, "subject": fields.get(id_field(action))}
    if action in ("target.excluded", "target.exclusion_withdrawn"):
        only = ", ".join(fields.get("subscriptions") or ())
        values["reason"] = f"{fields['cause']} ({only})" if only else fields.get("cause")
    texts = {name: _printable(str(values.get(name) or "")[:length]) for name, length in _LENGTHS.items()}
    digest = sha256(source.encode()).hexdigest()
    return {"id": f"{number:016x}{digest[:24]}", "at": at, "action": action, **texts}


def _printable(text: str) -> str | None:
    return blank_unprintable(text) or None
