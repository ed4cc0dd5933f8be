"""Columns for packed emails. The service packs the emails that exist, in the background."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270104_packed_emails"
down_revision = "20270103_resolutions"
branch_labels = None
depends_on = None

_TABLE = "outgoing_emails"
_TO_BE_PACKED = (
    "length(data) BETWEEN 1 AND 1500000 AND purpose <> 'sign-in' AND state IN ('accepted', 'cancelled')"
)


def upgrade() -> None:
    check = "packed IS NULL OR (data IS NOT NULL AND state <> 'waiting')"
    op.add_column(_TABLE, sa.Column("base", sa.String(300)))
    op.add_column(_TABLE, sa.Column("series", sa.String(60)))
    op.add_column(
        _TABLE, sa.Column("packed", sa.LargeBinary(), sa.CheckConstraint(check, name="unpacked_first"))
    )
    for name, columns, condition in (
        ("by_base", ["base"], "base IS NOT NULL"),
        ("bases", ["series"], "series IS NOT NULL"),
        ("to_be_packed", ["state", "purpose", "created_at"], _TO_BE_PACKED),
    ):
        where = sa.text(condition)
        op.create_index(f"{_TABLE}_{name}", _TABLE, columns, sqlite_where=where, postgresql_where=where)
