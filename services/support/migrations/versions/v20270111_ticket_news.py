"""Emails to staff about new tickets and replies: what is new, who wants them, and what each one names."""

import sqlalchemy as sa
from alembic import op

revision = "20270111_ticket_news"
down_revision = "20270110_outages_and_domains"


def upgrade() -> None:
    for table, key, condition in (
        ("tickets", "number", sa.text("is_news")),
        ("messages", "message", sa.text("is_news AND state IN ('joined', 'released')")),
    ):
        op.add_column(table, sa.Column("is_news", sa.Boolean(), nullable=False, server_default=sa.false()))
        op.create_index(
            f"{table}_to_announce", table, [key], sqlite_where=condition, postgresql_where=condition
        )
    op.create_table(
        "staff_email_tickets",
        sa.Column("email", sa.String(300), primary_key=True),
        sa.Column("ticket", sa.String(200), primary_key=True, index=True),
        sa.Column("severity", sa.String(20), nullable=False),
        sa.Column("subject_digest", sa.String(64), nullable=False, index=True),
    )
    op.create_table("ticket_email_opt_outs", sa.Column("digest", sa.String(64), primary_key=True))
    op.create_table(
        "customer_names",
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("name", sa.Text(), nullable=False),
    )
