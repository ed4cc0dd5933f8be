"""Gives billing's or support's database terms, as if the service had read them from terms.events."""

from datetime import date
from itertools import count

from msgspec.structs import replace
from sqlalchemy import MetaData

from garant.events.codec import encode
from garant.events.terms import terms_event
from shared.database import write_transaction
from shared.terms.store import TermsRecord, read_records, store_records, terms_records_table

TABLE = terms_records_table(MetaData())
_TIMES = count()  # as on a broker, a record that replaces another has a time of its own


def store_terms(
    engine,
    terms,
    version="1",
    effective_on=date(2000, 1, 1),
    major=False,
    at=None,
    built_in_applied=True,
    **emails,
):
    """Appends a record with `terms`, published at `at` (ms), by default in 1970."""
    at = next(_TIMES) if at is None else at
    value = encode(replace(terms_event(version, effective_on, major, terms, built_in_applied), **emails))
    with write_transaction(engine) as connection:
        store_records(connection, TABLE, [TermsRecord(len(read_records(connection, TABLE)), at, value)])
