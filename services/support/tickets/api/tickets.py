"""The routes that open tickets, record what happens to them, and read them.

Routes that record an event answer 201 if the event is new, and 200 if it was known. A request for a moved
ticket is applied to its successor. Requests that could do harm there, such as a withdrawal, get a 409.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Annotated, Any, Literal

from fastapi import APIRouter, Path, Query, Response
from fastapi.exceptions import RequestValidationError
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row

from garant import events
from garant.client.author import current_author
from garant.client.fields import ID
from garant.client.support.contacts import Contact
from garant.client.support.tickets import (
    LoggedWork,
    PreviewedTicket,
    Ticket,
    TicketDetails,
    TicketSender,
    Viewer,
)
from garant.errors import Conflict, InvalidRequest, InvalidValue, NotFound
from garant.time import Instant
from services.support.mail.writing.compose_email import AttachedFile
from services.support.notifications.handover import hand_over
from services.support.settings import SupportSettings
from services.support.tickets import ticket_commands
from services.support.tickets.api.large_requests import make_route_class
from services.support.tickets.api.unseen_changes import refuse_unseen
from services.support.tickets.find_tickets import list_tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.merge_tickets import (
    check_previewed,
    merge_tickets,
    preview_merge,
    preview_withdrawal,
)
from services.support.tickets.move_ticket import reassign_ticket
from services.support.tickets.notes import add_note
from services.support.tickets.participants.change_requester import change_requester
from services.support.tickets.participants.participants import choose_participant
from services.support.tickets.reminders import set_reminder
from services.support.tickets.replies import answer_ticket
from services.support.tickets.requester import contact_of_account, find_requester
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.remaining_quota import has_quota_on
from services.support.tickets.subscriptions.successors import find_current_subscription
from services.support.tickets.subscriptions.work_days import check_work_day
from services.support.tickets.ticket_events import (
    NewTicket,
    event_with_key,
    follow_move,
    get_ticket,
    lock_current_ticket,
    open_ticket,
    opening_note,
    record_event,
    update_ticket,
)
from services.support.tickets.ticket_queries import read_ticket, read_ticket_details
from services.support.tickets.ticket_sender import add_sender_as_contact, describe_sender
from services.support.tickets.viewers import list_viewers, report_viewer
from shared.calendar import local_date
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.requests.support import tickets as bodies
from shared.web.api import IdempotencyKey

TicketId = Annotated[str, Path(pattern=ID)]
StatusChange = Literal["close", "reopen"]


def _refuse_moved(ticket: str, current: str) -> None:
    """Raises Conflict if `ticket` was moved or merged, that is, if `current` is a different ticket."""
    if current != ticket:
        raise Conflict(f"ticket {ticket} is now {current}: check there whether this still applies")


def ticket_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(prefix="/tickets", tags=["tickets"], route_class=make_route_class())

    def answer(connection: Connection, ticket: str, response: Response, is_new: bool) -> Ticket:
        response.status_code = 201 if is_new else 200
        return read_ticket(connection, ticket, clock())

    def record(
        ticket: str,
        response: Response,
        key: str | None,
        at: int | None,
        make_event: Callable[[str, str, Instant], events.TicketEvent],
    ) -> Ticket:
        with write_transaction(engine) as connection:
            row = lock_current_ticket(connection, ticket)
            event = make_event(row.account, row.ticket, clock() if at is None else Instant(at))
            return answer(connection, row.ticket, response, record_event(connection, event, clock, key))

    def answer_work(
        connection: Connection,
        ticket: str,
        entry: str,
        response: Response,
        is_new: bool,
        was_at: int | None = None,
    ) -> LoggedWork:
        """Describes a stored work entry. If its day is new and is refused, the transaction is undone.
        `was_at` is the entry's time (ms) before a correction."""
        row, work = get_ticket(connection, ticket), ticket_commands.list_work(connection, ticket).get(entry)
        zone = local_zone(connection, settings)
        day = local_date(work.at if work else clock(), zone)
        try:
            if is_new and work and work.minutes and (was_at is None or local_date(was_at, zone) != day):
                check_work_day(connection, row, work.at, clock())
        except InvalidValue as error:
            mistake = {
                "loc": ("body", "at"),
                "type": "value_error",
                "msg": str(error),
                "ctx": {"error": error},
            }
            raise RequestValidationError([mistake]) from None
        has_quota = has_quota_on(connection, row.subscription, day)
        return LoggedWork(
            entry=entry, has_quota=has_quota, **dict(answer(connection, ticket, response, is_new))
        )

    def refuse_changed(connection: Connection, ticket: str, current: Row[Any], seen: bodies.Seen) -> None:
        _refuse_moved(ticket, current.ticket)
        refuse_unseen(connection, settings, current, seen)

    def read_files(attachments: Sequence[bodies.NewAttachment]) -> tuple[AttachedFile, ...]:
        size, most = sum(len(one.content) for one in attachments), settings.max_attachment_bytes
        if size > most:
            raise InvalidRequest(f"the attachments total {size:,} bytes; the limit is {most:,}")
        return tuple(AttachedFile(one.name, one.content) for one in attachments)

    @routes.get("")
    def list_all(wanted: Annotated[bodies.TicketFilter, Query()]) -> list[Ticket]:
        """The tickets that match all given filters, the most recently received first. For the next page, pass
        the last ticket as `before`."""
        with read_transaction(engine) as connection:
            return list_tickets(connection, wanted, clock())

    @routes.get("/{ticket}")
    def show(ticket: TicketId) -> TicketDetails:
        """One ticket with its work, events and emails."""
        with read_transaction(engine) as connection:
            return read_ticket_details(connection, settings, ticket, clock())

    @routes.post("", status_code=201)
    def open_(body: bodies.OpenTicket, response: Response, key: IdempotencyKey = None) -> Ticket:
        """Open a ticket. The time for the first response runs from `received_at`."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            contact = contact_of_account(connection, body.account, body.contact)
            received_at = clock() if body.received_at is None else body.received_at
            requester = find_requester(connection, settings, body.account, contact, received_at)
            if body.subscription is not None:
                day = local_date(received_at, local_zone(connection, settings))
                current = find_current_subscription(connection, body.subscription, day)
                requester = replace(requester, subscription=current)
            new = NewTicket(
                requester,
                body.severity,
                received_at,
                "api",
                body.kind,
                body.subject,
                body.ticket,
                acknowledge=body.acknowledge and contact is not None,
                text=body.text,
            )
            ticket, is_new = open_ticket(connection, new, clock, key)
            if is_new and (body.text or files):
                add_note(connection, ticket, body.text or "", received_at, opening_note(ticket), files)
            elif is_new:
                index_ticket(connection, ticket)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/response", status_code=201)
    def respond(
        ticket: TicketId, body: bodies.Respond, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Record a response by a person, and email its text, if any. Only the earliest response counts for
        the deadline. A repeated text is sent again only with a new idempotency key. With `seen`, the
        answer is 409 if anybody has written since, or the recipient or ticket number has changed."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            row = lock_current_ticket(connection, ticket)
            check = partial(refuse_changed, connection, ticket, row, body.seen) if body.seen else None
            ticket = row.ticket
            if body.text is not None:
                is_new = answer_ticket(
                    connection,
                    settings,
                    ticket,
                    body.text,
                    clock,
                    key,
                    files,
                    body.copies_to,
                    is_personal=body.personal,
                    check=check,
                )
            else:
                is_new = ticket_commands.record_response(connection, ticket, body.at, clock, key)
            # A late retry must not reopen the ticket.
            if body.keep_open and (is_new or body.text is None or key is None):
                record_event(connection, events.TicketReopened(row.account, ticket, clock()), clock)
                update_ticket(connection, ticket, waiting_for_customer=False)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/participants")
    def choose(ticket: TicketId, body: bodies.ChooseParticipant) -> TicketDetails:
        """Set whether a participant gets the ticket's replies. An exclusion lasts. Somebody who is included
        gets no reply to a later email that leaves them out."""
        with write_transaction(engine) as connection:
            _refuse_moved(ticket, lock_current_ticket(connection, ticket).ticket)
            choose_participant(connection, settings, ticket, body.address, gets_replies=body.gets_replies)
            return read_ticket_details(connection, settings, ticket, clock())

    @routes.post("/{ticket}/requester")
    def choose_requester(ticket: TicketId, body: bodies.ChangeRequester) -> TicketDetails:
        """Give the ticket another requester, who gets the next reply. The ticket's `contact` and `language`
        follow. Its subscription and deadlines stay."""
        with write_transaction(engine) as connection:
            lock_name(connection, "contacts")  # before the ticket's lock, in the same order as an erasure
            row = lock_current_ticket(connection, ticket)
            _refuse_moved(ticket, row.ticket)
            change_requester(connection, settings, row, body.address)
            return read_ticket_details(connection, settings, ticket, clock())

    @routes.post("/{ticket}/kind", status_code=201)
    def classify(
        ticket: TicketId, body: bodies.ClassifyTicket, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Set the kind of ticket. It applies to all work on the ticket."""
        return record(
            ticket, response, key, body.at, lambda a, t, at: events.TicketClassified(a, t, body.kind, at)
        )

    @routes.post("/{ticket}/severity", status_code=201)
    def change_severity(
        ticket: TicketId, body: bodies.ChangeSeverity, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Change the severity."""
        return record(
            ticket, response, key, body.at, lambda a, t, at: events.SeverityChanged(a, t, body.severity, at)
        )

    @routes.post("/{ticket}/assign", status_code=201)
    def assign(ticket: TicketId, body: bodies.ReassignTicket, response: Response) -> Ticket:
        """Move the ticket to the account that it belongs to. An event's account cannot change, so a new
        ticket with the same time of receipt is opened for that account, and this one is withdrawn. Answers
        with the new ticket."""
        with write_transaction(engine) as connection:
            new_ticket, is_new = reassign_ticket(
                connection, settings, ticket, body.account, body.subscription, body.contact, clock
            )
            return answer(connection, new_ticket, response, is_new)

    @routes.get("/{ticket}/sender")
    def show_sender(ticket: TicketId) -> TicketSender:
        """The sender of the email that opened the ticket, and the customers that the sender may belong to.
        The answer is 404 unless the ticket was opened by email by somebody who is not a contact."""
        with read_transaction(engine) as connection:
            sender = describe_sender(connection, settings, get_ticket(connection, ticket))
        if sender is None:
            raise NotFound(f"ticket {ticket} has no opening email from somebody who is not a contact")
        return sender

    @routes.post("/{ticket}/contact", status_code=201)
    def add_contact(ticket: TicketId, response: Response) -> Contact:
        """Make the verified sender a contact of the ticket's customer. Contacts see the customer's invoices
        and all its tickets in the portal."""
        with write_transaction(engine) as connection:
            contact, is_new = add_sender_as_contact(connection, settings, ticket, clock)
        response.status_code = 201 if is_new else 200
        return contact

    @routes.post("/{ticket}/merge", status_code=201)
    def merge(ticket: TicketId, body: bodies.MergeTickets, response: Response) -> PreviewedTicket:
        """Merge two tickets, and answer with the ticket that stays, normally the one with the earlier
        deadline. The other ticket is withdrawn and counts in no figure. Its emails, notes and work move
        over."""
        with write_transaction(engine) as connection:
            if body.dry_run:
                preview = preview_merge(connection, ticket, body.ticket, clock())
                stays, is_new = (preview and preview.stays) or follow_move(connection, ticket), False
            else:
                preview = None
                stays, is_new = merge_tickets(
                    connection, settings, ticket, body.ticket, clock, body.previewed
                )
            return PreviewedTicket(preview=preview, **dict(answer(connection, stays, response, is_new)))

    @routes.post("/{ticket}/withdraw", status_code=201)
    def withdraw(
        ticket: TicketId, body: bodies.WithdrawTicket, response: Response, key: IdempotencyKey = None
    ) -> PreviewedTicket:
        """Withdraw a ticket that the customer took back or that is spam. No response is due then. A missed
        deadline stays missed, unless the ticket is spam."""
        with write_transaction(engine) as connection:
            row, now = lock_current_ticket(connection, ticket), clock()
            _refuse_moved(ticket, row.ticket)  # the customer still waits for the rest of that ticket
            preview = preview_withdrawal(row, now, is_spam=body.spam)
            check_previewed(preview, body.previewed)
            at = now if body.at is None else Instant(body.at)
            event = events.TicketWithdrawn(row.account, ticket, at, void=body.spam)
            is_new = not body.dry_run and record_event(connection, event, clock, key)
            result = answer(connection, ticket, response, is_new)
            return PreviewedTicket(preview=preview if body.dry_run else None, **dict(result))

    @routes.post("/{ticket}/assignee", status_code=201)
    def assign_to_person(ticket: TicketId, body: bodies.AssignTicket, response: Response) -> Ticket:
        """Assign the ticket to a person, who gets an email unless they took it themselves."""
        with write_transaction(engine) as connection:
            lock_name(connection, "contacts")  # before the ticket's lock, in the same order as an erasure
            ticket = lock_current_ticket(connection, ticket).ticket
            if is_new := ticket_commands.assign_ticket(connection, ticket, body.assignee, clock):
                hand_over(connection, settings, ticket, clock)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/reminder")
    def remind(ticket: TicketId, body: bodies.SetReminder) -> Ticket:
        """Take the ticket off the work list until a time. It returns earlier if the customer writes, or if
        one of its deadlines is at risk."""
        with write_transaction(engine) as connection:
            refuse_changed(
                connection, ticket, lock_current_ticket(connection, ticket), body.seen or bodies.Seen()
            )
            set_reminder(connection, ticket, body.at, clock)
            return read_ticket(connection, ticket, clock())

    @routes.post("/{ticket}/notes", status_code=201)
    def note(
        ticket: TicketId, body: bodies.AddNote, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Add an internal note. No customer sees it, and it does not count as a response."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            ticket = lock_current_ticket(connection, ticket).ticket
            at = clock() if body.at is None else body.at
            is_new = add_note(connection, ticket, body.text or "", at, key, files)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/viewers", status_code=201)
    def report(ticket: TicketId, body: bodies.ReportViewer, response: Response) -> list[Viewer]:
        """Report that the person in the Garant-Author header is viewing the ticket. Repeat the call every 5
        seconds. Answers with all current viewers."""
        person = current_author()
        if person is None:
            raise InvalidRequest("the Garant-Author header must name who is viewing the ticket")
        with write_transaction(engine) as connection:
            ticket, now = follow_move(connection, ticket), clock()
            is_news = report_viewer(connection, ticket, person, now, is_typing=body.is_typing)
            response.status_code = 201 if is_news else 200
            return list_viewers(connection, ticket, now)

    @routes.post("/{ticket}/work", status_code=201)
    def log_work(
        ticket: TicketId, body: bodies.LogWork, response: Response, key: IdempotencyKey = None
    ) -> LoggedWork:
        """Log time on a ticket. Without an entry id or idempotency key, each call adds a new entry. A day
        outside the service of a subscription with a quota is refused."""
        with write_transaction(engine) as connection:
            row = lock_current_ticket(connection, ticket)
            ticket = row.ticket
            entry, is_new = ticket_commands.log_work(
                connection, ticket, body.entry, body.minutes, body.at, clock, key
            )
            if is_new:  # a late retry must not undo a correction
                ticket_commands.describe_work(connection, ticket, entry, body.description)
                if body.kind is not None:
                    record_event(
                        connection, events.TicketClassified(row.account, ticket, body.kind, clock()), clock
                    )
            return answer_work(connection, ticket, entry, response, is_new)

    @routes.post("/{ticket}/work/corrections", status_code=201)
    def correct_work(
        ticket: TicketId, body: bodies.CorrectWork, response: Response, key: IdempotencyKey = None
    ) -> LoggedWork:
        """Replace a work entry's minutes, date and description. To cancel it, set 0 minutes."""
        with write_transaction(engine) as connection:
            # In the ticket that it was moved to, the entries may have other numbers.
            _refuse_moved(ticket, lock_current_ticket(connection, ticket).ticket)
            is_retry = event_with_key(connection, key) is not None
            before = ticket_commands.list_work(connection, ticket).get(body.entry)
            is_new = ticket_commands.correct_work(
                connection, ticket, body.entry, body.minutes, body.at, clock, key
            )
            if "description" in body.model_fields_set and not is_retry:
                is_new |= ticket_commands.describe_work(connection, ticket, body.entry, body.description)
            return answer_work(
                connection, ticket, body.entry, response, is_new, before.at if before else None
            )

    @routes.post("/{ticket}/{change}", status_code=201)
    def change_status(
        ticket: TicketId,
        change: StatusChange,
        body: bodies.ChangeTicket,
        response: Response,
        key: IdempotencyKey = None,
    ) -> Ticket:
        """Close or reopen the ticket. Closing does not count as a response, so an unanswered ticket still
        needs one. Reopening sets no new deadline."""
        event = events.TicketClosed if change == "close" else events.TicketReopened
        return record(ticket, response, key, body.at, event)

    return routes
