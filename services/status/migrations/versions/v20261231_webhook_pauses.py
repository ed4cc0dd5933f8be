"""Until when a webhook's receiver has asked not to be called."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261231_webhook_pauses"
down_revision = "20261230_alerts"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("webhooks", sa.Column("paused_until", sa.BigInteger(), nullable=False, server_default="0"))
