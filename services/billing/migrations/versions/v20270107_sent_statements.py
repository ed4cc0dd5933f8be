"""What the emailed statements said. Closed months join the change log, because they hold the verdicts."""

import sqlalchemy as sa
from alembic import op

from services.billing.migrations.versions.v20270104_change_log import _LOCK, _create_trigger

revision = "20270107_sent_statements"
down_revision = "20270106_years"


def upgrade() -> None:
    op.create_table(
        "sent_statements",
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("month", sa.Date(), primary_key=True),
        sa.Column("sent_at", sa.BigInteger(), nullable=False),
        sa.Column("summary", sa.Text()),
        sa.Column("basis", sa.String(64)),
        sa.Column("recheck_at", sa.BigInteger()),
        sa.Column("changes", sa.Text()),
        sa.Column("outdated_at", sa.BigInteger(), index=True),
        sa.Column("requested_at", sa.BigInteger()),
        sa.Column("problem", sa.String(20)),
    )
    op.create_table(
        "statement_checks",
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("asks_support", sa.Boolean()),
        sa.Column("due_at", sa.BigInteger(), nullable=False, index=True),
        sa.Column("next_attempt_at", sa.BigInteger(), nullable=False, index=True),
    )
    log = "INSERT INTO change_log (subscription, nonce) VALUES (NEW.subscription, {})"
    is_postgres = op.get_bind().dialect.name == "postgresql"
    body = f"{_LOCK}; {log.format('random() * 1e18')}" if is_postgres else log.format("random()")
    for action in ("insert", "update"):
        _create_trigger(f"closed_months_log_{action}", action, "closed_months", body)
