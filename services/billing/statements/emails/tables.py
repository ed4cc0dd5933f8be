"""Whether the emails are on, and those that are still to be handed to support."""

from __future__ import annotations

from sqlalchemy import BigInteger, Boolean, Column, Date, Integer, String, Table

from services.billing.tables import metadata
from shared.web.author import author_column

email_switches = Table(
    "email_switches",
    metadata,
    Column("kind", String(20), primary_key=True),
    Column("is_on", Boolean, nullable=False),
    Column("changed_at", BigInteger, nullable=False),
    author_column(),
    Column("done_until", BigInteger, nullable=False),
)
"""A kind without a row is off. Nothing is queued for months that ended by `done_until`."""

statement_queue = Table(
    "statement_queue",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("due_at", BigInteger, nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
)
"""The statements that support does not have yet. `due_at` is when the month should be closed."""

credit_queue = Table(
    "credit_queue",
    metadata,
    Column("sequence", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("credit", String(500), nullable=False),
    Column("approved_before", BigInteger, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    sqlite_autoincrement=True,
)
"""A row for each change of a credit that support has not heard of; `approved_before` is in hundredths."""
