"""What support needs to find a subscription's successor: the name in its cancellation, and its targets."""

import sqlalchemy as sa
from alembic import op

revision = "20270119_successors"
down_revision = "20270118_shared_files"


def upgrade() -> None:
    op.add_column("subscriptions", sa.Column("successor", sa.String(200)))
    op.create_table(
        "target_changes",
        sa.Column("subscription", sa.String(200), primary_key=True),
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("effective_on", sa.Date(), primary_key=True),
        sa.Column("targets", sa.JSON(), nullable=False),
    )
