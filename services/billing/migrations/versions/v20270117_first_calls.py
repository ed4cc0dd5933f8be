"""Whether another billing system was first asked to deduct a credit, or to issue a credit note for it."""

import sqlalchemy as sa
from alembic import op

revision = "20270117_first_calls"
down_revision = "20270116_last_imports"


def upgrade() -> None:
    op.add_column("credit_transfers", sa.Column("first_call", sa.String(20)))
