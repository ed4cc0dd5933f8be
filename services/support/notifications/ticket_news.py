"""Email staff about new tickets and about customers' replies, together called "news".

New rows of `tickets` and `messages` have the flag `is_news`, whatever their source. One transaction clears
the flags and queues the emails, so a crash or a second instance cannot lose or repeat news. Emails are rate
limited, and all news that piles up meanwhile goes into one email.
"""

from __future__ import annotations

import secrets
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, Row, Select, func, select, text, update

from garant.time import DAY, SECOND
from services.support.installation.profile.store import apply_profile
from services.support.mail.writing.translations import severity_names
from services.support.notifications.customer_names import read_customer_names
from services.support.notifications.news_wording import News, describe_news, sort_by_urgency
from services.support.notifications.staff_alerts import list_told
from services.support.people.staff.email_staff import email_staff
from services.support.people.staff.named_tickets import find_repeated_subject
from services.support.people.staff.recipients import list_ticket_emails
from services.support.settings import SupportSettings
from services.support.tables import NEW_REPLY, counters, mailbox_connections, messages, ticket_events, tickets
from services.support.tickets.subscriptions.accepted_terms import local_zone, read_severity_words
from services.support.tickets.ticket_commands import find_person
from services.support.tickets.ticket_events import email_origin, get_ticket, is_from_help_desk, opening_email
from shared.alerts.pacing import BURST, is_flooding
from shared.alerts.wording import alert_locale
from shared.database import Clock, lock_name, read_transaction, upsert, write_transaction
from shared.database.long_lists import in_parts, select_in
from shared.database.queues import is_not_set_aside, is_outage, setting_aside
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

HISTORY_MAILBOX = "history"
"""The mailbox name for emails that are recorded with a past time. Staff are not notified of them."""

_QUEUE = "support.ticket-news"
_GATHER_MS = 3 * SECOND
"""How long news waits before staff are emailed. A new ticket usually has its deadline by then."""
_STALE_MS = DAY

_t, _m = tickets.c, messages.c
_OPENING = select(ticket_events).where(ticket_events.c.ticket == _t.ticket).order_by(ticket_events.c.sequence)
_OPENED_AT = _OPENING.with_only_columns(ticket_events.c.recorded_at).limit(1).scalar_subquery()
_OPENED_BY = _OPENING.with_only_columns(ticket_events.c.author).limit(1).scalar_subquery()
_NEW_TICKETS = select(tickets, func.coalesce(_OPENED_AT, 0).label("at"), _OPENED_BY.label("author")).where(
    text("is_news")
)
_NEW_REPLIES: Select[Any] = (
    select(_m.message, _m.ticket, _m.subject, _m.is_note, _m.automatic, _m.mailbox, _m.received_at)
    .add_columns(_m.decided_at, _m.decided_by, func.coalesce(_m.decided_at, _m.ingested_at).label("at"))
    .where(text(NEW_REPLY))
)

_Found = Iterator[tuple[News, str | None]]
"""Pairs of news and the id of the staff member who caused it, if any. That person needs no email."""


def announce_tickets(engine: Engine, settings: SupportSettings, clock: Clock) -> None:
    """Queue the due emails to staff about new tickets and replies. Database errors are raised."""
    with read_transaction(engine) as connection:
        if _find_free_slot(connection, clock()) is None:
            return
    with write_transaction(engine) as connection:
        lock_name(connection, "contacts")  # nobody may be erased meanwhile, and instances take turns
        if (slot := _find_free_slot(connection, now := clock())) is None:
            return
        # A row that is being changed is left for the next round: waiting for it could end in a deadlock.
        opened, replies = (
            connection.execute(query.with_for_update(of=table, skip_locked=True, key_share=True)).all()
            for query, table in zip(_select_news(), (tickets, messages), strict=True)
        )

        def announce(rows: Sequence[Row[Any]]) -> None:
            opened, replies = ([row for row in rows if _is_reply(row) is one] for one in (False, True))
            found = [*_choose_tickets(connection, opened, now), *_choose_replies(connection, replies, now)]
            if found and _email_news(connection, apply_profile(connection, settings), found, clock):
                upsert(connection, counters, {"name": slot, "last": now})
            for key, own in ((_t.ticket, opened), (_m.message, replies)):
                for some in in_parts(getattr(row, key.name) for row in own):
                    connection.execute(update(key.table).where(key.in_(some)).values(is_news=False))

        _announce_in_halves(connection, [*opened, *replies], announce)
        failpoint("notifications.announcing")


def _select_news() -> tuple[Select[Any], Select[Any]]:
    return (
        _NEW_TICKETS.where(is_not_set_aside(_QUEUE, _t.ticket)),
        _NEW_REPLIES.where(is_not_set_aside(_QUEUE, _m.message)),
    )


def _is_reply(row: Row[Any]) -> bool:
    return "message" in row._fields


def _announce_in_halves(
    connection: Connection, rows: Sequence[Row[Any]], announce: Callable[[Sequence[Row[Any]]], None]
) -> None:
    """Announce the rows together. If that fails, announce each half, until the failing row is found."""
    if len(rows) == 1:
        with setting_aside(_QUEUE, rows[0].message if _is_reply(rows[0]) else rows[0].ticket, connection):
            announce(rows)
        return
    try:
        with connection.begin_nested():
            announce(rows)
    except Exception as error:
        if is_outage(error) or not rows:
            raise
        for half in (rows[: len(rows) // 2], rows[len(rows) // 2 :]):
            _announce_in_halves(connection, half, announce)


def _find_free_slot(connection: Connection, now: int) -> str | None:
    """Rate-limit the emails about news. Five rows of `counters` store when the last five emails were sent.
    Returns the oldest row's name, to be overwritten, or None if no email may be sent now. Urgent tickets have
    their own five rows, so that a busy half hour does not delay the first report of an outage."""
    opened, replies = (connection.execute(query).all() for query in _select_news())
    waiting_since = [row.at for row in (*opened, *replies)]
    if not waiting_since or 0 <= now - min(waiting_since) < _GATHER_MS:
        return None
    sort = "urgent" if any(row.severity == "down" for row in opened) else "other"
    slots = [f"news.{sort}.{number}" for number in range(BURST)]
    sent_at = {row.name: row.last for row in select_in(connection, select(counters), counters.c.name, slots)}
    if is_flooding(sorted(sent_at.values()), now):
        return None
    return min(slots, key=lambda slot: sent_at.get(slot, 0))


def _choose_tickets(connection: Connection, opened: Sequence[Row[Any]], now: int) -> _Found:
    """Yield news for the new tickets that wait for staff. A ticket that replaces a known one is not news."""
    earlier = select(_t.moved_to).where(~_t.is_news)
    moved = {
        row.moved_to for row in select_in(connection, earlier, _t.moved_to, (one.ticket for one in opened))
    }
    for row in opened:
        if row.ticket in moved or row.responded_at is not None or not _is_ours_and_open(row):
            continue
        if (email := opening_email(connection, row)) is None:
            is_news = now - row.received_at < _STALE_MS
        else:
            is_news = now - row.at < _STALE_MS and _is_new_email(connection, email)
        if is_news:
            yield News(row, is_reply=False), row.author


def _choose_replies(connection: Connection, replies: Sequence[Row[Any]], now: int) -> _Found:
    """Yield news for each email that is a customer's reply in a ticket that waits for staff."""
    for email in replies:
        if email.ticket is None or email.is_note or now - email.at >= _STALE_MS:
            continue
        row = get_ticket(connection, email.ticket)
        is_reply = row.origin != email_origin(email.message) and email.automatic not in (
            "auto-reply",
            "bounce",
        )
        waits = _is_ours_and_open(row) and not row.waiting_for_customer
        if is_reply and waits and _is_new_email(connection, email):
            yield News(row, is_reply=True), email.decided_by


def _is_ours_and_open(ticket: Row[Any]) -> bool:
    return ticket.status == "open" and not is_from_help_desk(ticket.origin)


def _is_new_email(connection: Connection, email: Row[Any]) -> bool:
    """Whether staff should hear of a received email. Not if it is historical, or older than the mailbox's
    first connection. Nor if it is our own email to staff, forwarded back to us: that would start a loop."""
    connected_at = connection.scalar(
        select(mailbox_connections.c.connected_at).filter_by(mailbox=email.mailbox)
    )
    # IMAP has whole seconds.
    is_backlog = email.decided_at is None and email.received_at < (connected_at or 0) - SECOND
    is_history = is_backlog or email.mailbox == HISTORY_MAILBOX
    return not is_history and find_repeated_subject(connection, email.subject or "") is None


def _email_news(
    connection: Connection, settings: SupportSettings, found: Sequence[tuple[News, str | None]], clock: Clock
) -> bool:
    """Queue one email for each person who has news; returns whether there is any such person."""
    locale, zone = alert_locale(settings.staff_language), local_zone(connection, settings)
    severities = severity_names(locale.language) | read_severity_words(connection, clock())[locale.language]
    customers = read_customer_names(connection, (one.ticket.account for one, _ in found))
    footer = [
        locale.text("switch_off"),
        settings.console_url and f"{settings.console_url}/people#ticket-emails",
    ]
    key, by_address = f"news-{secrets.token_hex(8)}", _distribute(connection, settings, found)
    for address, news in by_address.items():
        text = describe_news(news, customers, severities, zone, locale, settings.console_url)
        # Include the tickets that the email only counts, in case the email is erased before it is sent.
        named = [one.ticket for one in news]
        email_staff(connection, settings, key, "news", text, clock, to=[address], named=named, footer=footer)
    log.info("support.news.written", news=len(found), emails=len(by_address))
    return bool(by_address)


def _distribute(
    connection: Connection, settings: SupportSettings, found: Sequence[tuple[News, str | None]]
) -> dict[str, list[News]]:
    """Map each staff address to its news, with each ticket once and the most urgent first. A new ticket is
    left out for anyone who was already emailed about it, such as in an alert or a handover."""
    readers = {one.address: one for one in list_ticket_emails(connection, settings)}
    support = [address for address, reader in readers.items() if reader.is_support]
    people = {person for one, author in found for person in (author, one.ticket.assignee) if person}
    addresses: dict[str | None, str | None] = {one: find_person(connection, one)[1] for one in people}
    told = {
        (row.recipient, row.ticket) for row in list_told(connection, {one.ticket.ticket for one, _ in found})
    }
    by_address: dict[str, dict[str, News]] = defaultdict(dict)
    for one, author in found:
        ticket, assignee = one.ticket.ticket, addresses.get(one.ticket.assignee) or ""
        # If the assignee has switched these emails off, somebody else has to hear of the reply.
        is_theirs = one.is_reply and assignee in readers and readers[assignee].is_on
        for address in [assignee] if is_theirs else support:
            knows = address == addresses.get(author) or (not one.is_reply and (address, ticket) in told)
            if readers[address].is_on and not knows:
                by_address[address].setdefault(ticket, one)
    return {address: sort_by_urgency(list(news.values())) for address, news in by_address.items()}
