"""The part of billing's HTTP API that is about emails with invoices and credit notes."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter, Query
from pydantic import BaseModel, Field
from sqlalchemy import Engine, Row

from services.billing.api_responses import Money
from services.billing.invoices.undelivered import list_undelivered, resend_document
from shared.database import Clock, read_transaction
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById


class UndeliveredResponse(BaseModel):
    kind: str = Field(description="invoice or credit-note")
    number: str
    account: str
    issued_on: date
    currency: str
    total: Money
    problem: str = Field(
        description="bounced, undeliverable (the mail server refused it for good), or `refused: ...` (the "
        "support service did)"
    )


class ResentResponse(BaseModel):
    number: str
    to: str = Field(description="The address that the customer has now")


def invoice_email_routes(engine: Engine, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["invoices"])

    @routes.get("/undelivered-invoices", responses=PAGED, response_model=list[UndeliveredResponse])
    def undelivered(page: Annotated[PageById, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists valid invoices and credit notes whose email bounced or was refused, by number."""
        with read_transaction(engine) as connection:
            found = list_undelivered(connection, page.after, page.limit + 1)
        return cut(found, page, lambda one: one.number)

    @routes.post("/invoices/{number}/resend", status_code=202)
    def resend(number: AnyId) -> ResentResponse:
        """Emails an invoice or credit note again, to the address that the customer has now."""
        return ResentResponse(number=number, to=resend_document(engine, number, clock))

    return routes
