"""The part of billing's HTTP API that says which VAT follows from a customer's country."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from pydantic import BaseModel, Field
from sqlalchemy import Engine

from services.billing.customers.parties import InvoicingRules, Party
from services.billing.customers.seller.store import current_seller, has_seller
from services.billing.customers.vat import rate_on
from shared.calendar import local_date
from shared.database import Clock, read_transaction


class VatRateResponse(BaseModel):
    percent: str | None = Field(description="null: invoices have no VAT, wherever the customer is")


def vat_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["customers"])

    @routes.get("/vat")
    def vat_rate(country: Annotated[str, Query(pattern="^[A-Z]{2}$")]) -> VatRateResponse:
        """Shows today's rate of VAT for a customer in a country."""
        with read_transaction(engine) as connection:
            is_invoiced = not rules.credits_only and has_seller(connection, rules)
            seller = current_seller(connection, rules) if is_invoiced else None
        rates = seller.rates_for(Party.model_construct(country=country)) if seller else ()
        return VatRateResponse(percent=rate_on(rates, local_date(clock(), rules.zone)))

    return routes
