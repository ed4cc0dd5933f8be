"""The routes that switch statement and credit emails on or off, and that correct sent statements."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import APIRouter, Query
from msgspec import json
from sqlalchemy import Connection, Engine, Row, Text, cast, func, select

from garant.client.billing.customer_emails import CustomerEmailsResponse
from garant.client.billing.statements import DecidedStatements, OutdatedStatement
from services.billing.customers.email_switches import read_switches, set_switch
from services.billing.statements.emails.store import decide_corrections
from services.billing.tables import credit_queue, sent_statements, statement_queue
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.billing.customer_emails import ChooseStatements, SwitchCustomerEmails
from shared.web.paging import PAGED, CutPage, PageById


def customer_email_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(prefix="/customer-emails", tags=["statements"])

    @routes.get("")
    def show_customer_emails() -> CustomerEmailsResponse:
        """Shows whether customers get their statements, and emails about credits."""
        with read_transaction(engine) as connection:
            return _describe(connection)

    @routes.put("")
    def switch_customer_emails(body: SwitchCustomerEmails) -> CustomerEmailsResponse:
        """Switches statement and credit emails on or off. No email is sent for a month that ended before the
        emails were switched on."""
        with write_transaction(engine) as connection:
            if body.statements is not None:
                set_switch(connection, "statements", body.statements, clock())
            if body.credits is not None:
                set_switch(connection, "credits", body.credits, clock())
            return _describe(connection)

    @routes.get("/outdated-statements", responses=PAGED)
    def list_outdated(page: Annotated[PageById, Query()], cut: CutPage) -> list[OutdatedStatement]:
        """Lists the sent statements whose SLA results, termination rights or amounts have changed."""
        c = sent_statements.c
        id = c.account + "/" + func.substr(cast(c.month, Text), 1, 7)
        query = select(sent_statements).where(c.outdated_at > 0, id > page.after).order_by(id)
        with read_transaction(engine) as connection:
            found = [*map(_describe_outdated, connection.execute(query.limit(page.limit + 1)))]
        return list(cut(found, page, lambda last: last.statement))

    def decide(body: ChooseStatements, *, send: bool) -> DecidedStatements:
        with write_transaction(engine) as connection:
            rows = decide_corrections(connection, body, clock(), send=send)
        return DecidedStatements(statements=[*map(_describe_outdated, rows)])

    @routes.post("/outdated-statements/send")
    def send_corrections(body: ChooseStatements) -> DecidedStatements:
        """Queues the corrected statements, even if monthly emails are off. Repeating this changes nothing."""
        return decide(body, send=True)

    @routes.post("/outdated-statements/dismiss")
    def dismiss_corrections(body: ChooseStatements) -> DecidedStatements:
        """Removes outdated statements from the list without sending corrections, until they change again."""
        return decide(body, send=False)

    return routes


def _describe_outdated(row: Row[Any]) -> OutdatedStatement:
    month = f"{row.month:%Y-%m}"
    fields = {"statement": f"{row.account}/{month}", "month": month, "changes": json.decode(row.changes)}
    return OutdatedStatement.model_validate(row._asdict() | fields)


def _describe(connection: Connection) -> CustomerEmailsResponse:
    switches, described = read_switches(connection), {}
    for kind, queue in (("statements", statement_queue), ("credits", credit_queue)):
        described[kind] = {"waiting": connection.scalar(select(func.count(queue.c.account.distinct())))}
        if row := switches.get(kind):
            described[kind] |= {"on": row.is_on, "changed_at": row.changed_at, "author": row.author}
    return CustomerEmailsResponse.model_validate(described)
