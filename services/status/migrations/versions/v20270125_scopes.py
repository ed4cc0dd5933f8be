"""What each incident and maintenance concerns. The service fills this in for existing ones, because only it
knows the page's components."""

import sqlalchemy as sa
from alembic import op

revision = "20270125_scopes"
down_revision = "20270116_former_links"


def upgrade() -> None:
    op.add_column("incidents", sa.Column("scope", sa.JSON(none_as_null=True)))
    op.create_table(
        "maintenance_scopes",
        sa.Column("maintenance", sa.String(200), primary_key=True),
        sa.Column("scope", sa.JSON, nullable=False),
    )
