"""Configures the `RestoreWatch`, which detects that support's database was restored from a backup, and then
repeats the erasures and opt-outs that were lost."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Any

from sqlalchemy import ColumnElement, Engine, func, select

from garant.time import Instant
from services.support import metrics
from services.support.installation.backups.review import add_to_review, start_review
from services.support.notifications.invoice_emails import erase_customer_emails
from services.support.people.contacts.opt_outs import record_opt_out
from services.support.tables import (
    ERASURES,
    OPT_OUTS,
    activity,
    addresses,
    contacts,
    messages,
    outgoing_emails,
)
from services.support.tickets.erasure import erase_contact as erasure
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.database.leavers import Leavers
from shared.requests.support.backups import RestoreReport
from shared.restore.watch import WatchedDatabase


def describe_database(engine: Engine, clock: Clock) -> WatchedDatabase:
    """Returns what `RestoreWatch` needs to detect and handle a restore of support's database. Staff review
    every restore in support, so this service stores its own restore report directly in its database."""

    def report(restore: RestoreReport) -> None:
        with write_transaction(engine) as connection:
            add_to_review(connection, restore)

    return WatchedDatabase(
        "support",
        ERASURES,
        [activity.c.at],
        partial(_leave_again, engine),
        lambda restore: asyncio.to_thread(report, restore),
        metrics.LEAVERS_UNPROTECTED,
        lambda connection, _: start_review(connection, clock()),
    )


def _leave_again(engine: Engine, left: Mapping[str, int]) -> None:
    """Repeats the erasures and opt-outs that a restore has lost. `left` maps the keyed hash of each person's
    address or id to the original time (ms). To find these people, all stored addresses and ids are hashed."""

    def find(
        leavers: Leavers, name: ColumnElement[Any], key: ColumnElement[Any] | None = None
    ) -> dict[Any, int]:
        """Finds the rows whose erasure or opt-out must be repeated, by the address or id in the column
        `name`. Maps each row's `key` column (by default `name`) to the original time (ms)."""
        with read_transaction(engine) as connection:
            query = select(name, name if key is None else key).where(name.is_not(None)).distinct()
            rows = connection.execute(query).all()
            found = leavers.find(connection, (row[0] for row in rows), among=left)
        return {row[1]: found[row[0]] for row in rows if row[0] in found}

    def find_contacts(leavers: Leavers) -> dict[str, int]:
        return find(leavers, addresses.c.address, addresses.c.contact) | find(leavers, contacts.c.contact)

    opted_out = find_contacts(OPT_OUTS)
    with write_transaction(engine) as connection:
        lock_name(connection, "contacts")
        for contact, at in opted_out.items():
            record_opt_out(connection, contact, at)
    # Kafka already has the events by which these erasures ended tickets.
    for contact, at in find_contacts(ERASURES).items():
        erasure.erase_contact(engine, contact, partial(Instant, at), ends_tickets=False)
    for column in (messages.c.sender, outgoing_emails.c.recipient):
        for address, at in find(ERASURES, func.lower(column)).items():
            erasure.erase_sender(engine, address, partial(Instant, at), ends_tickets=False)
    for message, at in find(ERASURES, messages.c.content_digest, messages.c.message).items():
        erasure.erase_message(engine, message, partial(Instant, at))
    customer = outgoing_emails.c.account
    for account, at in find(ERASURES, "account " + customer, customer).items():
        with write_transaction(engine) as connection:
            erase_customer_emails(connection, account, at)
    for subscriber in find(ERASURES, outgoing_emails.c.contact):
        with write_transaction(engine) as connection:
            erasure.erase_emails(connection, subscriber)
