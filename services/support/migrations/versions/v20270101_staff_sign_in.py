"""The addresses and roles of staff, their sign-in links and their sessions."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270101_staff_sign_in"
down_revision = "20270101_profile"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("staff", sa.Column("email", sa.String(254)))
    op.add_column("staff", sa.Column("roles", sa.JSON()))
    op.add_column("staff", sa.Column("invited", sa.Boolean(), nullable=False, server_default=sa.false()))
    op.create_table(
        "staff_links",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("person", sa.String(200), nullable=False),
        sa.Column("browser_digest", sa.String(64)),
        sa.Column("created_at", sa.BigInteger(), nullable=False),
        sa.Column("revoked", sa.Boolean(), nullable=False),
    )
    op.create_table(
        "staff_sessions",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("person", sa.String(200), nullable=False),
        sa.Column("created_at", sa.BigInteger(), nullable=False),
    )
