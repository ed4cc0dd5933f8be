"""The keyed hashes of erased addresses, and their key."""

import secrets

import sqlalchemy as sa
from alembic import op

revision = "20270115_leavers"
down_revision = "20270114_ledger_fields"


def upgrade() -> None:
    op.create_table(
        "leavers",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("at", sa.BigInteger(), nullable=False, server_default="0"),
        sa.Column("has_returned", sa.Boolean(), nullable=False, server_default=sa.false()),
        sa.Column("is_published", sa.Boolean(), nullable=False, server_default=sa.false()),
    )
    op.create_index("leavers_unpublished", "leavers", ["is_published"])
    op.create_index("invoices_by_time", "invoices", ["issued_at"])
    keys = op.create_table(
        "hash_keys",
        sa.Column("purpose", sa.String(20), primary_key=True),
        sa.Column("secret", sa.String(64), nullable=False),
    )
    op.execute(keys.insert().values(purpose="leavers", secret=secrets.token_hex(32)))
