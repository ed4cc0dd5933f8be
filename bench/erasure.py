"""How long support takes to erase a person: `python -m bench.erasure [TICKETS] [KIND]`.

Processor time leaves out waiting for the disk, and the work of a PostgreSQL server.

The database is that of `bench.tickets`, with two received emails and one reply for each ticket. KIND is
sqlite (the default) or postgresql.
"""

from __future__ import annotations

import sys
import tempfile
import time
import zlib
from pathlib import Path

from sqlalchemy import Engine, insert, select

from bench.tickets import fill
from garant.time import format_instant
from services.support.tables import messages, raw_messages
from shared.database import wall_clock, write_transaction
from tests.services.support.kit.basics import SetClock, api_client, email, serve_api, support_database

_PERSON = {"contact": "person-7"}
_STEPS = [
    ("POST", "/people/search", _PERSON),
    ("POST", "/erasures/preview", _PERSON),
    ("DELETE", "/contacts/person-7", None),
    ("POST", "/mentions/search", {"name": "Anna Muster8", "account": "customer-8"}),
    ("POST", "/mention-erasures", {"name": "Anna Muster8", "mentions": []}),
]


def _add_originals(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        for rows in connection.execute(select(messages)).partitions(1_000):
            raws = {row.message: email(row.subject, row.text, sender=row.sender) for row in rows}
            stored = [{"message": number, "data": zlib.compress(raw)} for number, raw in raws.items()]
            connection.execute(insert(raw_messages), stored)


def main(count: int, kind: str) -> None:
    with tempfile.TemporaryDirectory() as folder, support_database(kind, Path(folder)) as engine:
        fill(engine, count, wall_clock())
        _add_originals(engine)
        with serve_api(engine, SetClock(format_instant(wall_clock()))) as url, api_client(url) as http:
            for method, path, body in _STEPS:
                began = time.process_time()
                http.request(method, path, json=body, timeout=600).raise_for_status()
                print(f"{method} {path}: {time.process_time() - began:.1f} s of processor time", flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 50_000, sys.argv[2] if sys.argv[2:] else "sqlite")
