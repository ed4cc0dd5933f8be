"""Chooses the built-in terms in a service's database, as `garant terms keep` does. Most tests run under those
terms, and no credit or quota warning leaves under them until they are chosen."""

from sqlalchemy import Engine, delete

from services.billing.credits.holds.unpromised import KEEPS_BUILT_IN
from services.billing.tables import BILLING_DATABASE, counters
from services.support.tables import skipped_steps
from shared.database import insert_missing, migrate, open_engine, write_transaction


def keep_terms_in_billing(url: str) -> None:
    """Creates billing's tables at `url` if they are missing, so billing need not have started yet."""
    engine = open_engine(url, BILLING_DATABASE)
    migrate(engine, BILLING_DATABASE)
    with write_transaction(engine) as connection:
        insert_missing(connection, counters, [{"name": KEEPS_BUILT_IN, "last": 1}])
    engine.dispose()


def keep_terms_in_support(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        insert_missing(connection, skipped_steps, [{"step": "terms", "skipped_at": 0}])


def forget_choice(engine: Engine) -> None:
    """Takes the choice out of billing's or support's database, as in a new installation."""
    with write_transaction(engine) as connection:
        if engine.dialect.has_table(connection, skipped_steps.name):
            connection.execute(delete(skipped_steps).filter_by(step="terms"))
        else:
            connection.execute(delete(counters).filter_by(name=KEEPS_BUILT_IN))
