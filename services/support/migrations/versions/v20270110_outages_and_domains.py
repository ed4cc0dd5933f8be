"""Recent outages, the outage and the incident of each ticket, and customers' email domains."""

import re

import sqlalchemy as sa
from alembic import op

revision = "20270110_outages_and_domains"
down_revision = "20270109_incident_emails"


def upgrade() -> None:
    op.add_column(
        "tickets", sa.Column("severity_is_assumed", sa.Boolean(), nullable=False, server_default=sa.false())
    )
    op.add_column("tickets", sa.Column("outage", sa.JSON()))
    op.add_column("tickets", sa.Column("incident", sa.JSON()))
    op.create_table(
        "recent_outages",
        sa.Column("row", sa.Integer(), primary_key=True, autoincrement=False),
        sa.Column("report", sa.Text(), nullable=False),
    )
    op.create_table(
        "customer_domains",
        sa.Column("domain", sa.String(253), primary_key=True),
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("author", sa.String(200)),
    )
    op.create_index("ix_customer_domains_account", "customer_domains", ["account"])
    # Where a late response earns a credit, a shorter deadline can cost money, so the vendor has to opt in.
    terms = op.get_bind().scalars(sa.text("SELECT value FROM terms_records"))
    if any(re.search(rb'"late_credit"\s*:\s*\{', bytes(record)) for record in terms.all()):
        op.execute("INSERT INTO profile (field, value) VALUES ('outage_severity', 'off')")
