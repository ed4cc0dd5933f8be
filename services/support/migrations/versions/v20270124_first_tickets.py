"""The ticket on which a moved email, note or description of work was written."""

import sqlalchemy as sa
from alembic import op

revision = "20270124_first_tickets"
down_revision = "20270123_other_responses"


def upgrade() -> None:
    targets = sa.select(sa.table("tickets", sa.column("moved_to")).c.moved_to)
    for name in ("messages", "notes", "work_entries"):
        op.add_column(name, sa.Column("first_ticket", sa.String(200)))
        table = sa.table(name, sa.column("ticket"), sa.column("first_ticket"))
        # Earlier merges did not record which of the two tickets a text came from.
        op.execute(table.update().where(table.c.ticket.in_(targets)).values(first_ticket=""))
