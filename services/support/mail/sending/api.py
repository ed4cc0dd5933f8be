"""The API's routes about emails that we send."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine

from garant.client.fields import ID
from garant.client.support.outbox import DeliveryState, EmailWithText, ListedEmail
from services.support.mail.reading.attachments import download_attachment
from services.support.mail.sending import outbox
from services.support.mail.sending.sending_limits import BULK_ORDER, fit_into_budget
from services.support.mail.servers.options import SendingLimits
from shared.database import Clock, read_transaction, write_transaction
from shared.web.api import file_responses

EmailId = Annotated[str, Path(max_length=300, pattern=r"^[!-~]+$")]


def outbox_routes(engine: Engine, clock: Clock, daily_limit: int = 0) -> APIRouter:
    """Build the outbox's routes. `daily_limit` is the relay's limit of emails a day, or 0 for no limit."""
    routes = APIRouter(tags=["outbox"])

    def read_email(email: str) -> EmailWithText:
        with read_transaction(engine) as connection:
            return outbox.with_text(outbox.get_email(connection, email, with_files=False))

    @routes.get("/outbox")
    def list_emails(
        state: DeliveryState | None = None,
        account: Annotated[str | None, Query(pattern=ID)] = None,
        limit: Annotated[int, Query(ge=1, le=1_000)] = 100,
    ) -> list[ListedEmail]:
        """List the outgoing emails that match all given filters, newest first."""
        with read_transaction(engine) as connection:
            emails = outbox.list_emails(connection, state and [state], account, limit)
            limits = SendingLimits(daily_limit)
            used_up = [one for one in BULK_ORDER if not fit_into_budget(connection, limits, clock(), one, 1)]
        for email in emails:
            if email.state == "waiting" and any(email.purpose in purposes for purposes in used_up):
                email.reason = email.reason or "over the daily budget; see GARANT_SUPPORT_SMTP_DAILY_LIMIT"
        return emails

    @routes.get(
        "/outbox/{email:path}/attachments/{number}", response_class=Response, responses=file_responses("*/*")
    )
    def download(email: EmailId, number: Annotated[int, Path(ge=1, le=1_000)]) -> Response:
        """One of the files that went with an email."""
        with read_transaction(engine) as connection:
            return download_attachment(outbox.get_email(connection, email).data or b"", number)

    @routes.get("/outbox/{email:path}")
    def show_email(email: EmailId) -> EmailWithText:
        """One email with its text."""
        return read_email(email)

    @routes.post("/outbox/{email:path}/resend")
    def resend_email(email: EmailId) -> EmailWithText:
        """Resend a rejected or bounced email."""
        with write_transaction(engine) as connection:
            outbox.resend_email(connection, email, clock)
        return read_email(email)

    @routes.post("/outbox/{email:path}/give-up")
    def give_up_email(email: EmailId) -> EmailWithText:
        """Take a refused or bounced email off the work list, because the recipient was informed in another
        way or does not need the email."""
        with write_transaction(engine) as connection:
            outbox.give_up_email(connection, email)
        return read_email(email)

    return routes
