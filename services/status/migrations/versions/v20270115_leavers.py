"""When each former subscriber left, a key before the first of them leaves, and counters for a restore."""

import secrets

import sqlalchemy as sa
from alembic import op

revision = "20270115_leavers"
down_revision = "20270113_audiences"


def upgrade() -> None:
    op.add_column("former_subscribers", sa.Column("at", sa.BigInteger(), nullable=False, server_default="0"))
    for name in ("has_returned", "is_published"):
        op.add_column(
            "former_subscribers", sa.Column(name, sa.Boolean(), nullable=False, server_default=sa.false())
        )
    op.create_index("former_subscribers_unpublished", "former_subscribers", ["is_published"])
    add_key = sa.text("INSERT INTO hash_keys VALUES ('subscribers', :secret) ON CONFLICT DO NOTHING")
    op.execute(add_key.bindparams(secret=secrets.token_hex(32)))
    op.create_table(
        "counters",
        sa.Column("name", sa.String(100), primary_key=True),
        sa.Column("last", sa.BigInteger(), nullable=False),
    )
