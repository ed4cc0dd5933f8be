"""The links by which contacts sign in to the portal, and their sessions."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261230_portal_sign_in"
down_revision = "20261229_plans"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "sign_in_links",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("contact", sa.String(200), sa.ForeignKey("contacts.contact"), nullable=False, index=True),
        sa.Column("address_digest", sa.String(64), nullable=False),
        sa.Column("created_at", sa.BigInteger(), nullable=False, index=True),
        sa.Column("page", sa.Text(), nullable=False),
        sa.Column("revoked", sa.Boolean(), nullable=False),
    )
    op.create_table(
        "portal_sessions",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("contact", sa.String(200), sa.ForeignKey("contacts.contact"), nullable=False, index=True),
        sa.Column("address_digest", sa.String(64), nullable=False),
        sa.Column("created_at", sa.BigInteger(), nullable=False, index=True),
    )
