"""How many emails a second support ingests from a real mailbox: `python -m bench.intake [EMAILS] [KIND]`.

The emails are put into the mailbox of a mail server of its own (`tests.kit.mail.servers`) first; then time
counts from the first connection until the last email is committed, in one process. KIND is sqlite (the
default) or postgresql.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from sqlalchemy import func, select

from bench.row import DATABASES, Row
from services.support.mail.imap.mailbox import FetchedEmail, MailboxState, receive_emails
from services.support.tables import messages, outbox, tickets
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.inbox.store import read_position
from shared.database import read_transaction, wall_clock
from shared.runtime import logs
from tests.kit.databases import SetClock
from tests.kit.mail.servers import mail_server
from tests.kit.waiting import until
from tests.services.support.kit.basics import add_customers, email, mailbox_settings, support_database

_MAILBOX = "bench"
_TEXT = "The application has been slow since this morning.\r\n" * 40


def measure(wanted: int, kind: str) -> dict[str, Any]:
    """Ingest `wanted` emails into a database of `kind`."""
    logs.configure(level=30)
    with (
        tempfile.TemporaryDirectory(prefix="garant-bench-") as folder,
        support_database(kind, Path(folder)) as engine,
    ):
        add_customers(engine, SetClock())
        server = mail_server(Path(tempfile.mkdtemp(dir=folder)))
        server.start()
        try:
            settings = mailbox_settings(server).model_copy(
                update={"tickets_per_hour": 10 * wanted, "received_hops": 1}
            )
            with server.imap(settings.address) as client:
                for number in range(wanted):
                    raw = email(f"Slow {number}", _TEXT, message_id=f"<{number}@demo.example>")
                    client.append("INBOX", raw)
            mailbox = settings.mailbox()
            assert mailbox is not None
            ingested = list[int]()

            def position(uidvalidity: int) -> int:
                with read_transaction(engine) as connection:
                    return read_position(connection, _MAILBOX, uidvalidity)

            def ingest(one: FetchedEmail) -> None:
                ingest_email(engine, settings, _MAILBOX, one, wall_clock)
                ingested.append(one.uid)

            async def ingest_all() -> None:
                receiving = asyncio.create_task(receive_emails(mailbox, position, ingest, MailboxState()))
                await until(lambda: len(ingested) >= wanted or receiving.done(), within_s=300)
                receiving.cancel()
                await asyncio.wait({receiving})

            begun, cpu = time.perf_counter(), time.process_time()
            asyncio.run(ingest_all())
            spent, worked = time.perf_counter() - begun, time.process_time() - cpu
        finally:
            server.remove()
        with engine.connect() as connection:
            counted = [
                connection.execute(select(func.count()).select_from(table)).scalar_one()
                for table in (messages, tickets, outbox)
            ]
        assert counted == [wanted] * 3, counted
    return {
        "part": "intake",
        "emails": wanted,
        "mailbox": type(server).__name__,
        "database": kind,
        "per_second": round(wanted / spent),
        "cpu_ms_per_email": round(1_000 * worked / wanted, 2),
    }


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "intake":
        return []
    server = "GreenMail" if line["mailbox"] == "GreenMailServer" else "Dovecot"
    database = DATABASES[line["database"]]
    return [Row(f"Emails read from {server} into {database}", f"{line['per_second']:,} a second")]


if __name__ == "__main__":
    print(measure(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000, *(sys.argv[2:] or ["sqlite"])))
