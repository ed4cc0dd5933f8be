"""The API's routes about emails that came in: find them, release them from quarantine, split or erase
them."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine, Row

from garant.client.support.inbox import (
    DiscardedEmails,
    ErasedMessage,
    Message,
    MessageWithFiles,
    MessageWithText,
    QuarantinedAccount,
)
from garant.client.support.tickets import Ticket
from garant.time import DAY
from services.support.email.reading.attachments import download_attachment
from services.support.email.reading.forwards import find_forwarded_sender
from services.support.email.reading.own_addresses import is_staff
from services.support.email.reading.received_emails import get_message, read_raw_message, with_files
from services.support.inbox import email_commands
from services.support.inbox.store import list_messages, list_quarantine, list_quarantined_accounts
from services.support.settings import SupportSettings
from services.support.tickets.people.erase_contact import erase_message
from services.support.tickets.ticket_queries import read_ticket
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.inbox import DiscardEmail, DiscardSender, MessageFilter, ReleaseEmail, SplitEmail

MessageNumber = Annotated[int, Path(ge=1, le=2**53)]


def message_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes about every email."""
    routes = APIRouter(prefix="/messages", tags=["emails"])

    @routes.get("", response_model=list[Message])
    def list_all(wanted: Annotated[MessageFilter, Query()]) -> list[Row[Any]]:
        """Every email that ever came in and matches everything given, the latest first, with what became of
        it. For the next page give the number of the last one as `before`."""
        with read_transaction(engine) as connection:
            return list_messages(connection, wanted)

    @routes.get("/{message}")
    def show(message: MessageNumber) -> MessageWithFiles:
        """One email with its text, and a list of its files."""
        with read_transaction(engine) as connection:
            email = with_files(connection, get_message(connection, message))
        if is_staff((email.sender or "").lower(), settings):
            email.forwarded_sender = find_forwarded_sender(email.text or "")
        return email

    @routes.get("/{message}/attachments/{number}", response_class=Response)
    def download(message: MessageNumber, number: Annotated[int, Path(ge=1, le=1_000)]) -> Response:
        """One of these files. Nobody has checked it: don't let a browser show it as a page."""
        with read_transaction(engine) as connection:
            return download_attachment(read_raw_message(connection, message), number)

    @routes.post("/{message}/split", status_code=201)
    def split(message: MessageNumber, body: SplitEmail, response: Response) -> Ticket:
        """An email that joined a ticket asks for something else, or was added to the wrong one: it gets a
        ticket of its own, received when the email was."""
        with write_transaction(engine) as connection:
            ticket, is_new = email_commands.split_email(connection, settings, message, body.severity, clock)
            response.status_code = 201 if is_new else 200
            return read_ticket(connection, ticket, clock())

    @routes.delete("/{message}")
    def erase(message: MessageNumber) -> ErasedMessage:
        """Erase what an email says and who wrote it; that there was one stays."""
        return ErasedMessage(message=message, left_on_disk=not erase_message(engine, message, clock))

    return routes


def quarantine_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes about emails that wait for a person."""
    routes = APIRouter(prefix="/quarantine", tags=["quarantine"])

    @routes.get("", response_model=list[MessageWithText])
    def list_all(automatic: bool | None = None) -> list[Row[Any]]:
        """Emails that need a decision by staff, at most 500: first those that people wrote, then automatic
        ones, each the oldest first. `automatic` asks for one of the two."""
        with read_transaction(engine) as connection:
            return list_quarantine(connection, automatic=automatic)

    @routes.get("/accounts")
    def list_accounts() -> list[QuarantinedAccount]:
        """The customers for whom an email of the last 24 hours waits, going by its unverified sender."""
        with read_transaction(engine) as connection:
            return list_quarantined_accounts(connection, clock() - DAY)

    @routes.post("/discard")
    def discard_sender(body: DiscardSender) -> DiscardedEmails:
        """Discard everything in quarantine from this address, and say why. It is kept, and can be released
        later."""
        with write_transaction(engine) as connection:
            count = email_commands.discard_sender(connection, body.sender, body.reason, clock)
        return DiscardedEmails(discarded=count)

    @routes.post("/{message}/release", status_code=201, response_model=MessageWithText)
    def release(message: MessageNumber, body: ReleaseEmail, response: Response) -> Row[Any]:
        """Vouch for an email: it opens a ticket, or joins the one that it is about. The time for the first
        response runs from when our server received the email, not from now. Automatic and discarded emails
        can be released, too."""
        with write_transaction(engine) as connection:
            _, is_new = email_commands.release_email(
                connection, settings, message, clock, **body.model_dump()
            )
            response.status_code = 201 if is_new else 200
            return get_message(connection, message)

    @routes.post("/{message}/discard", response_model=MessageWithText)
    def discard(message: MessageNumber, body: DiscardEmail) -> Row[Any]:
        """Say why nobody answers this email. It is kept, not deleted."""
        with write_transaction(engine) as connection:
            email_commands.discard_email(connection, message, body.reason, clock)
            return get_message(connection, message)

    return routes
