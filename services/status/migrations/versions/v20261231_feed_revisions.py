"""Notes the time of the last announcement. Feed entries that have not changed since then keep their ids."""

from __future__ import annotations

from alembic import op

revision = "20261231_feed_revisions"
down_revision = "20261231_webhook_pauses"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.execute(
        "INSERT INTO announced (key, at) SELECT 'feed-revisions', at FROM announced ORDER BY at DESC LIMIT 1"
    )
