"""How long the console takes for its pages about tickets: `python -m bench.tickets [TICKETS] [KIND]`.

Support's database has 2,000 customers and the tickets of three years, whose emails are made of the
demonstration's sentences. Support's API and the console answer in this process; the other services are away.
KIND is sqlite (the default) or postgresql.
"""

from __future__ import annotations

import random
import re
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any
from unittest.mock import patch

import yaml
from sqlalchemy import Engine, Table, insert, text

from bench.row import DATABASES, Row
from cli.local import demo
from garant.events import TicketOpened
from garant.events.codec import encode
from garant.time import DAY, HOUR, Instant, format_instant
from services.support.mail.writing.compose_email import Email, compose_email
from services.support.tables import (
    addresses,
    contacts,
    messages,
    outbox,
    outgoing_emails,
    quotas,
    subscriptions,
    ticket_events,
    ticket_words,
    tickets,
    work_entries,
)
from services.support.tickets.full_text import join_words
from shared.database import wall_clock, write_transaction
from shared.runtime import logs
from tests.services.console.kit.console import new_console, sign_in
from tests.services.support.kit.basics import TOKEN, SetClock, serve_api, support_database

CUSTOMERS = 2_000
_ACCOUNTS = [f"customer-{number}" for number in range(CUSTOMERS)]
_OPEN = 1_000
"""How many tickets are open, the newest ones; a tenth of them has no first response yet."""
_AT_ONCE = 1_000
_DEMONSTRATION = Path(demo.__path__[0]) / "tickets.yaml"
_ROUNDS = 30

Rows = dict[Table, list[dict[str, Any]]]


def fill(engine: Engine, count: int, now: int, accounts: Sequence[str] = _ACCOUNTS) -> None:
    """Adds the customers, and `count` tickets with three emails each."""
    written = yaml.safe_load(_DEMONSTRATION.read_text())
    sentences = [part for one in written for part in re.split(r"(?<=[.?!])\s+", one["text"])]
    chance, rows = random.Random(1), defaultdict[Table, list[dict[str, Any]]](list)
    for number, account in enumerate(accounts):
        _add_customer(rows, number, account, now)
    for number in range(1, count + 1):
        _add_ticket(rows, number, count, accounts, now, lambda: " ".join(chance.choices(sentences, k=6)))
        if number % _AT_ONCE == 0:
            _insert(engine, rows)
    _insert(engine, rows)
    if engine.dialect.name == "postgresql":  # which it does by itself after a minute
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(text("VACUUM ANALYZE"))


def _insert(engine: Engine, rows: Rows) -> None:
    with write_transaction(engine) as connection:
        for table, some in rows.items():
            connection.execute(insert(table), some)
    rows.clear()


def _add_customer(rows: Rows, number: int, account: str, now: int) -> None:
    contact = f"person-{number}"
    whose = {"account": account, "subscription": account}
    rows[contacts].append(
        {"contact": contact, **whose, "name": f"Anna Muster{number}", "language": "de"}
        | {"notifications": True, "created_at": now}
    )
    rows[addresses].append({"address": f"anna@{account.lower()}.example", "contact": contact, "place": 0})
    rows[subscriptions].append({**whose, "language": "de", "starts_on": date(2024, 1, 1)})
    rows[quotas].append(
        {**whose, "year_starts_on": date(2026, 1, 1), "quota_minutes": 600, "used_minutes": 60, "warned": ""}
    )


def _add_ticket(rows: Rows, number: int, count: int, accounts: Sequence[str], now: int, write: Any) -> None:
    ticket, account = f"T-{number:06d}", accounts[number % len(accounts)]
    contact, sender = f"person-{number % len(accounts)}", f"anna@{account.lower()}.example"
    at = now - (count - number) * 3 * 365 * DAY // count - HOUR
    is_open, is_answered = number > count - _OPEN, number <= count - _OPEN // 10
    subject, *texts = " ".join(write()[:60].split()), write(), write(), write()
    state = {"status": "open" if is_open else "closed", "response": "met" if is_answered else "waiting"}
    rows[tickets].append(
        {"ticket": ticket, "number": number, "account": account, "subscription": account, **state}
        | {"contact": contact, "language": "de", "subject": subject, "origin": f"email/{2 * number}"}
        | {"severity": "moderate", "kind": "bug" if number % 50 else "unclassified"}
        | {"received_at": at, "covered": True, "is_news": False}
        | {"deadline_revision": 1, "due_at": at + DAY, "at_risk_at": at + DAY // 2, "acknowledged": True}
        | {"responded_at": at + HOUR if is_answered else None, "waiting_for_customer": is_answered}
    )
    event = TicketOpened(account, account, ticket, "moderate", "account", Instant(at))
    opened = {"sequence": number, "ticket": ticket, "recorded_at": at, "event": encode(event).decode()}
    rows[ticket_events].append(opened)
    rows[outbox].append({"sequence": number, "sent_at": at})
    for message, body in ((2 * number, texts[0]), (2 * number + 1, texts[1])):
        rows[messages].append(
            {"message": message, "mailbox": "INBOX", "uidvalidity": 1, "uid": message, "ticket": ticket}
            | {"raw_digest": "", "content_digest": str(message), "received_at": at, "ingested_at": at}
            | {"state": "opened", "reason": "", "contact": contact, "message_id": f"<{message}@a.example>"}
            | {"sender": sender, "sender_name": "Anna", "subject": subject, "text": body}
            | {"attachment_count": 0, "size": len(body)}
        )
    id = f"<reply.{ticket}@garant.example>"
    reply = Email(id, "Support", "support@garant.example", "Anna", sender, subject, texts[2], at)
    rows[outgoing_emails].append(
        {"id": f"ticket/{ticket}/reply/1", "purpose": "reply", "account": account, "ticket": ticket}
        | {"contact": contact, "recipient": sender, "message_id": id, "data": compose_email(reply)}
        | {"state": "accepted", "attempts": 1, "created_at": at, "return_token": ticket}
    )
    rows[work_entries].append({"ticket": ticket, "entry": "1", "minutes": 15, "at": at})
    words = join_words(" ".join((ticket, str(number), account, sender, subject, *texts)))
    rows[ticket_words].append({"number": number, "words": words})


def measure(count: int, kind: str) -> dict[str, Any]:
    """The console's time for each page (ms), with `count` tickets in a database of `kind`: half of the times,
    and all but the slowest."""
    logs.configure(level=40)
    pages = {
        "today": "/today",
        "open": "/tickets",
        "all": "/tickets?view=all",
        "ticket": f"/tickets/T-{count // 2:06d}",
        "new ticket": "/tickets/new?account=customer-7",
        "search for a common word": "/tickets?view=all&q=bonjour",
        "search for a rare one": f"/tickets?view=all&q=customer-7+{count // CUSTOMERS}",
        "search for nothing": "/tickets?view=all&q=zebra",
        "palette": "/search?q=die",
    }
    with (
        tempfile.TemporaryDirectory(prefix="garant-bench-") as folder,
        support_database(kind, Path(folder)) as engine,
    ):
        clock = SetClock(format_instant(wall_clock()))
        fill(engine, count, clock())
        tokens = {f"GARANT_{service}_TOKEN": TOKEN for service in ("SUPPORT", "BILLING", "STATUS")}
        with serve_api(engine, clock) as url, patch.dict("os.environ", tokens, GARANT_SUPPORT_URL=url):
            browser = new_console(Path(folder), clock)
            sign_in(browser)
            times = {name: _time(lambda path=path: browser.get(path)) for name, path in pages.items()}
    return {"part": "tickets", "tickets": count, "customers": CUSTOMERS, "database": kind, "ms": times}


def _time(ask: Any) -> list[float]:
    first = ask()
    assert first.status_code == 200, first.text
    times = []
    for _ in range(_ROUNDS):
        begun = time.perf_counter()
        ask()
        times.append(round(1_000 * (time.perf_counter() - begun), 1))
    return [sorted(times)[_ROUNDS // 2], sorted(times)[-2]]


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "tickets":
        return []
    database = DATABASES[line["database"]]
    median, slowest = max((times[0], page) for page, times in line["ms"].items())
    what = f"The slowest ticket page with {line['tickets']:,} tickets on {database}"
    return [Row(what, f"{median} ms (page: {slowest})")]


if __name__ == "__main__":
    logs.configure(level=40)
    print(measure(int(sys.argv[1]) if len(sys.argv) > 1 else 50_000, *(sys.argv[2:] or ["sqlite"])))
