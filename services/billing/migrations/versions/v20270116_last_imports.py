"""What the last import said of each subscription and account."""

import sqlalchemy as sa
from alembic import op

revision = "20270116_last_imports"
down_revision = "20270116_imported_credits"


def upgrade() -> None:
    op.create_table(
        "last_imports",
        sa.Column("owner", sa.String(220), primary_key=True),
        sa.Column("cells", sa.Text(), nullable=False),
    )
