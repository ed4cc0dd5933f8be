"""The routes that give the portal one customer's tickets.

Each response lists its fields explicitly, so that no internal data or staff id reaches a customer. Another
account's ticket, and a withdrawn ticket, are treated as if they did not exist.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Connection, Engine, Row, select

from garant.choices import LANGUAGES
from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.outages import TicketOutage
from garant.client.support.portal import HowToWrite, OpenedTicket, OwnEmail, OwnThread, OwnTickets
from garant.errors import NotFound
from services.support.installation.profile.store import read_profile
from services.support.mail.reading.attachments import download_attachment
from services.support.mail.reading.received_emails import get_message, read_raw_message, with_files
from services.support.mail.reading.threads import ticket_ids_in
from services.support.mail.sending.outbox import get_email, with_text
from services.support.mail.writing.translations import severity_keywords
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails, tickets
from services.support.tickets.customer_thread import SharedEmail, list_shared_emails, read_own_subjects
from services.support.tickets.inbox.portal_tickets import (
    can_open_tickets,
    open_portal_ticket,
    read_active_plans,
)
from services.support.tickets.subscriptions.accepted_terms import read_severity_words
from services.support.tickets.subscriptions.outages import KnownOutages
from shared.database import Clock, read_transaction, wall_clock, write_transaction
from shared.requests.support.portal import OpenOwnTicket, OwnTicketQuery
from shared.user_input.quoted_history import Passage, QuotedHistory
from shared.web.api import AnyId, file_responses

_FOOTER = re.compile(r"\n-- ?\n(?!.*\n-- ?\n).*", re.DOTALL)
"""Matches the footer of our replies, which tells the customer that they can answer the email."""
_EMAILS_MOST = 50
"""The maximum number of a ticket's emails that are read, because a machine may send thousands."""


def portal_ticket_routes(engine: Engine, settings: SupportSettings, clock: Clock = wall_clock) -> APIRouter:
    """The portal's ticket routes, to be passed to `shared.web.api.add_portal_routes`."""
    routes = APIRouter(prefix="/accounts/{account}/tickets", tags=["portal"])

    @routes.get("")
    def list_tickets(account: AnyId, page: Annotated[OwnTicketQuery, Query()]) -> OwnTickets:
        """The customer's tickets, the newest first."""
        c = tickets.c
        query = select(tickets).where(c.account == account, c.account != NO_CUSTOMER)
        # The `+ 0` keeps the database from scanning the index of all customers' ticket numbers.
        query = query.where(c.status != "withdrawn").order_by((c.number + 0).desc()).limit(page.limit + 1)
        if page.after:
            query = query.where(c.number + 0 < page.after)
        if page.ticket:
            query = query.where(c.ticket.in_(page.ticket))
        with read_transaction(engine) as connection:
            rows = connection.execute(query).all()
            found = _describe_tickets(connection, account, list(rows[: page.limit]))
            plans = read_active_plans(connection, settings, account, clock())
            can_open = can_open_tickets(settings, read_profile(connection), account)
            write_to = _explain_how_to_write(connection, settings, clock())
            outages = _find_outages(connection, plans, clock()) if can_open else {}
        form = {"can_open": can_open, "subscriptions": plans, "outages": outages}
        following = rows[page.limit - 1].number if len(rows) > page.limit else None
        return OwnTickets.model_validate({"tickets": found, "next": following, "write_to": write_to, **form})

    @routes.post("", status_code=201)
    def open_own_ticket(account: AnyId, body: OpenOwnTicket, response: Response) -> OpenedTicket:
        """Open a ticket for a signed-in contact. Answers 409 if too many were opened within an hour."""
        with write_transaction(engine) as connection:
            ticket, is_new = open_portal_ticket(connection, settings, account, body, clock)
        response.status_code = 201 if is_new else 200
        return OpenedTicket(ticket=ticket)

    @routes.get("/{ticket}")
    def show_ticket(account: AnyId, ticket: AnyId) -> OwnThread:
        """A ticket with the emails that the customer wrote or was sent. If the ticket was merged into
        another, the other ticket is returned."""
        with read_transaction(engine) as connection:
            row = _get_own_ticket(connection, account, ticket)
            shared = list_shared_emails(connection, settings, row)
            history = QuotedHistory(
                _read_acknowledgements(connection, row.ticket), read_profile(connection).company
            )
            values = _describe_tickets(connection, account, [row])[0] | {
                "emails": [_read_email(connection, one, history) for one in shared[-_EMAILS_MOST:]],
                "tag": f"[{row.ticket}]" if ticket_ids_in(f"[{row.ticket}]") else None,
                "left_out": len(shared[:-_EMAILS_MOST]),
                "write_to": _explain_how_to_write(connection, settings, clock()),
            }
        return OwnThread.model_validate(values)

    @routes.get(
        "/{ticket}/emails/{email}/attachments/{number}",
        response_class=Response,
        responses=file_responses("*/*"),
    )
    def download(
        account: AnyId, ticket: AnyId, email: AnyId, number: Annotated[int, Path(ge=1, le=1_000)]
    ) -> Response:
        """A file attached to an email. The file is unchecked: don't let a browser render it."""
        with read_transaction(engine) as connection:
            row = _get_own_ticket(connection, account, ticket)
            for one in list_shared_emails(connection, settings, row):
                if one.id == email and one.source == "messages":
                    return download_attachment(read_raw_message(connection, int(one.key)), number)
                if one.id == email:
                    return download_attachment(get_email(connection, str(one.key)).data, number)
        raise NotFound("no such email")

    return routes


def _find_outages(connection: Connection, subscriptions: Iterable[str], now: int) -> dict[str, TicketOutage]:
    known = KnownOutages(connection)
    found = {one: known.find_outage(one, now) for one in subscriptions if known.raises_tickets}
    return {subscription: outage for subscription, outage in found.items() if outage}


def _explain_how_to_write(connection: Connection, settings: SupportSettings, now: int) -> HowToWrite:
    names = read_severity_words(connection, now)
    return HowToWrite(
        address=settings.address,
        reopen_days=settings.reopen_days,
        keywords={language: severity_keywords(language, names[language]) for language in LANGUAGES},
    )


def _get_own_ticket(connection: Connection, account: str, ticket: str) -> Row[Any]:
    own = select(tickets).where(tickets.c.account == account, tickets.c.account != NO_CUSTOMER)
    row = connection.execute(own.where(tickets.c.ticket == ticket)).one_or_none()
    if row is not None and row.moved_to is not None:
        return _get_own_ticket(connection, account, row.moved_to)
    if row is None or row.status == "withdrawn":
        raise NotFound("no such ticket")
    return row


def _describe_tickets(connection: Connection, account: str, rows: list[Row[Any]]) -> list[dict[str, Any]]:
    subjects = read_own_subjects(connection, account, rows)
    described = []
    for row in rows:
        values = {**row._mapping, "subject": subjects.get(row.ticket)}
        if row.response == "at-risk":  # a warning for staff: the promise is not broken
            values["response"] = "waiting"
        if row.resolution == "at-risk":
            values["resolution"] = "waiting"
        if row.covered is False:
            values["due_at"] = None
        described.append(values)
    return described


def _read_acknowledgements(connection: Connection, ticket: str) -> list[str]:
    """The texts of a ticket's acknowledgements. The portal does not show them, but customers quote them."""
    c = outgoing_emails.c
    query = select(c.id).where(c.ticket == ticket, c.purpose.in_(("acknowledgement", "uncovered")))
    ids = connection.scalars(query.order_by(c.created_at).limit(_EMAILS_MOST)).all()
    return [with_text(get_email(connection, one)).text or "" for one in ids]


def _read_email(connection: Connection, shared: SharedEmail, history: QuotedHistory) -> OwnEmail:
    """The email as the customer sees it. Also adds the email to `history`, which holds the earlier emails."""
    author = None
    passages: list[Passage] = []
    if shared.source == "messages":
        received = with_files(connection, get_message(connection, int(shared.key)))
        text, attachments = received.text, received.attachments
        author = None if shared.is_ours else received.sender_name or received.sender
        passages = history.fold(text or "")
    else:
        sent = with_text(get_email(connection, str(shared.key), with_files=False))
        text, attachments = _FOOTER.sub("", sent.text or ""), sent.attachments
        history.remember(sent.text or "")  # with the footer, which replies quote too
    return OwnEmail(
        id=shared.id,
        at=shared.at,
        is_ours=shared.is_ours,
        author=author,
        text=text or "",
        attachments=attachments,
        passages=list(passages) if passages != [((text or "").rstrip(), False)] else [],
    )
