"""Reminders, signatures, quotes in replies, descriptions of work, and sessions that last for days."""

import sqlalchemy as sa
from alembic import op

revision = "20270112_daily_support"
down_revision = "20270111_ticket_news"


def upgrade() -> None:
    op.add_column("tickets", sa.Column("remind_at", sa.BigInteger()))
    op.add_column("work_entries", sa.Column("description", sa.Text()))
    op.add_column("staff_sessions", sa.Column("ends_at", sa.BigInteger()))
    op.add_column("outgoing_emails", sa.Column("quotes", sa.BigInteger()))
    has_quote = sa.text("quotes IS NOT NULL")
    op.create_index(
        "outgoing_emails_by_quote",
        "outgoing_emails",
        ["quotes"],
        sqlite_where=has_quote,
        postgresql_where=has_quote,
    )
    op.create_table(
        "staff_signatures",
        sa.Column("person", sa.String(200), primary_key=True),
        sa.Column("text", sa.Text(), nullable=False),
    )
