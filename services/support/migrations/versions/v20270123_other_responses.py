"""The times of a ticket's further responses, which can answer a ticket that is merged with it."""

import sqlalchemy as sa
from alembic import op

revision = "20270123_other_responses"
down_revision = "20270122_requesters"


def upgrade() -> None:
    op.add_column("tickets", sa.Column("other_responses", sa.JSON(none_as_null=True)))
