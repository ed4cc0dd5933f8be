"""The passkeys of staff, and whether a session may do more than an emailed link allows."""

import sqlalchemy as sa
from alembic import op

revision = "20270127_passkeys"
down_revision = "20270124_first_tickets"


def upgrade() -> None:
    op.add_column(
        "staff_sessions", sa.Column("is_full", sa.Boolean(), nullable=False, server_default=sa.false())
    )
    op.create_table(
        "staff_passkeys",
        sa.Column("passkey", sa.String(64), primary_key=True),
        sa.Column("person", sa.String(200), nullable=False),
        sa.Column("name", sa.String(100), nullable=False),
        sa.Column("host", sa.String(300), nullable=False),
        sa.Column("credential", sa.LargeBinary(), nullable=False),
        sa.Column("created_at", sa.BigInteger(), nullable=False),
        sa.Column("used_at", sa.BigInteger(), nullable=False),
    )
