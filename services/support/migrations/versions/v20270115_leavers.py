"""One table for the keyed hashes of everybody who has left, and a key before the first of them leaves."""

import secrets

import sqlalchemy as sa
from alembic import op

revision = "20270115_leavers"
down_revision = "20270113_opt_outs_and_pauses"


def upgrade() -> None:
    op.create_table(
        "leavers",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("at", sa.BigInteger(), nullable=False, server_default="0"),
        sa.Column("has_returned", sa.Boolean(), nullable=False, server_default=sa.false()),
        sa.Column("is_published", sa.Boolean(), nullable=False, server_default=sa.false()),
    )
    op.create_index("leavers_unpublished", "leavers", ["is_published"])
    op.execute("INSERT INTO leavers (digest, at) SELECT digest, at FROM unsubscriptions")
    op.drop_table("unsubscriptions")
    add_key = sa.text("INSERT INTO hash_keys VALUES ('subscribers', :secret) ON CONFLICT DO NOTHING")
    op.execute(add_key.bindparams(secret=secrets.token_hex(32)))
