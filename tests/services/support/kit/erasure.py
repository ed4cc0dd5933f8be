"""A person whom others quote, and the search for what is left of them."""

from __future__ import annotations

import zlib
from email import message_from_bytes

import pytest
from sqlalchemy import Engine, select

from services.support.mail.reading.attachments import iterate_attachments
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import read_raw_message
from services.support.mail.sending.packed_emails import read_emails
from services.support.tables import messages, metadata
from shared.database import read_transaction
from tests.services.support.kit.basics import ANNA, Inbox, add_customers, email
from tests.shared.kit.quoted_emails import mark


def dump(engine: Engine) -> str:
    """Every value of every row, in lower case; emails as they were before they were compressed."""
    texts = []
    with read_transaction(engine) as connection:
        for table in metadata.sorted_tables:
            for row in connection.execute(select(table)):
                for value in row:
                    if isinstance(value, bytes | memoryview):
                        data = bytes(value)
                        texts.append((zlib.decompress(data) if data[:1] == b"\x78" else data).decode())
                    else:
                        texts.append(str(value))
    return "\n".join(texts).lower()


BEAT = "beat@demo.example"
HERS = "Hello,\n\nThe export stops at page three, and I am in the zebra clinic until Friday.\n\nAnna Rossi"
QUOTE = f"On Mon, 23 Nov 2026 at 10:00, Anna Rossi <{ANNA}> wrote:\n{mark(HERS)}"
HER_EMAIL = email("Export", HERS, sender=f"Anna Rossi <{ANNA}>")


@pytest.fixture
def inbox(engine, clock, http):
    add_customers(engine, clock)
    http.put("/contacts/C-3", json={"account": "A-1", "addresses": [BEAT], "name": "Beat", "language": "en"})
    inbox = Inbox(engine, clock)
    inbox.receive_one(HER_EMAIL)
    inbox.wait(60_000)
    return inbox


def beat_writes(inbox, text, number=2, *more):
    return inbox.receive_one(email("Also", text, sender=BEAT, message_id=f"<{number}@b.example>", more=more))


def secrets_left(inbox):
    """What is left of her in any column, and in any email or file once it is decoded."""
    with read_transaction(inbox.engine) as connection:
        raws = [read_raw_message(connection, row.message) for row in inbox.rows(messages) if row.text]
        raws += [row.data for row in read_emails(connection) if row.data]
    texts = [dump(inbox.engine)]
    for raw in raws:
        parts = message_from_bytes(raw).walk()
        texts += [parse_email(raw).text, *(str(one.get_payload(decode=True)) for one in parts)]
        raws += [read() for _, read in iterate_attachments(raw)]
    return [word for word in ("zebra", "rossi", ANNA) if word in "".join(texts).lower()]
