"""What a ticket must remember when staff choose another requester."""

import sqlalchemy as sa
from alembic import op

revision = "20270122_requesters"
down_revision = "20270119_successors"


def upgrade() -> None:
    op.add_column("tickets", sa.Column("first_contact", sa.String(200)))
    op.add_column("tickets", sa.Column("requester_email", sa.BigInteger()))
