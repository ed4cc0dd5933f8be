"""The tables of what is left to do after a restore."""

from __future__ import annotations

from sqlalchemy import BigInteger, Column, ForeignKey, String, Table

from services.billing.tables import credit_events, metadata

unbooked_events = Table(
    "unbooked_events",
    metadata,
    Column("sequence", ForeignKey(credit_events.c.sequence), primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False, index=True),
    Column("settled_by", String(20)),
)
"""Restored events that the ledger does not have yet. `settled_by` is the event's `by`, or what it must have
been where release 0.1.0 wrote the event; NULL where that cannot be told."""

unconfirmed_restores = Table(
    "unconfirmed_restores", metadata, Column("restored_at", BigInteger, primary_key=True)
)
"""When billing found by itself that documents may be lost, until a person says which number was the last."""
