"""The figures of the year that a closed month ends."""

import sqlalchemy as sa
from alembic import op

revision = "20270106_years"
down_revision = "20270105_unconfirmed"


def upgrade() -> None:
    op.add_column("closed_months", sa.Column("year", sa.Text()))
