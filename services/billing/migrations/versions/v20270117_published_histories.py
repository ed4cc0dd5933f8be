"""The published events of the subscriptions for which billing has ignored another producer's event."""

import sqlalchemy as sa
from alembic import op

revision = "20270117_published_histories"
down_revision = "20270117_open_items"


def upgrade() -> None:
    op.create_table(
        "published_histories",
        sa.Column("subscription", sa.String(200), primary_key=True),
        sa.Column("events", sa.Text(), nullable=False),
    )
