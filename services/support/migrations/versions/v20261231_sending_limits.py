"""Indexes to choose the next emails by their purpose, and to count those that were sent lately."""

from __future__ import annotations

from alembic import op

revision = "20261231_sending_limits"
down_revision = "20261230_announced_credits"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.drop_index("outgoing_emails_due", "outgoing_emails")
    op.create_index("outgoing_emails_due", "outgoing_emails", ["state", "purpose", "next_attempt_at", "id"])
    op.create_index("outgoing_emails_sent", "outgoing_emails", ["sent_at", "purpose"])
