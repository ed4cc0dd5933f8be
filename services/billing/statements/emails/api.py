"""The routes that show and set whether customers get the emails."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Connection, Engine, func, select

from garant.client.billing.customer_emails import CustomerEmailsResponse
from services.billing.customers.email_switches import read_switches, set_switch
from services.billing.tables import credit_queue, statement_queue
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.billing.customer_emails import SwitchCustomerEmails


def customer_email_routes(engine: Engine, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(prefix="/customer-emails", tags=["statements"])

    @routes.get("")
    def show_customer_emails() -> CustomerEmailsResponse:
        """Shows whether customers get their statements, and emails about credits."""
        with read_transaction(engine) as connection:
            return _describe(connection)

    @routes.put("")
    def switch_customer_emails(body: SwitchCustomerEmails) -> CustomerEmailsResponse:
        """Switches the emails on or off. None is sent for a month that ended before it was switched on."""
        with write_transaction(engine) as connection:
            if body.statements is not None:
                set_switch(connection, "statements", body.statements, clock())
            if body.credits is not None:
                set_switch(connection, "credits", body.credits, clock())
            return _describe(connection)

    return routes


def _describe(connection: Connection) -> CustomerEmailsResponse:
    switches, described = read_switches(connection), {}
    for kind, queue in (("statements", statement_queue), ("credits", credit_queue)):
        described[kind] = {"waiting": connection.scalar(select(func.count(queue.c.account.distinct())))}
        if row := switches.get(kind):
            described[kind] |= {"on": row.is_on, "changed_at": row.changed_at, "author": row.author}
    return CustomerEmailsResponse.model_validate(described)
