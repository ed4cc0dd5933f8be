"""The log of which subscriptions have changed. Triggers write it, so it also has what older instances do."""

from __future__ import annotations

import time

import sqlalchemy as sa
from alembic import op

revision = "20270104_change_log"
down_revision = "20270103_late_credits"

_OWN, _ANY = "SELECT {row}.subscription", ("insert", "update", "delete")
_SOURCES = {
    "subscription_events": (_OWN, ("insert",)),
    "invoice_starts": (_OWN, ("insert",)),
    "invoices": (_OWN, ("insert",)),
    "voids": ("SELECT subscription FROM invoices WHERE number = {row}.number", ("insert",)),
    "ledger_entries": (_OWN, ("insert",)),
    "releases": (_OWN, ("insert",)),
    "claims": (_OWN, ("insert",)),
    "import_holds": (_OWN, _ANY),
    "credit_reviews": ("SELECT subscription FROM ledger_entries WHERE sequence = {row}.entry", _ANY),
    "credit_transfers": (_OWN, _ANY),
    "customers": ("SELECT subscription FROM subscriptions WHERE account = {row}.account", _ANY),
}
"""For each table the query for the subscriptions of a row, and what can happen to a row."""
_CONDITIONS = {
    # Each open transfer is updated whenever the other system is asked about it.
    "credit_transfers_log_update": "WHEN (OLD.amount <> NEW.amount"
    " OR (OLD.next_attempt_at IS NULL) <> (NEW.next_attempt_at IS NULL))",
    "change_log_prune": "WHEN (NEW.sequence % 1000 = 0)",
}
_PRUNE = "DELETE FROM change_log WHERE sequence <= NEW.sequence - 50000"
_LOCK = "PERFORM pg_advisory_xact_lock(1734439521, 11)"
"""See `LOGGING_CHANGES`. It is taken while committing, so rows are numbered in the order of commits, and its
holder waits for no other lock."""


def upgrade() -> None:
    is_postgres = op.get_bind().dialect.name == "postgresql"
    if is_postgres:
        _lock_sources()
    op.create_table(
        "change_log",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("subscription", sa.String(200), nullable=False),
        sa.Column("nonce", sa.BigInteger(), nullable=False),
    )
    nonce = "random() * 1e18" if is_postgres else "random()"
    log = f"INSERT INTO change_log (subscription, nonce) SELECT subscription, {nonce} FROM ({{}}) AS changed"  # noqa: S608
    op.execute(log.format("SELECT '' AS subscription"))  # a first position for readers
    _create_trigger("change_log_prune", "insert", "change_log", _PRUNE)
    for table, (query, actions) in _SOURCES.items():
        for action in actions:
            body = log.format(query.format(row="OLD" if action == "delete" else "NEW"))
            _create_trigger(
                f"{table}_log_{action}", action, table, f"{_LOCK}; {body}" if is_postgres else body
            )


def _create_trigger(name: str, action: str, table: str, body: str) -> None:
    event, rows = f"{name} AFTER {action} ON {table}", f"FOR EACH ROW {_CONDITIONS.get(name, '')}"
    if op.get_bind().dialect.name == "sqlite":
        op.execute(f"CREATE TRIGGER {event} {rows} BEGIN {body}; END")
        return
    op.execute(
        f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT"
        f" AS $$ BEGIN {body}; RETURN NULL; END $$"
    )
    op.execute(f"CREATE CONSTRAINT TRIGGER {event} INITIALLY DEFERRED {rows} EXECUTE FUNCTION {name}()")


def _lock_sources() -> None:
    """Takes all locks or none, since older instances write these tables in several orders. All waits of an
    attempt together are shorter than the second after which PostgreSQL looks for a deadlock."""
    connection = op.get_bind()
    while True:
        try:
            with connection.begin_nested():
                usual = connection.scalar(sa.text("SHOW lock_timeout"))
                op.execute(
                    f"SET LOCAL lock_timeout = 80; LOCK {', '.join(_SOURCES)} IN SHARE ROW EXCLUSIVE MODE"
                )
                op.execute(f"SET LOCAL lock_timeout = '{usual}'")
                return
        except sa.exc.OperationalError as error:
            if getattr(error.orig, "sqlstate", None) != "55P03":  # lock_not_available
                raise
            time.sleep(0.2)
