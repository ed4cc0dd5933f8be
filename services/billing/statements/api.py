"""The routes for an account's monthly statements, which the customer portal also uses."""

from __future__ import annotations

import asyncio
from datetime import date
from typing import Annotated

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine, select

from garant.choices import Language
from garant.client.billing.statements import GET_STATEMENT, ListedStatement
from services.billing.customers.parties import InvoicingRules
from services.billing.statements.months import read_account_months
from services.billing.statements.pdf import render_statement
from services.billing.statements.sources import Sources
from services.billing.statements.statement import Statement, gather_statement
from services.billing.tables import sent_statements
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.web.api import AnyId, file_responses

MonthName = Annotated[str, Path(pattern=r"^[12][0-9]{3}-(0[1-9]|1[0-2])$", examples=["2027-01"])]


def statement_routes(engine: Engine, rules: InvoicingRules, sources: Sources, clock: Clock) -> APIRouter:
    """Builds the routes for an account's statements. They return only what the customer may see."""
    routes = APIRouter(prefix="/accounts/{account}/statements", tags=["statements"])
    # Limit the requests that wait for figures or the typesetter, so that the consumer still gets threads.
    gathering, typesetting = asyncio.Semaphore(4), asyncio.Semaphore(1)

    @routes.get("")
    def list_statements(account: AnyId) -> list[ListedStatement]:
        """Lists the months in which the account had a subscription, the newest first."""
        with read_transaction(engine) as connection:
            known = read_account_months(connection, account)
            sent = set(connection.scalars(select(sent_statements.c.month).filter_by(account=account)))
        today = local_date(clock(), known.versions.zone)
        return [
            ListedStatement(
                month=f"{one:%Y-%m}", provisional=not known.is_final(one, today), was_sent=one in sent
            )
            for one in known.until(today)
        ]

    @routes.get("/{month}", response_model=GET_STATEMENT.answer)
    async def show_statement(account: AnyId, month: MonthName) -> Statement:
        """Shows a monthly statement's figures. Responds with 503 while they would be incomplete."""
        first_day = date.fromisoformat(f"{month}-01")
        async with gathering:
            return await gather_statement(engine, rules, sources, account, first_day, clock)

    @routes.get("/{month}/pdf", response_class=Response, responses=file_responses("application/pdf"))
    async def show_statement_pdf(
        account: AnyId,
        month: MonthName,
        language: Annotated[Language | None, Query(description="The customer's if left out")] = None,
    ) -> Response:
        """Returns a monthly statement as a PDF. Responds with 503 while it would be incomplete."""
        statement = await show_statement(account, month)
        async with typesetting:
            pdf = await asyncio.to_thread(render_statement, statement, language or statement.language)
        headers = {"Content-Disposition": f'inline; filename="statement-{month}.pdf"'}
        return Response(pdf, media_type="application/pdf", headers=headers)

    return routes
