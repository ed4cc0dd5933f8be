"""Connections, transactions, migrations and locks for a service's database, which is a SQLite file by
default, or PostgreSQL.

Work that must not run concurrently is done in a `write_transaction`, after calling `lock_name`. SQLite has
one writer at a time anyway; PostgreSQL takes an advisory lock.

Behind a connection pooler, such as PgBouncer, each transaction may get another session of the server. So
nothing may outlast a transaction there: no lock, no SET, no LISTEN, no prepared statement.
"""

from shared.clock import Clock, wall_clock
from shared.database.config import DatabaseConfig, DatabaseUnusable, file_of, parsed_url, redacted_url
from shared.database.counters import next_number, next_numbers
from shared.database.engines import open_engine, open_read_only, read_only_engine
from shared.database.errors import POOL_SIZE, database_message, database_unusable, translate_database_errors
from shared.database.inserts import insert_all, insert_missing, upsert, upsert_all
from shared.database.locks import (
    CALLING_WEBHOOKS,
    MIGRATING,
    PUBLISHING,
    PUBLISHING_CREDITS,
    SENDING,
    TRANSFERRING_CREDITS,
    WATCHING,
    allow_long_transaction,
    is_pooled,
    lock_database_file,
    lock_name,
    lock_names,
    try_lock,
)
from shared.database.schema import log, migrate, refuse_newer, wanted_schema
from shared.database.transactions import WriteWatch, read_transaction, write_transaction
