"""Support's tables: the migration makes what the code declares, and an email cannot be stored twice."""

from __future__ import annotations

import pytest
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import CheckConstraint, Engine, insert, inspect, select, text
from sqlalchemy.exc import IntegrityError

from services.support.migrations.versions import v20261227_participants, v20270117_replies
from services.support.tables import messages, metadata, outgoing_emails, participant_choices, tickets
from shared.database import write_transaction
from tests.kit.databases import SetClock
from tests.services.support.kit.basics import ANNA, STAFF, Inbox, email, store_email


def test_the_migrated_schema_is_the_one_that_the_code_declares(engine: Engine) -> None:
    # The index for searches is a virtual table of SQLite, or needs an extension of PostgreSQL.
    virtual = "ticket_words" if engine.dialect.name == "sqlite" else "ticket_words_trigrams"
    with engine.connect() as connection:
        differences = compare_metadata(MigrationContext.configure(connection), metadata)
        assert [one for one in differences if virtual not in repr(one)] == []
        for name, table in metadata.tables.items():
            checks = {check["name"] for check in inspect(connection).get_check_constraints(name)}
            assert checks == {one.name for one in table.constraints if isinstance(one, CheckConstraint)}


def test_an_email_ingested_twice_is_impossible_by_constraint(engine: Engine) -> None:
    Inbox(engine, SetClock()).receive_one(email())
    with engine.connect() as connection:
        row = connection.execute(select(messages)).mappings().one()
    with pytest.raises(IntegrityError), write_transaction(engine) as connection:
        connection.execute(insert(messages).values({**row, "message": 99}))


def test_the_last_replies_of_open_tickets_are_followed_after_the_upgrade(engine: Engine) -> None:
    inbox = Inbox(engine, SetClock())
    for number in range(1, 4):
        inbox.receive(email(message_id=f"<{number}@x>"), email(f"[T-00000{number}]", sender=STAFF))
    inbox.wait(1)
    inbox.receive(email("Re: [T-000002]", sender=STAFF, to=ANNA, message_id="<direct@x>"))
    with write_transaction(engine) as connection:
        connection.execute(tickets.update().filter_by(number=3).values(status="closed"))
        connection.execute(text("DROP INDEX tickets_by_reply_problem"))
        for column in ("last_reply", "reply_problem"):
            connection.execute(text(f"ALTER TABLE tickets DROP COLUMN {column}"))
        connection.execute(text("ALTER TABLE participant_choices DROP COLUMN included_until"))
        with Operations.context(MigrationContext.configure(connection)):
            v20270117_replies.upgrade()
    replies = sorted(row.id for row in inbox.rows(outgoing_emails))
    assert (len(replies), [row.last_reply for row in sorted(inbox.rows(tickets))]) == (
        3,
        [replies[0], None, None],
    )


def test_notes_that_were_stored_before_they_had_a_column_are_marked(engine: Engine) -> None:
    reasons = (
        "a note: it went to others",
        "released: a note: it went to others",
        "an answer to the customer",
    )
    for state, reason in zip(("staff", "released", "staff"), reasons, strict=True):
        store_email(engine, state=state, reason=reason)
    with write_transaction(engine) as connection:
        participant_choices.drop(connection)
        for column in ("is_note", "adds_copies"):
            connection.execute(text(f"ALTER TABLE messages DROP COLUMN {column}"))
        with Operations.context(MigrationContext.configure(connection)):
            v20261227_participants.upgrade()
        marked = connection.execute(select(messages.c.is_note).order_by(messages.c.message))
        assert marked.scalars().all() == [True, True, False]
