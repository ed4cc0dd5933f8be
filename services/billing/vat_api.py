"""The part of billing's HTTP API that says which VAT follows from a customer's country."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from pydantic import BaseModel, Field

from services.billing.parties import InvoicingRules, Party, find_seller
from services.billing.vat import rate_on
from shared.calendar import local_date
from shared.database import Clock


class VatRateResponse(BaseModel):
    percent: str | None = Field(description="null: invoices have no VAT, wherever the customer is")


def vat_routes(rules: InvoicingRules, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["customers"])

    @routes.get("/vat")
    def vat_rate(country: Annotated[str, Query(pattern="^[A-Z]{2}$")]) -> VatRateResponse:
        """Shows today's rate of VAT for a customer in a country."""
        seller = None if rules.credits_only else find_seller(rules)
        rates = seller.rates_for(Party.model_construct(country=country)) if seller else ()
        return VatRateResponse(percent=rate_on(rates, local_date(clock(), rules.zone)))

    return routes
