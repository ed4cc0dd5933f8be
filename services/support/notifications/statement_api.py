"""The routes that billing needs for statements, and for the emails with them and about credits."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from services.support.notifications.customer_emails import queue_credit_emails, queue_statement_emails
from services.support.settings import SupportSettings
from services.support.tables import tickets
from services.support.tickets.customer_thread import read_own_subjects
from shared.contracts.support.notifications import QueuedEmails
from shared.contracts.support.requests.customer_emails import CreditEmail, StatementEmail
from shared.database import Clock, read_transaction, write_transaction
from shared.web.api import AnyId


def statement_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["notifications"])

    @routes.get("/accounts/{account}/ticket-subjects")
    def subjects(account: AnyId, ticket: Annotated[list[AnyId], Query(max_length=100)]) -> dict[str, str]:
        """The subjects of those of the tickets that belong to the account and have one. One that was
        withdrawn may have moved to another customer, and is left out. `ticket` may be repeated."""
        c = tickets.c
        query = select(tickets).where(c.account == account, c.ticket.in_(ticket), c.status != "withdrawn")
        with read_transaction(engine) as connection:
            return read_own_subjects(connection, account, connection.execute(query).all())

    @routes.post("/statement-emails")
    def queue_statement(body: StatementEmail) -> QueuedEmails:
        """Email a statement to the contacts who read its language. Each gets that of a month once."""
        with write_transaction(engine) as connection:
            return queue_statement_emails(connection, settings, body, clock())

    @routes.post("/credit-emails")
    def queue_credits(body: CreditEmail) -> QueuedEmails:
        """Email an account's contacts what is new about its credits."""
        with write_transaction(engine) as connection:
            return queue_credit_emails(connection, settings, body, clock())

    return routes
