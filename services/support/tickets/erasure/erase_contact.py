"""Erase a person: empty every column that identifies them. Ids, times and events stay.

`PERSONAL` in `services.support.tables` names the columns with personal data. Two more columns may hold some
and are emptied too: staff's reason for discarding an email, and what a relay or a bounce said about one of
our emails. The digests of Message-IDs and emails stay. They identify nobody, and they are needed to match
replies to tickets and to recognise duplicates. Events hold only ids, so every replay gives the same bytes.

Other people's texts lose the person's addresses and their quotes of the person. `mentions.py` finds the name.

Emails in the mailbox itself, and backups, are not changed.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterable, Sequence
from functools import partial
from hashlib import sha256
from itertools import chain
from typing import Any

import structlog
from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Engine,
    Row,
    Table,
    and_,
    delete,
    func,
    or_,
    select,
    update,
)

from garant import events
from garant.client.support.contacts import NO_CUSTOMER, ErasedContact, KnownPerson
from garant.errors import InvalidRequest, NotFound
from services.support.mail.reading.address_headers import parse_reply_to
from services.support.mail.reading.attachments import iterate_attachments
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import get_message, lock_inbox, read_raw_message
from services.support.mail.reading.rewrite_email import Rewrite, decode_files
from services.support.mail.reading.threads import message_id_digest, strip_subject, ticket_ids_in
from services.support.mail.sending.outbox import erase_recipient, erase_statements
from services.support.mail.sending.packed_emails import read_emails
from services.support.mail.sending.redact_emails import remove_addresses, remove_quotes
from services.support.mail.spool import iterate_pieces
from services.support.people.contacts.contacts import IS_CONTACT
from services.support.people.contacts.tagged_addresses import has_any_tag
from services.support.people.sign_in.sessions import end_access
from services.support.people.staff.named_tickets import list_staff_emails
from services.support.tables import (
    ERASED,
    ERASURES,
    addresses,
    contacts,
    messages,
    metadata,
    note_attachments,
    notes,
    outgoing_emails,
    raw_messages,
    staff_email_tickets,
    ticket_message_ids,
    ticket_words,
    tickets,
    work_entries,
)
from services.support.tickets.erasure.quoted_person import REMOVED, QuotedPerson
from services.support.tickets.erasure.stored_texts import (
    find_files_with,
    find_tickets_with,
    find_work_with,
    rewrite_message,
    rewrite_ticket,
)
from services.support.tickets.full_text import DROP_OLD_WORDS, index_ticket
from services.support.tickets.participants.participant_choices import remove_people
from services.support.tickets.participants.recipient import BY_CUSTOMER
from services.support.tickets.ticket_commands import describe_work
from services.support.tickets.ticket_events import email_origin, follow_move, is_from_help_desk, record_event
from shared.database import Clock, lock_name, lock_names, read_transaction, wall_clock, write_transaction
from shared.database.blobs import unless_large
from shared.database.erasure import address_pattern, count_mentions, overwrite_free_pages
from shared.database.long_lists import in_parts, select_in
from shared.user_input.quoted_history import read_own_words

log = structlog.get_logger()

_READ_WITH_ROW = 100_000
"""Stored emails up to this size are searched in memory. They unpack to at most a few MB."""
_ESCAPE = re.compile(rb"[=%][0-9a-f]{2}")
"""An encoded character, such as the bracket in =3ceva@example.com, which is not a part of the address."""
_ERASED_IF_NAMED = ("sent-by-us", "bounce", "automatic", "repeat", "discarded")
"""Emails in these states hold nothing worth keeping, so they are erased if they name the person."""
_QUOTING_MOST = 100
"""A line whose words are in more tickets than this, such as a disclaimer, is not a sign of a quote."""
_MESSAGE_ID = re.compile(rb"<[^<>\s]{1,250}>")


def erase_contact(engine: Engine, contact: str, clock: Clock, *, ends_tickets: bool = True) -> ErasedContact:
    """Erase the contact's name, addresses, emails and ticket subjects. The result's `mentioned` lists the
    remaining emails that mention the person, also on a second call. Emails that the person writes afterwards
    belong to no contact: use `erase_sender` for those. Raises NotFound if the contact never existed."""
    with read_transaction(engine) as connection:
        person = describe_contact(connection, contact)
    return _erase(engine, person, clock, ends_tickets=ends_tickets)


def preview_erasure(engine: Engine, person: KnownPerson, clock: Clock) -> ErasedContact:
    """What erasing the person would do. It is done and rolled back, so that the two cannot differ."""
    return _erase(engine, person, clock, is_preview=True)


def find_person(connection: Connection, address: str) -> KnownPerson:
    """The person with this email address, who need not be a contact."""
    if owner := connection.scalar(select(addresses.c.contact).where(addresses.c.address == address.lower())):
        return describe_contact(connection, owner)
    return _describe_person(connection, None, [address.lower()], [])


def describe_contact(connection: Connection, contact: str) -> KnownPerson:
    """The addresses of a contact, even a removed one. Raises NotFound if the contact never existed."""
    row = connection.execute(select(contacts).where(contacts.c.contact == contact)).one_or_none()
    if row is None:
        raise NotFound(f"no contact {contact}; `garant contact list` lists them")
    former, c = (row.former_addresses or "").split(), addresses.c
    known = select(c.address, c.contact).where((c.contact == contact) | c.address.in_(former))
    owners = {row.address: row.contact for row in connection.execute(known)}
    its_addresses = [address for address, owner in owners.items() if owner == contact]
    return _describe_person(connection, contact, its_addresses, [one for one in former if one not in owners])


def _describe_person(
    connection: Connection, contact: str | None, own: list[str], former: list[str]
) -> KnownPerson:
    """Describe a person by their `own` addresses, plus the tagged variants (name+tag@domain) that occur in
    emails. A variant that is a contact's address goes into `spared_addresses`, so it is not erased."""

    def find_tagged(column: Column[str]) -> set[str]:
        queries = (
            select(func.lower(column)).where(has_any_tag(column, one)) for one in own if "+" not in one
        )
        return {tagged for query in queries for tagged in connection.scalars(query)}.difference(own)

    spared = find_tagged(addresses.c.address)
    used = sorted((find_tagged(messages.c.sender) | find_tagged(outgoing_emails.c.recipient)) - spared)
    c = messages.c
    named = select(contacts.c.name, contacts.c.account).filter_by(contact=contact)
    signed = select(c.sender_name, tickets.c.account).outerjoin_from(messages, tickets)
    signed = signed.where(func.lower(c.sender).in_(own + used)).order_by(c.message.desc())
    known = [*connection.execute(named), *connection.execute(signed.limit(1))]
    return KnownPerson(
        contact=contact,
        addresses=own + used,
        former_addresses=former,
        spared_addresses=sorted(spared),
        name=next((name for name, _ in known if name and "@" not in name), ""),
        account=known[0].account if known else None,
    )


def erase_sender(engine: Engine, address: str, clock: Clock, *, ends_tickets: bool = True) -> ErasedContact:
    """Erase a sender who is not a contact. Raises InvalidRequest if the address belongs to a contact."""
    address = address.lower()
    with read_transaction(engine) as connection:
        person = find_person(connection, address)
    if person.contact is not None:
        raise InvalidRequest(f"that address belongs to contact {person.contact}: erase that contact")
    return _erase(engine, person, clock, ends_tickets=ends_tickets)


def erase_message(engine: Engine, message: int, clock: Clock = wall_clock) -> bool:
    """Erase the content of one email, whoever wrote it. Returns whether it is also gone from the disk."""
    with write_transaction(engine) as connection:
        row = get_message(connection, message)
        if (ticket := row.ticket) is not None:
            lock_name(connection, ticket)  # or a reply could quote the email at this moment
        ERASURES.add(connection, [row.content_digest], clock())
        _empty_messages(connection, [message])
        if ticket is not None:
            index_ticket(connection, ticket)
    return overwrite_free_pages(engine, DROP_OLD_WORDS)


def erase_emails(connection: Connection, contact: str) -> int:
    """Erase the emails and bounces of a recipient who exists only in the outbox, such as a status page
    subscriber. Emails that are still queued are not sent. Returns the number of erased emails."""
    # Do this first: afterwards, bounces are stored without content.
    count = erase_recipient(connection, contact)
    bounces = select(messages.c.message).where(messages.c.contact == contact)
    _empty_messages(connection, connection.execute(bounces).scalars())
    return count


def _erase(
    engine: Engine, person: KnownPerson, clock: Clock, *, ends_tickets: bool = True, is_preview: bool = False
) -> ErasedContact:
    """Erase the person's data. Emails that name only a former address are listed but not erased: that
    address may have been shared, and others may still write from it."""
    its_addresses = person.addresses
    contact = person.contact or "sender:" + sha256(its_addresses[0].encode()).hexdigest()[:24]
    # Search before the write transaction: the search reads every email, and must not block incoming ones.
    with read_transaction(engine) as connection:
        its_tickets, its_messages = _tickets_and_messages(connection, contact, its_addresses)
        to_staff = list_staff_emails(connection, its_tickets)
        searched = connection.scalar(select(func.max(messages.c.message))) or 0
        naming = _messages_naming(connection, person, to_staff)
        quoting = _find_quoting_tickets(connection, person, its_messages)
        in_files = {ticket for _, ticket in find_files_with(connection, its_addresses)}
    with write_transaction(engine) as connection:
        lock_inbox(connection)
        lock_name(connection, "contacts")
        end_access(connection, contact)
        ERASURES.add(connection, [contact, *its_addresses], clock())
        naming |= _messages_naming(connection, person, to_staff, messages.c.message > searched)
        its_tickets, its_messages = _tickets_and_messages(connection, contact, its_addresses)
        quoted = _describe_quotes(connection, person, its_messages)
        # Include the tickets that these were merged into, because their texts have moved there.
        threads = its_tickets | {follow_move(connection, ticket) for ticket in its_tickets}
        to_staff = list_staff_emails(connection, threads)
        untold = _tickets_in_waiting(connection, to_staff) - threads
        written_in = _tickets_with_emails_to(connection, its_addresses)
        # Lock other people's tickets too, or a reply being written there could name or quote the person.
        involved = threads | written_in | in_files | _tickets_of(connection, {*its_messages, *naming})
        subjects = its_tickets | _tickets_with_their_subject(connection, its_tickets, its_messages)
        repeated, answering = _find_repeated_subjects(connection, subjects, threads)
        lock_names(connection, quoting | involved | untold | subjects | answering)
        _announce_again(connection, untold)
        of_nobody = _messages_of_nobody(connection, threads, its_tickets)
        from_strangers = {number for number, state in of_nobody.items() if state in BY_CUSTOMER}
        its_messages |= of_nobody.keys() - from_strangers
        its_messages |= {number for number, is_erased in naming.items() if is_erased}
        changed = threads | subjects | _tickets_of(connection, its_messages)
        # Other people's emails that name the person are kept, and would keep the person a participant.
        for ticket in sorted(_tickets_of(connection, naming)):
            remove_people(connection, ticket, its_addresses)
        _empty_notes(connection, threads, its_tickets)
        erase_statements(connection, _accounts_with_subjects(connection, subjects))
        # some may have been added while we waited for the locks
        written_in |= _tickets_with_emails_to(connection, its_addresses)
        remove_addresses(connection, written_in, its_addresses)
        erased = ErasedContact(
            contact=contact,
            addresses=connection.execute(delete(addresses).where(addresses.c.contact == contact)).rowcount,
            messages=_empty_messages(connection, its_messages),
            tickets=_empty_subjects(connection, subjects) + len(answering),
            emails=_empty_sent_emails(connection, contact, its_addresses, threads, its_tickets, to_staff),
            mentioned=[],
            left_on_disk=False,
        )
        t = tickets.c
        at_home = select(t.ticket).where(t.account == person.account, t.account != NO_CUSTOMER)
        near = involved.union(row.ticket for row in select_in(connection, at_home, t.ticket, quoting))
        doubtful = from_strangers | _redact_others(connection, quoted, near, quoting - near, naming, erased)
        for ticket in sorted(threads | answering):
            rewrite_ticket(connection, ticket, Rewrite(partial(repeated.sub, REMOVED)))
        for some in in_parts(naming):
            doubtful.update(_messages_naming(connection, person, [], messages.c.message.in_(some)))
        erased.mentioned = _list_mentioned(connection, contact, doubtful)
        if ends_tickets:
            _end_tickets(connection, contact, its_tickets, clock, erased)
        if is_preview:
            connection.rollback()
            return erased
        connection.execute(
            update(contacts)
            .where(contacts.c.contact == contact)
            .values(
                name=None,
                former_addresses=None,
                mentioned=" ".join(map(str, erased.mentioned)),
                erased_at=func.coalesce(contacts.c.erased_at, clock()),
            )
        )
        for ticket in sorted(changed):
            index_ticket(connection, ticket)
    log.info("support.contact.erased", contact=contact, messages=erased.messages, emails=erased.emails)
    erased.kept = _count_kept(engine, its_addresses)
    erased.left_on_disk = not overwrite_free_pages(engine, DROP_OLD_WORDS)
    return erased


def _find_quoting_tickets(connection: Connection, person: KnownPerson, its_messages: set[int]) -> set[str]:
    """The tickets that have the person's address or name, or the longest line of one of their emails."""
    texts = select_in(connection, select(messages.c.text), messages.c.message, its_messages)
    longest = {max(read_own_words(text or "").split("\n"), key=len) for (text,) in texts}
    found = (
        find_tickets_with(connection, [one], most=_QUOTING_MOST + 1) for one in longest if one.count(" ") > 4
    )
    named = find_tickets_with(connection, [*person.addresses, person.name])
    rare = (some for some in found if len(some) <= _QUOTING_MOST)
    return named.union(find_work_with(connection, person.addresses), *rare)


def _describe_quotes(connection: Connection, person: KnownPerson, its_messages: set[int]) -> QuotedPerson:
    c = messages.c
    # A bounce is filed under the person too, but repeats what staff wrote.
    written = select(c.sender_name, c.text).where(c.text.is_not(None), c.state.not_in(("bounce", "staff")))
    rows = select_in(connection, written, c.message, its_messages)
    names = {person.name, *(row.sender_name for row in rows)} - {"", None}
    return QuotedPerson(person.addresses, names, (row.text for row in rows))


def _redact_others(
    connection: Connection,
    quoted: QuotedPerson,
    near: set[str],
    far: set[str],
    naming: Iterable[int],
    erased: ErasedContact,
) -> set[int]:
    """Remove the person from the tickets `near`, the emails `naming`, and those texts of the tickets `far`
    that name them, and count that in `erased`. Returns the emails that may still quote the person, and those
    that had the person in Reply-To: a web form may have sent them in the person's name."""
    c, rewrite = messages.c, Rewrite(quoted.remove_from, quoted.address, REMOVED)
    doubtful, texts = set(), select(c.message, c.ticket, c.text).where(c.text.is_not(None))
    for row in select_in(connection, texts, c.message, naming):
        _, reply_to = parse_reply_to(parse_headers(read_raw_message(connection, row.message))[0])
        if any(map(quoted.address.search, reply_to)) or quoted.has_doubtful_quote(row.text):
            doubtful.add(row.message)
        if row.ticket is None:
            erased.redacted += rewrite_message(connection, row.message, rewrite)
    careful = rewrite._replace(change=quoted.remove_if_named)
    rewrites = dict.fromkeys(far, careful) | dict.fromkeys(near, rewrite)
    counts = {ticket: rewrite_ticket(connection, ticket, rewrites[ticket]) for ticket in sorted(rewrites)}
    erased.redacted += sum(counts.values())
    erased.redacted_tickets = [ticket for ticket, count in counts.items() if count]
    left = select_in(connection, texts, c.ticket, far)
    return doubtful.union(row.message for row in left if quoted.remove_from(row.text) != row.text)


def _find_repeated_subjects(
    connection: Connection, subjects: set[str], threads: set[str]
) -> tuple[re.Pattern[str], set[str]]:
    """A pattern that finds the subjects of the tickets `subjects` after "Re:" or a tag, and the tickets that
    an answer to the `threads` has opened with such a subject, because it was urgent or split off."""
    rows = select_in(connection, select(tickets.c.subject), tickets.c.ticket, subjects)
    own = sorted({strip_subject(row.subject or "") for row in rows} - {""}, key=len, reverse=True)
    choices = "|".join(map(re.escape, own)) or "(?!)"
    after_prefix = rf"(?i:(?<=\b(?:re|aw|tr|wg|fw): )|(?<=\b(?:fwd|rif): )|(?<=\br: ))(?:{choices})(?!\w)"
    pattern = re.compile(rf"{after_prefix}|(?<=\] )(?:{choices})(?= \[|$)", re.MULTILINE)
    c, ids, answering = messages.c, ticket_message_ids.c, set()
    openers = select(c.message, c.ticket, c.subject).filter_by(state="opened")
    has_prefix = c.subject.contains(": ") | c.subject.contains("] ")
    for row in connection.execute(openers.where(has_prefix)).all():
        if row.ticket not in subjects and pattern.search(row.subject):
            email = parse_email(read_raw_message(connection, row.message))
            digests = map(message_id_digest, email.references)
            answered = [one.ticket for one in select_in(connection, select(ids.ticket), ids.digest, digests)]
            if threads.intersection(answered + ticket_ids_in(row.subject)):
                answering.add(row.ticket)
    return pattern, answering


def _end_tickets(
    connection: Connection, contact: str, its_tickets: set[str], clock: Clock, erased: ErasedContact
) -> None:
    """End the open tickets in which nobody is left to answer, and list all open ones in `erased`. The
    person's emails must have been emptied."""
    c, t = messages.c, tickets.c
    written = c.state.in_(BY_CUSTOMER), c.sender.is_not(None), c.automatic.is_(None), ~c.is_note
    # An opening email without a contact is staff's forward, or a web form's, unless the requester changed.
    is_person = (c.state != "opened") | c.contact.is_not(None) | t.first_contact.is_not(None)
    by_colleague = select(c.message).join(tickets).where(*written, is_person)
    its_tickets = its_tickets.union(connection.scalars(select(t.ticket).where(t.contact == contact)))
    merged = select(t.moved_to, t.account).where(t.contact != contact)
    shared = {tuple(row) for row in select_in(connection, merged, t.moved_to, its_tickets)}
    is_open = select(tickets).where(t.status == "open").order_by(t.ticket)
    for row in select_in(connection, is_open, t.ticket, its_tickets):
        others = contacts.c.contact.in_({row.contact, row.first_contact} - {None, contact})
        has_other = connection.scalar(select(contacts).where(IS_CONTACT, others)) or connection.scalar(
            by_colleague.where(c.ticket == row.ticket)
        )
        if has_other or (row.ticket, row.account) in shared or is_from_help_desk(row.origin):
            erased.left_open = [*erased.left_open, row.ticket]
        elif row.responded_at is None:
            record_event(connection, events.TicketWithdrawn(row.account, row.ticket, clock()), clock)
            erased.withdrawn = [*erased.withdrawn, row.ticket]
        else:
            record_event(connection, events.TicketClosed(row.account, row.ticket, clock()), clock)
            erased.closed = [*erased.closed, row.ticket]


def _list_mentioned(connection: Connection, contact: str, found: Iterable[int]) -> list[int]:
    """The numbers of the emails that mention the person: those in `found`, and those that an earlier erasure
    listed. Emails that have been emptied are left out."""
    c = messages.c
    earlier = connection.execute(select(contacts.c.mentioned).where(contacts.c.contact == contact)).scalar()
    numbers = {*found, *map(int, (earlier or "").split())}
    query = select(c.message).where(c.text.is_not(None)).order_by(c.message)
    return [row.message for row in select_in(connection, query, c.message, numbers)]


def _tickets_and_messages(
    connection: Connection, contact: str, its_addresses: list[str]
) -> tuple[set[str], set[int]]:
    c = messages.c
    from_person = or_(c.contact == contact, func.lower(c.sender).in_(its_addresses))
    its_messages = set(connection.execute(select(c.message).where(from_person)).scalars())
    t = tickets.c
    opener = func.coalesce(t.first_contact, t.contact, "")  # staff may have chosen another requester since
    its_tickets = set(connection.scalars(select(t.ticket).where(opener == contact)))
    of_nobody = select(t.ticket).where(opener == "")
    opened = select_in(connection, of_nobody, t.origin, map(email_origin, its_messages))
    its_tickets |= {row.ticket for row in opened}
    return its_tickets | _other_forms(connection, its_tickets, opener == ""), its_messages


def _other_forms(connection: Connection, its_tickets: set[str], *which: ColumnElement[bool]) -> set[str]:
    """The same requests before and after a move to another customer, which opens a new ticket."""
    t, own = tickets.c, tickets.alias().c
    same = (
        t.received_at == own.received_at,
        t.origin == own.origin,
        t.subject.is_not_distinct_from(own.subject),
    )
    pairs = select_in(connection, select(t.ticket, own.ticket).where(*same, *which), own.ticket, its_tickets)
    return {one for one, other in pairs if follow_move(connection, one) == follow_move(connection, other)}


def _tickets_with_their_subject(connection: Connection, its_tickets: set[str], numbers: set[int]) -> set[str]:
    """The tickets whose subject the person wrote, even if they have another requester now."""
    opened = select_in(connection, select(tickets.c.ticket), tickets.c.origin, map(email_origin, numbers))
    return {row.ticket for row in opened} | _other_forms(connection, its_tickets)


def _list_written_on(
    connection: Connection,
    table: Table,
    threads: set[str],
    its_tickets: set[str],
    *which: ColumnElement[bool],
) -> list[Row[Any]]:
    """The rows in the `threads` that were written on one of the person's tickets, or may have been."""
    rows = select_in(connection, select(table).where(*which), table.c.ticket, threads)
    return [row for row in rows if row.first_ticket == "" or (row.first_ticket or row.ticket) in its_tickets]


def _messages_of_nobody(connection: Connection, threads: set[str], its_tickets: set[str]) -> dict[int, str]:
    """The state of each email that staff or a stranger wrote on the person's tickets, by email number."""
    of_nobody = messages.c.contact.is_(None) | (messages.c.state == "staff")
    rows = _list_written_on(connection, messages, threads, its_tickets, of_nobody)
    return {row.message: row.state for row in rows}


def _tickets_of(connection: Connection, numbers: Iterable[int]) -> set[str]:
    c = messages.c
    query = select(c.ticket).where(c.ticket.is_not(None))
    return {row.ticket for row in select_in(connection, query, c.message, numbers)}


def _tickets_with_emails_to(connection: Connection, its_addresses: list[str]) -> set[str]:
    c = outgoing_emails.c
    query = select(c.ticket).where(func.lower(c.recipient).in_(its_addresses), c.ticket.is_not(None))
    return set(connection.scalars(query))


def _empty_messages(connection: Connection, numbers: Iterable[int]) -> int:
    """Empty the emails, and remove their quotes from our replies; returns how many still held anything."""
    c, numbers = messages.c, set(numbers)
    # A reply that quotes them may have come back to us: as a copy from the mailbox, or inside a bounce.
    our_copies = select(c.message).where(c.state.in_(("sent-by-us", "bounce")))
    quoting = remove_quotes(connection, numbers)
    numbers.update(row.message for row in select_in(connection, our_copies, c.ticket, quoting))
    columns = (c.message_id, c.sender, c.sender_name, c.subject, c.text)
    is_empty = and_(c.reason == ERASED, *(column.is_(None) for column in columns))
    emptied = dict.fromkeys(columns) | {c.reason: ERASED}
    count = 0
    for some in in_parts(numbers):
        connection.execute(update(raw_messages).where(raw_messages.c.message.in_(some)).values(data=None))
        statement = update(messages).where(c.message.in_(some), ~is_empty).values(emptied)
        count += connection.execute(statement).rowcount
    return count


def _empty_notes(connection: Connection, threads: set[str], its_tickets: set[str]) -> None:
    """Empty what staff wrote on the person's tickets: notes with their files, and descriptions of work."""
    for some in in_parts(row.note for row in _list_written_on(connection, notes, threads, its_tickets)):
        connection.execute(delete(note_attachments).where(note_attachments.c.note.in_(some)))
        connection.execute(update(notes).where(notes.c.note.in_(some)).values(text=None))
    for row in _list_written_on(connection, work_entries, threads, its_tickets):
        describe_work(connection, row.ticket, row.entry, None)


def _accounts_with_subjects(connection: Connection, its_tickets: Iterable[str]) -> set[str]:
    c = tickets.c
    query = select(c.account).where(c.subject.is_not(None))
    return {row.account for row in select_in(connection, query, c.ticket, its_tickets)}


def _empty_subjects(connection: Connection, its_tickets: Iterable[str]) -> int:
    """Empty the subjects of the tickets; returns how many had one."""
    c = tickets.c
    return sum(
        connection.execute(
            update(tickets).where(c.ticket.in_(some), c.subject.is_not(None)).values(subject=None)
        ).rowcount
        for some in in_parts(its_tickets)
    )


def _empty_sent_emails(
    connection: Connection,
    contact: str,
    its_addresses: list[str],
    threads: Iterable[str],
    its_tickets: set[str],
    to_staff: Iterable[Row[Any]],
) -> int:
    """Empty our outgoing emails: those to the person, the copies of replies on the person's tickets (now in
    the `threads`), and the given notifications to staff (`to_staff`). Returns how many were emptied."""
    c = outgoing_emails.c
    # Invoices and status emails are filed under ids of their own. What is filed under a real contact stays
    # theirs, because the address may have been theirs at the time. But a reply that followed a Reply-To is
    # filed under the contact who asked.
    of_contact = select(contacts).where(contacts.c.contact == c.contact).exists()
    to_person = func.lower(c.recipient).in_(its_addresses) & (~of_contact | c.ticket.is_not(None))
    connection.execute(update(outgoing_emails).where(to_person).values(contact=contact))
    copies = select_in(connection, select(c.id).where(c.purpose == "copy"), c.ticket, threads)
    its_own = tuple(f"ticket/{ticket}/" for ticket in its_tickets)
    for some in in_parts(
        [*(row.id for row in to_staff), *(id for (id,) in copies if id.startswith(its_own))]
    ):
        connection.execute(update(outgoing_emails).where(c.id.in_(some)).values(contact=contact))
    return erase_recipient(connection, contact)


def _tickets_in_waiting(connection: Connection, to_staff: Iterable[Row[Any]]) -> set[str]:
    """The tickets mentioned in those of the given staff notifications that have not been sent yet."""
    c, waiting = staff_email_tickets.c, {row.id for row in to_staff if row.state == "waiting"}
    return {row.ticket for row in select_in(connection, select(c.ticket), c.email, waiting)}


def _announce_again(connection: Connection, untold: Iterable[str]) -> None:
    """Mark the given tickets and their replies as new again, so that staff are still notified. The tickets
    belong to other people, but were listed in an unsent notification that is now being erased."""
    for some in in_parts(untold):
        for table in (tickets, messages):
            connection.execute(update(table).where(table.c.ticket.in_(some)).values(is_news=True))


def _messages_naming(
    connection: Connection, person: KnownPerson, to_staff: Iterable[Row[Any]], *which: ColumnElement[bool]
) -> dict[int, bool]:
    """Find the emails that contain one of the addresses anywhere. Returns whether each must be erased, by
    email number. An email outside any ticket, such as a bounce, is also found if it contains the Message-ID
    of an email in `to_staff`."""
    message_ids = {row.message_id.lower().encode() for row in to_staff}
    wanted = [one.encode() for one in (*person.addresses, *person.former_addresses)]
    whole = [re.compile(address_pattern([one]).encode()) for one in person.addresses]
    named = re.compile(address_pattern([*person.addresses, *person.former_addresses]).encode())
    if not wanted and not message_ids:
        return {}
    c = messages.c
    query = select(c.message, c.state, c.ticket, c.sender, c.subject, c.text, c.attachment_count)
    query = query.outerjoin(raw_messages).add_columns(
        unless_large(raw_messages.c.data, _READ_WITH_ROW), func.length(raw_messages.c.data)
    )
    naming: dict[int, bool] = {}
    with connection.execute(query.where(*which).execution_options(yield_per=50)) as rows:
        for row in rows:
            parsed = "\n".join(filter(None, (row.sender, row.subject, row.text))).lower().encode()
            for raw in map(bytes.lower, _read_pieces(connection, row.message, *row[-3:])):
                is_named = any(one in parsed or one in raw for one in wanted)
                is_named = is_named and _has_whole_address([named], parsed, raw)
                quotes = row.ticket is None and not message_ids.isdisjoint(_MESSAGE_ID.findall(raw))
                if (is_named or quotes) and not naming.get(row.message):
                    naming[row.message] = row.state in _ERASED_IF_NAMED and (
                        quotes or _has_whole_address(whole, parsed, raw)
                    )
    return naming


def _read_pieces(
    connection: Connection, message: int, files: int, small: bytes | None, size: int | None
) -> Iterable[bytes]:
    """A received email in at least one piece, and then its decoded text files and attached emails. `files` is
    its number of attachments, `small` its beginning, and `size` its size, as stored."""
    is_large = size and size > _READ_WITH_ROW
    raw = read_raw_message(connection, message) if is_large else zlib.decompress(small) if small else b""
    pieces = iterate_pieces(raw) if is_large else [raw[:]]
    return chain(pieces, decode_files(iterate_attachments(raw))) if files else pieces


def _has_whole_address(patterns: Sequence[re.Pattern[bytes]], parsed: bytes, raw: bytes) -> bool:
    """Whether an email contains one of the person's addresses in full. A part of a longer address does not
    justify erasing the email: eva@example.com also occurs in geneva@example.com."""
    texts = parsed, raw, _ESCAPE.sub(b" ", raw)
    return any(pattern.search(text) for pattern in patterns for text in texts)


def _count_kept(engine: Engine, its_addresses: list[str]) -> dict[str, int]:
    """Count, by table, the rows that still name the person, such as replies to other people."""
    kept = count_mentions(engine, set(metadata.sorted_tables) - {messages, ticket_words}, its_addresses)
    pattern, c = re.compile(address_pattern(its_addresses).encode()), outgoing_emails.c
    with read_transaction(engine) as connection:
        which = func.length(c.data).is_not(None), c.ticket.is_not(None) | (c.purpose == "alert")
        sent = (iterate_pieces(row.data) for row in read_emails(connection, *which, with_files=False))
        if its_addresses and (count := sum(any(map(pattern.search, pieces)) for pieces in sent)):
            kept[outgoing_emails.name] = count
        for table, _ in find_files_with(connection, its_addresses):
            kept[table] = kept.get(table, 0) + 1
    return dict(sorted(kept.items()))
