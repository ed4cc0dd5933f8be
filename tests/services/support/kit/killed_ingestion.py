"""Ingests three emails, killed at each step of the database's work once: a process for each step, until one
has nothing left to do.

`python -m tests.services.support.kit.killed_ingestion DATABASE_URL` prints how many processes were killed.
"""

from __future__ import annotations

import os
import signal
import sys
from itertools import count
from typing import Any

from sqlalchemy import Engine, event

from services.support.mail.imap.mailbox import FetchedEmail
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.inbox.store import read_position
from shared.database import open_engine, read_transaction, wall_clock
from shared.runtime import logs
from tests.services.support.kit.basics import email, support_settings

EMAILS = (email(), email(), email("x", message_id="<2@x>", more=["References: <1@demo.example>"]))
"""One that opens a ticket, a copy of it, and a reply."""


def ingest_until_killed(engine: Engine, settings: SupportSettings, step: int) -> None:
    """Ingest what was not ingested yet, and die at the given step."""
    steps = count(1)

    def take_step(*_: Any) -> None:
        if next(steps) == step:
            os.kill(os.getpid(), signal.SIGKILL)

    event.listen(engine, "before_cursor_execute", take_step)
    event.listen(engine, "commit", take_step)  # before it is committed
    with read_transaction(engine) as connection:
        position = read_position(connection, "killed", 1)
    for uid, raw in enumerate(EMAILS, 1):
        if uid > position:
            fetched = FetchedEmail(1, uid, wall_clock(), len(raw), raw)
            ingest_email(engine, settings, "killed", fetched, wall_clock)
            take_step()  # after it is committed


def main() -> None:
    logs.configure(level=40)
    # Both are made here, and only used after the fork: so each process starts quickly.
    engine, settings = open_engine(sys.argv[1], SUPPORT_DATABASE), support_settings()
    for killed in count():
        child = os.fork()
        if child == 0:
            ingest_until_killed(engine, settings, killed + 1)
            os._exit(0)
        _, status = os.waitpid(child, 0)
        if status == 0:
            print(killed)  # noqa: T201
            return
        assert os.WIFSIGNALED(status), status


if __name__ == "__main__":
    main()
