"""The API's routes about tickets: open them, record what happens to them, read them.

Routes that record an event answer 201 where it was new, 200 where it was known. What is done to a ticket that
was moved is done to the one that it is now, unless it could hit something else there.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Annotated, Literal

from fastapi import APIRouter, Path, Query, Response
from msgspec.structs import replace
from pydantic import AfterValidator, Base64Bytes, BaseModel, Field, StringConstraints, model_validator
from sqlalchemy import Connection, Engine

from services.support.api_fields import ID, EmailAddress, Id, Line, RequestBody, RequestTime, StaffId
from services.support.email.compose_email import AttachedFile
from services.support.email.encoded_words import sanitize_header
from services.support.email.outbox import ListedEmail
from services.support.settings import SupportSettings
from services.support.tickets import ticket_commands
from services.support.tickets.find_tickets import TicketCounts, TicketFilter, count_tickets, list_tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.move_ticket import merge_tickets, reassign_ticket
from services.support.tickets.notes import add_note, download_note_attachment
from services.support.tickets.participants import choose_participant
from services.support.tickets.remaining_quota import work_has_quota
from services.support.tickets.replies import answer_ticket
from services.support.tickets.requester import contact_of_account, find_requester
from services.support.tickets.ticket_events import (
    NewTicket,
    follow_move,
    lock_current_ticket,
    open_ticket,
    opening_note,
    record_event,
)
from services.support.tickets.ticket_queries import Ticket, TicketDetails, read_ticket, read_ticket_details
from services.support.tickets.viewers import Viewer, list_viewers, report_viewer
from services.support.tickets.worklist import (
    OpenTickets,
    Worklist,
    read_open_tickets,
    read_undelivered,
    read_worklist,
)
from shared import events
from shared.author import current_author
from shared.database import Clock, read_transaction, write_transaction
from shared.errors import Conflict, InvalidRequest
from shared.http import IdempotencyKey
from shared.time import Instant

TicketId = Annotated[str, Path(pattern=ID)]
StatusChange = Literal["close", "reopen", "withdraw"]
_STATUS_EVENTS: dict[
    StatusChange, type[events.TicketClosed | events.TicketReopened | events.TicketWithdrawn]
] = {
    "close": events.TicketClosed,
    "reopen": events.TicketReopened,
    "withdraw": events.TicketWithdrawn,
}
Minutes = Annotated[int, Field(ge=0, le=100_000, strict=True)]


def _refuse_moved(ticket: str, current: str) -> None:
    """Raises Conflict where `ticket` has become another one, the `current`."""
    if current != ticket:
        raise Conflict(f"ticket {ticket} is now {current}: check there whether this still applies")


def _check_not_blank(text: str) -> str:
    if not text.strip():
        raise ValueError("there is no text; leave the field out where there is nothing to say")
    return text


LongText = Annotated[
    str, StringConstraints(max_length=100_000, pattern=r"^[^\x00]*$"), AfterValidator(_check_not_blank)
]


class NewAttachment(RequestBody):
    """A file. The end of its name says what kind of file it is."""

    name: Annotated[str, StringConstraints(min_length=1, max_length=300), AfterValidator(sanitize_header)]
    content: Base64Bytes


Attachments = Annotated[list[NewAttachment], Field(max_length=100)]


class OpenTicket(RequestBody):
    """A ticket to open, for what did not come by email."""

    account: Id
    subscription: Id | None = Field(
        default=None, description="By default the contact's, or the active one that began first"
    )
    severity: events.Severity
    kind: events.TicketKind = "unclassified"
    received_at: RequestTime | None = Field(default=None, description="When it reached you; by default now")
    contact: Id | None = Field(default=None, description="Who asks; needed to answer in writing")
    subject: Line | None = None
    text: LongText | None = Field(default=None, description="What was said, as a note")
    attachments: Attachments = Field(default=[], description="Files to keep with that note")
    ticket: Id | None = Field(default=None, description="An id of your own; by default the next number")
    acknowledge: bool = Field(
        default=True, description="Email the contact when the first response is due, once that is known"
    )


class ChangeTicket(RequestBody):
    """`at`: when it happened, by default now."""

    at: RequestTime | None = None


class ClassifyTicket(ChangeTicket):
    """What kind of ticket it is: only work on tickets of the kind `account` counts towards the quota."""

    kind: events.TicketKind


class ChangeSeverity(ChangeTicket):
    """The severity from `at` on. A higher one can only bring the deadline forward, a lower one only move it
    back."""

    severity: events.Severity


class Respond(ChangeTicket):
    """A response by a person. A `text` is emailed to the person who asked, now; without one it is only
    recorded that somebody answered, at `at`."""

    text: LongText | None = None
    attachments: Attachments = Field(default=[], description="Files to send with it")
    copies_to: list[EmailAddress] | None = Field(
        default=None,
        max_length=50,
        description="Exactly who else gets the text, each in an email of their own; by default the ticket's "
        "`copies_to`",
    )

    @model_validator(mode="after")
    def _text_is_sent_now(self) -> Respond:
        if self.text is not None and self.at is not None:
            raise ValueError(
                "a text goes out now: leave `at` out, or leave the text out if you answered before"
            )
        if self.text is None and (self.attachments or self.copies_to):
            raise ValueError("attachments and copies need a text that goes out")
        return self


class ChooseParticipant(RequestBody):
    """Whether one of the ticket's `others` gets its replies from now on."""

    address: EmailAddress
    gets_replies: bool


class LogWork(ChangeTicket):
    """Minutes of work, done at `at`. `entry` is an id of your own; by default the next number."""

    entry: Id | None = None
    minutes: Minutes


class CorrectWork(ChangeTicket):
    """What a work entry says from now on; without `at` its date stays."""

    entry: Id
    minutes: Minutes


class ReassignTicket(RequestBody):
    """The account that the ticket really belongs to."""

    account: Id
    subscription: Id | None = Field(
        default=None, description="By default the contact's, or the active one that began first"
    )
    contact: Id | None = None


class MergeTickets(RequestBody):
    """Another ticket of the same customer, about the same matter."""

    ticket: Id


class AddNote(ChangeTicket):
    """What happened at `at`, or what colleagues should know: a text, files, or both."""

    text: LongText | None = None
    attachments: Attachments = Field(default=[])

    @model_validator(mode="after")
    def _check_not_empty(self) -> AddNote:
        if self.text is None and not self.attachments:
            raise ValueError("write a text, or attach a file")
        return self


class ReportViewer(RequestBody):
    """Whether the person types an answer."""

    is_typing: bool = False


class AssignTicket(RequestBody):
    """Who takes care of the ticket; null: nobody yet."""

    assignee: StaffId | None = None


class Limits(BaseModel):
    """What requests may hold."""

    max_attachment_bytes: int = Field(description="How large the files of an answer or a note may be in all")


class LoggedWork(Ticket):
    """A ticket, and the entry that was logged."""

    entry: str
    has_quota: bool = Field(
        default=True, description="Whether the terms give a quota in the year of the work"
    )


def _logged_work(connection: Connection, ticket: Ticket, entry: str) -> LoggedWork:
    has_quota = work_has_quota(connection, ticket.subscription, ticket.ticket, entry)
    return LoggedWork(entry=entry, has_quota=has_quota, **dict(ticket))


def ticket_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes that open, change and show tickets."""
    routes = APIRouter(prefix="/tickets", tags=["tickets"])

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
        """Record the event that `make_event` makes from account, ticket and instant."""
        with write_transaction(engine) as connection:
            row = lock_current_ticket(connection, ticket)
            event = make_event(row.account, row.ticket, clock() if at is None else Instant(at))
            return answer(connection, row.ticket, response, record_event(connection, event, clock, key))

    def read_files(attachments: Sequence[NewAttachment]) -> tuple[AttachedFile, ...]:
        size, most = sum(len(one.content) for one in attachments), settings.max_attachment_bytes
        if size > most:
            raise InvalidRequest(f"the attachments total {size:,} bytes; the limit is {most:,}")
        return tuple(AttachedFile(one.name, one.content) for one in attachments)

    @routes.get("")
    def list_all(wanted: Annotated[TicketFilter, Query()]) -> list[Ticket]:
        """The tickets that match everything given, the newest received first. For the next page give the last
        one as `before`."""
        with read_transaction(engine) as connection:
            return list_tickets(connection, wanted, clock())

    @routes.get("/{ticket}")
    def show(ticket: TicketId) -> TicketDetails:
        """One ticket with its work, events and emails."""
        with read_transaction(engine) as connection:
            return read_ticket_details(connection, settings, ticket, clock())

    @routes.post("", status_code=201)
    def open_(body: OpenTicket, response: Response, key: IdempotencyKey = None) -> Ticket:
        """Open a ticket. The time for the first response runs from `received_at`."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            contact = contact_of_account(connection, body.account, body.contact)
            received_at = clock() if body.received_at is None else body.received_at
            requester = find_requester(connection, settings, body.account, contact, received_at)
            if body.subscription is not None:
                requester = replace(requester, subscription=body.subscription)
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
    def respond(ticket: TicketId, body: Respond, response: Response, key: IdempotencyKey = None) -> Ticket:
        """Record a response by a person; with a text it is emailed, too. Of several responses the earliest
        counts. The same text goes out once, or once for each key."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            ticket = lock_current_ticket(connection, ticket).ticket
            if body.text is not None:
                is_new = answer_ticket(
                    connection, settings, ticket, body.text, clock, key, files, body.copies_to
                )
            else:
                is_new = ticket_commands.record_response(connection, ticket, body.at, clock, key)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/participants")
    def choose(ticket: TicketId, body: ChooseParticipant) -> TicketDetails:
        """Stop or start sending replies to somebody in the ticket. Later emails don't change that."""
        with write_transaction(engine) as connection:
            _refuse_moved(ticket, lock_current_ticket(connection, ticket).ticket)
            choose_participant(connection, settings, ticket, body.address, gets_replies=body.gets_replies)
            return read_ticket_details(connection, settings, ticket, clock())

    @routes.post("/{ticket}/kind", status_code=201)
    def classify(
        ticket: TicketId, body: ClassifyTicket, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Set the kind of ticket. It applies to all work on the ticket."""
        return record(
            ticket, response, key, body.at, lambda a, t, at: events.TicketClassified(a, t, body.kind, at)
        )

    @routes.post("/{ticket}/severity", status_code=201)
    def change_severity(
        ticket: TicketId, body: ChangeSeverity, response: Response, key: IdempotencyKey = None
    ) -> Ticket:
        """Change the severity."""
        return record(
            ticket, response, key, body.at, lambda a, t, at: events.SeverityChanged(a, t, body.severity, at)
        )

    @routes.post("/{ticket}/assign", status_code=201)
    def assign(ticket: TicketId, body: ReassignTicket, response: Response) -> Ticket:
        """Give the ticket to the account that it belongs to. As events keep their account, a new ticket is
        opened for that account, received when this one was, and this one is withdrawn. Answers with the new
        ticket."""
        with write_transaction(engine) as connection:
            new_ticket, is_new = reassign_ticket(
                connection, settings, ticket, body.account, body.subscription, body.contact, clock
            )
            return answer(connection, new_ticket, response, is_new)

    @routes.post("/{ticket}/merge", status_code=201)
    def merge(ticket: TicketId, body: MergeTickets, response: Response) -> Ticket:
        """Make one ticket of two. The one whose first response is due first stays, or else the older one; the
        other is withdrawn, and its emails, notes and work move. Answers with the one that stays."""
        with write_transaction(engine) as connection:
            stays, is_new = merge_tickets(connection, ticket, body.ticket, clock)
            return answer(connection, stays, response, is_new)

    @routes.post("/{ticket}/assignee", status_code=201)
    def assign_to_person(ticket: TicketId, body: AssignTicket, response: Response) -> Ticket:
        """Say who of our staff takes care of the ticket."""
        with write_transaction(engine) as connection:
            ticket = lock_current_ticket(connection, ticket).ticket
            is_new = ticket_commands.assign_ticket(connection, ticket, body.assignee, clock)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/notes", status_code=201)
    def note(ticket: TicketId, body: AddNote, response: Response, key: IdempotencyKey = None) -> Ticket:
        """Write something down about the ticket. No customer sees it, and it is no response."""
        files = read_files(body.attachments)
        with write_transaction(engine) as connection:
            ticket = lock_current_ticket(connection, ticket).ticket
            at = clock() if body.at is None else body.at
            is_new = add_note(connection, ticket, body.text or "", at, key, files)
            return answer(connection, ticket, response, is_new)

    @routes.post("/{ticket}/viewers", status_code=201)
    def report(ticket: TicketId, body: ReportViewer, response: Response) -> list[Viewer]:
        """Say that somebody (the header Garant-Author) looks at the ticket, again every 5 seconds. Answers
        with everybody who does."""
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
        ticket: TicketId, body: LogWork, response: Response, key: IdempotencyKey = None
    ) -> LoggedWork:
        """Log time spent on a ticket. Without an entry or a key each call is work of its own."""
        with write_transaction(engine) as connection:
            ticket = lock_current_ticket(connection, ticket).ticket
            entry, is_new = ticket_commands.log_work(
                connection, ticket, body.entry, body.minutes, body.at, clock, key
            )
            return _logged_work(connection, answer(connection, ticket, response, is_new), entry)

    @routes.post("/{ticket}/work/corrections", status_code=201)
    def correct_work(
        ticket: TicketId, body: CorrectWork, response: Response, key: IdempotencyKey = None
    ) -> LoggedWork:
        """Replace minutes and date of an entry. To take it back, correct it to 0 minutes."""
        with write_transaction(engine) as connection:
            # There its entries may have other numbers.
            _refuse_moved(ticket, lock_current_ticket(connection, ticket).ticket)
            is_new = ticket_commands.correct_work(
                connection, ticket, body.entry, body.minutes, body.at, clock, key
            )
            return _logged_work(connection, answer(connection, ticket, response, is_new), body.entry)

    @routes.post("/{ticket}/{change}", status_code=201)
    def change_status(
        ticket: TicketId,
        change: StatusChange,
        body: ChangeTicket,
        response: Response,
        key: IdempotencyKey = None,
    ) -> Ticket:
        """Close the ticket, which is no response: an unanswered one still waits for it. Reopen a closed one,
        which gets no new deadline. Or withdraw it, because the customer did, or it was opened by mistake: no
        response is due any more."""

        def make_event(account: str, current: str, at: Instant) -> events.TicketEvent:
            if change == "withdraw":
                _refuse_moved(ticket, current)  # the customer still waits for what else is in that one
            return _STATUS_EVENTS[change](account, current, at)

        return record(ticket, response, key, body.at, make_event)

    return routes


def attachment_routes(engine: Engine, settings: SupportSettings) -> APIRouter:
    """The routes about files."""
    routes = APIRouter(tags=["tickets"])

    @routes.get("/limits")
    def limits() -> Limits:
        """How large attachments may be."""
        return Limits(max_attachment_bytes=settings.max_attachment_bytes)

    @routes.get("/notes/{note:path}/attachments/{number}", response_class=Response)
    def download(note: str, number: Annotated[int, Path(ge=1, le=1_000)]) -> Response:
        """One of the files of a note."""
        with read_transaction(engine) as connection:
            return download_note_attachment(connection, note, number)

    return routes


def worklist_routes(engine: Engine, clock: Clock) -> APIRouter:
    """The routes of the work list."""
    routes = APIRouter(tags=["work list"])

    @routes.get("/ticket-counts")
    def counts() -> TicketCounts:
        """How many tickets are open, and how many of them are yours, overdue, or waiting for the customer."""
        with read_transaction(engine) as connection:
            return count_tickets(connection, current_author(), clock())

    @routes.get("/worklist/tickets")
    def open_tickets() -> OpenTickets:
        """Only the tickets of the work list: those without a first response, and those that were answered."""
        with read_transaction(engine) as connection:
            return read_open_tickets(connection, clock())

    @routes.get("/worklist/emails")
    def undelivered_emails() -> list[ListedEmail]:
        """Only the emails of the work list: ours that did not arrive."""
        with read_transaction(engine) as connection:
            return read_undelivered(connection)

    @routes.get("/worklist")
    def worklist() -> Worklist:
        """What is due next, overdue tickets and those at risk first; quota left; what waits for a person."""
        with read_transaction(engine) as connection:
            return read_worklist(connection, clock())

    return routes
