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
from services.support.mail.reading.attachments import download_attachment
from services.support.mail.reading.forwards import find_forwarded_sender
from services.support.mail.reading.own_addresses import is_staff
from services.support.mail.reading.received_emails import get_message, read_raw_message, with_files
from services.support.settings import SupportSettings
from services.support.tickets.erasure.erase_contact import erase_message
from services.support.tickets.inbox import email_commands
from services.support.tickets.inbox.store import list_messages, list_quarantine, list_quarantined_accounts
from services.support.tickets.ticket_queries import read_ticket
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.inbox import DiscardEmail, DiscardSender, MessageFilter, ReleaseEmail, SplitEmail
from shared.web.api import file_responses

MessageNumber = Annotated[int, Path(ge=1, le=2**53)]


def message_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(prefix="/messages", tags=["emails"])

    @routes.get("", response_model=list[Message])
    def list_all(wanted: Annotated[MessageFilter, Query()]) -> list[Row[Any]]:
        """List the received emails that match all given filters, newest first, with what became of each. For
        the next page, pass the number of the last email as `before`."""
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

    @routes.get("/{message}/attachments/{number}", response_class=Response, responses=file_responses("*/*"))
    def download(message: MessageNumber, number: Annotated[int, Path(ge=1, le=1_000)]) -> Response:
        """Download an attachment of an email. It is not scanned, so don't let a browser show it as a page."""
        with read_transaction(engine) as connection:
            return download_attachment(read_raw_message(connection, message), number)

    @routes.post("/{message}/split", status_code=201)
    def split(message: MessageNumber, body: SplitEmail, response: Response) -> Ticket:
        """Move an email out of its ticket into a new ticket, because it asks for something else or was added
        to the wrong ticket. The new ticket counts as received when the email was."""
        with write_transaction(engine) as connection:
            ticket, is_new = email_commands.split_email(connection, settings, message, body.severity, clock)
            response.status_code = 201 if is_new else 200
            return read_ticket(connection, ticket, clock())

    @routes.delete("/{message}")
    def erase(message: MessageNumber) -> ErasedMessage:
        """Erase an email's content and sender. The record that an email was received is kept."""
        return ErasedMessage(message=message, left_on_disk=not erase_message(engine, message, clock))

    return routes


def quarantine_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(prefix="/quarantine", tags=["quarantine"])

    @routes.get("", response_model=list[MessageWithText])
    def list_all(automatic: bool | None = None) -> list[Row[Any]]:
        """List up to 500 emails that need a decision by staff: first those that people wrote, then automatic
        ones, each oldest first. Set `automatic` to list only one of these groups."""
        with read_transaction(engine) as connection:
            return list_quarantine(connection, automatic=automatic)

    @routes.get("/accounts")
    def list_accounts() -> list[QuarantinedAccount]:
        """List the customers with a quarantined email from the last 24 hours. Senders may be forged."""
        with read_transaction(engine) as connection:
            return list_quarantined_accounts(connection, clock() - DAY)

    @routes.post("/discard")
    def discard_sender(body: DiscardSender) -> DiscardedEmails:
        """Discard all quarantined emails from an address, with a reason. They are kept, and can be released
        later."""
        with write_transaction(engine) as connection:
            count = email_commands.discard_sender(connection, body.sender, body.reason, clock)
        return DiscardedEmails(discarded=count)

    @routes.post("/{message}/release", status_code=201, response_model=MessageWithText)
    def release(message: MessageNumber, body: ReleaseEmail, response: Response) -> Row[Any]:
        """Release an email from quarantine, so that it opens a ticket or joins the ticket that it is about.
        The time for the first response runs from when our server received the email, not from now. Automatic
        and discarded emails can be released, too."""
        with write_transaction(engine) as connection:
            _, is_new = email_commands.release_email(
                connection, settings, message, clock, **body.model_dump()
            )
            response.status_code = 201 if is_new else 200
            return get_message(connection, message)

    @routes.post("/{message}/discard", response_model=MessageWithText)
    def discard(message: MessageNumber, body: DiscardEmail) -> Row[Any]:
        """Discard a quarantined email, with a reason. The email is kept, not deleted."""
        with write_transaction(engine) as connection:
            email_commands.discard_email(connection, message, body.reason, clock)
            return get_message(connection, message)

    return routes
