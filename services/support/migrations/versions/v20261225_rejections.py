"""Rejected events and dead letters, until staff resolve them."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261225_rejections"
down_revision = "0001"
branch_labels = None
depends_on = None


def upgrade() -> None:
    ids = ("type", "account", "subscription", "ticket", "target", "version")
    op.create_table(
        "rejections",
        sa.Column("rejection", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("digest", sa.String(64), nullable=False, unique=True),
        sa.Column("kind", sa.String(20), nullable=False),
        sa.Column("rejected_at", sa.BigInteger(), nullable=False),
        sa.Column("reason", sa.Text(), nullable=False),
        *(sa.Column(name, sa.String(200)) for name in ids),
        sa.Column("topic", sa.String(249)),
        sa.Column("partition", sa.Integer()),
        sa.Column("offset", sa.BigInteger()),
        sa.Column("resolved_at", sa.BigInteger()),
        sa.Column("resolved_by", sa.String(200)),
        sa.CheckConstraint("kind IN ('rejected', 'unreadable')", name="known_rejection_kind"),
    )
    op.create_index("rejections_open", "rejections", ["resolved_at", "rejection"])
    op.create_table(
        "rejection_offsets",
        sa.Column("topic", sa.String(249), primary_key=True),
        sa.Column("offset", sa.BigInteger(), nullable=False),
        sa.Column("digest", sa.String(64), nullable=False),
    )
