"""The part of a ticket's thread that its customer may read: what they wrote to us, and what they were sent.

An email is shown only if it is known to be the customer's. Notes, forwards, emails of suppliers and
colleagues, and emails that a ticket brought from another customer stay hidden, however they were added.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Any, Literal

from msgspec import Struct
from sqlalchemy import Connection, Row, Select, func, select

from garant.client.support.contacts import NO_CUSTOMER
from garant.email_address import domain_of
from services.support.mail.reading.own_addresses import is_colleague, is_same_organization
from services.support.people.contacts.domains import list_domains
from services.support.people.contacts.tagged_addresses import read_owners
from services.support.settings import SupportSettings
from services.support.tables import addresses, contacts, messages, outgoing_emails, tickets
from services.support.tickets.participants.reply_recipients import reply_key
from services.support.tickets.participants.thread_emails import ThreadEmail, read_thread_emails
from services.support.tickets.ticket_events import find_move_time


class SharedEmail(Struct, frozen=True):
    """An email that the customer wrote or got at `at` (ms). `key` identifies it in the table `source`."""

    source: Literal["messages", "outgoing_emails"]
    key: int | str
    at: int
    is_ours: bool

    @property
    def id(self) -> str:
        """The email's id in the portal: a hash, because `key` would reveal email volumes and recipients."""
        return sha256(f"{self.source}/{self.key}".encode()).hexdigest()[:20]


def read_own_subjects(connection: Connection, account: str, own: Sequence[Row[Any]]) -> dict[str, str]:
    """The subjects of the account's ticket rows `own`, by ticket id. A ticket that began with another
    customer is left out, because that customer wrote its subject."""
    stays = _find_foreign_stays(connection, account, own)
    return {
        row.ticket: row.subject
        for row in own
        if row.subject
        and all(home or one.received_at != row.received_at for home, one in stays.get(row.ticket, ()))
    }


def _find_foreign_stays(
    connection: Connection, account: str, own: Sequence[Row[Any]]
) -> dict[str, list[tuple[Row[Any] | None, Row[Any]]]]:
    """Map each of the account's tickets to the other customers' tickets that went into it, if any. Each entry
    is a pair: the account's own ticket that was moved away (None if there was none), and the other's ticket.

    `moved_to` has no index, so the search relies on two facts. A move to another account creates a new ticket
    with the same `received_at` and `origin`. A merge into an existing ticket never crosses accounts.
    """
    c = tickets.c
    moved: Select[Any] = select(c.ticket, c.number, c.account, c.moved_to, c.received_at, c.origin)
    moved = moved.where(c.moved_to.is_not(None))
    within = connection.execute(moved.where(c.account == account)).all()
    instants = {one.received_at for one in (*own, *within)}
    earlier = connection.execute(moved.where(c.received_at.in_(instants))).all()
    others = {one.account for one in earlier} - {account, NO_CUSTOMER}
    foreign = connection.execute(moved.where(c.account.in_(others))).all() if others else ()
    rows = {one.ticket: one for one in (*within, *earlier, *foreign)}
    homes: dict[str, Row[Any]] = {}
    for home in sorted(within, key=lambda one: one.number):
        one: Row[Any] | None = home
        while one and (one := rows.get(one.moved_to)) and one.account != account:
            if (one.received_at, one.origin) == (home.received_at, home.origin):
                homes[one.ticket] = home
    stays: dict[str, list[tuple[Row[Any] | None, Row[Any]]]] = {}
    for row in foreign:
        ticket = row.ticket
        while ticket in rows:
            ticket = rows[ticket].moved_to
        stays.setdefault(ticket, []).append((homes.get(row.ticket), row))
    return stays


def list_shared_emails(
    connection: Connection, settings: SupportSettings, ticket: Row[Any]
) -> list[SharedEmail]:
    """The emails of the ticket (a row of `tickets`) that its customer may read, the oldest first."""
    away = [
        range(find_move_time(connection, home) + 1 if home else 0, find_move_time(connection, one) + 1)
        for home, one in _find_foreign_stays(connection, ticket.account, [ticket]).get(ticket.ticket, ())
    ]

    # By their time alone, the customer's own emails cannot be told from another's that were merged in.
    earlier = (
        select(tickets.c.ticket).filter_by(account=ticket.account).where(tickets.c.moved_to.is_not(None))
    )
    its_own = {None, ticket.ticket, *(connection.scalars(earlier) if away else ())}  # None: it never moved

    def was_here(written_on: str | None, *times: int | None) -> bool:
        return written_on in its_own or not any(at in span for at in filter(None, times) for span in away)

    c = messages.c
    arrived = select(c.message, c.received_at, c.first_ticket, c.ingested_at, c.decided_at)
    rows = connection.execute(arrived.where(c.ticket == ticket.ticket))
    received_at = {one: at for one, at, *added in rows if was_here(*added)}
    emails = [
        one
        for one in read_thread_emails(connection, settings, ticket.ticket)
        if one.message in received_at and not one.is_note
    ]
    replies = [
        one
        for one in _list_replies(connection, ticket.ticket)
        if was_here(one.id.rsplit("/", 2)[0].removeprefix("ticket/"), one.created_at)
    ]
    named = {one for email in emails for one in (email.sender, *email.reply_to, *email.recipients)}
    named.update(one.recipient for one in replies)
    own = _find_own_addresses(connection, settings, ticket.account, named)
    for email in emails:
        if email.has_opened_ticket and email.is_verified and email.sender in own:
            own.update(one for one in email.reply_to if not is_colleague(one, settings))
        elif email.message == ticket.requester_email and not email.has_opened_ticket:
            own.add(email.sender)  # staff have said that this person asks for the customer
    shared = [
        SharedEmail("messages", email.message, received_at[email.message], is_ours)
        for email, is_ours in _choose_received(emails, own, settings)
    ]
    once: dict[tuple[str, str], Row[Any]] = {}
    for reply in replies:
        if reply.recipient in own:
            once.setdefault((reply.id.rsplit("/", 2)[0], reply_key(reply.id)), reply)
    shared += [SharedEmail("outgoing_emails", one.id, one.created_at, True) for one in once.values()]
    return sorted(shared, key=lambda one: (one.at, one.is_ours))


def _choose_received(
    emails: Sequence[ThreadEmail], own: set[str], settings: SupportSettings
) -> Iterator[tuple[ThreadEmail, bool]]:
    """Yield the emails that the customer wrote or got, each with a flag that is true if our side wrote it."""
    for email in emails:
        is_by_us = is_colleague(email.sender, settings) and email.sender not in own
        is_form = is_by_us and email.has_opened_ticket and email.sender not in settings.staff
        if email.sender in own or (is_form and not own.isdisjoint(email.reply_to)):
            yield email, False
        elif not own.isdisjoint(email.recipients):
            yield email, is_by_us


def _list_replies(connection: Connection, ticket: str) -> Sequence[Row[Any]]:
    c = outgoing_emails.c
    query: Select[Any] = select(c.id, c.purpose, c.created_at, func.lower(c.recipient).label("recipient"))
    return connection.execute(
        query.where(c.ticket == ticket, c.purpose.in_(("reply", "copy")))
        .where(c.state != "cancelled", c.recipient.is_not(None), c.data.is_not(None))
        .order_by(c.created_at, c.id.desc())
    ).all()


def _find_own_addresses(
    connection: Connection, settings: SupportSettings, account: str, named: set[str]
) -> set[str]:
    """The addresses in `named` that belong to the customer. These are its contacts, and anybody in a
    contact's domain or in a domain added to the customer. Our staff never count, and neither do another
    customer's contacts in the same domain."""
    of_contacts = select(addresses.c.address).join(contacts)
    known = set(connection.execute(of_contacts.where(contacts.c.account == account)).scalars())
    former = select(contacts.c.former_addresses).where(contacts.c.account == account)
    known.update(one for text in connection.execute(former).scalars() for one in (text or "").split())
    owners = read_owners(connection, named)
    of_others = [address for address, owner in owners.items() if owner.account != account]
    domains = list_domains(connection, account)
    return {
        address
        for address in named.difference(of_others, settings.staff)
        if address in known
        or address in owners
        or domain_of(address) in domains
        or (not is_colleague(address, settings) and any(is_same_organization(address, one) for one in known))
    }
