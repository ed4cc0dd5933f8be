"""The part of billing's HTTP API that is about the seller."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date
from typing import Annotated

from fastapi import APIRouter, Body
from fastapi.exceptions import RequestValidationError
from sqlalchemy import Connection, Engine, select
from stdnum import iban

from garant.client.billing.customers import SWISS
from garant.client.billing.seller import (
    CurrenciesResponse,
    IbanChange,
    IssuerChoice,
    Seller,
    SellerPreviewResponse,
    SellerResponse,
)
from garant.errors import Conflict
from garant.time import Instant, format_instant
from services.billing.customers.parties import SELLER_SETTING, InvoiceBlocked, InvoicingRules, iso_country
from services.billing.customers.seller.store import (
    LATEST,
    current_seller,
    store_seller,
    with_chosen_issuer,
)
from services.billing.invoices.seller_preview import SellerPreview, preview_seller
from services.billing.subscriptions.currencies import (
    choose_currency,
    list_account_currencies,
    read_sold_currencies,
)
from services.billing.tables import BRANDS, iban_changes
from services.billing.transfers.switch_issuer import switch_issuer
from shared.calendar import local_date
from shared.database import Clock, read_transaction, write_transaction
from shared.user_input.countries import check_real_country


def seller_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, on_switch: Callable[[], object] = lambda: None
) -> APIRouter:
    """Builds the routes for the seller. `on_switch` is called after staff choose who issues the invoices."""
    routes = APIRouter(prefix="/seller", tags=["invoices"])

    def check(seller: Seller) -> Seller:
        with read_transaction(engine) as connection:
            stored = _describe(connection, rules).seller
        return _check(seller, rules, stored, local_date(clock(), rules.zone))

    @routes.get("")
    def show() -> SellerResponse:
        """Shows the seller: your company, as it is named on invoices."""
        with read_transaction(engine) as connection:
            return _describe(connection, rules)

    @routes.get("/iban-changes")
    def list_iban_changes() -> list[IbanChange]:
        """Lists each change of an IBAN or of the payment instructions, the newest first."""
        with read_transaction(engine) as connection:
            rows = connection.execute(select(iban_changes).order_by(iban_changes.c.sequence.desc()))
            return [IbanChange.model_validate(row) for row in rows]

    @routes.get("/currencies")
    def currencies() -> CurrenciesResponse:
        """Shows the currency to offer for a new subscription."""
        with read_transaction(engine) as connection:
            accounts, sold = list_account_currencies(connection, rules), read_sold_currencies(connection)
            currency = BRANDS.read(connection).currency or choose_currency(sold, accounts)
        return CurrenciesResponse(currency=currency, in_use=sorted({*sold, *accounts}))

    @routes.post("/preview", response_model=SellerPreviewResponse)
    def preview(body: Annotated[Seller, Body()]) -> SellerPreview:
        """Checks a seller's details without saving. Counts the invoices and emails that saving triggers."""
        seller = check(body)
        with read_transaction(engine) as connection:
            return preview_seller(connection, with_chosen_issuer(connection, rules), seller, clock())

    @routes.put("")
    def put(body: Annotated[Seller, Body()]) -> SellerResponse:
        """Stores the seller's details for future invoices. Issued invoices do not change."""
        seller = check(body)
        with write_transaction(engine) as connection:
            store_seller(connection, seller, clock)
            return _describe(connection, rules)

    @routes.put("/issuer")
    def put_issuer(body: Annotated[IssuerChoice, Body()]) -> SellerResponse:
        """Stores whether Garant or another system issues the invoices."""
        switch_issuer(engine, rules, clock, invoiced_here=body.invoiced_here)
        on_switch()
        return show()

    return routes


def _check(seller: Seller, rules: InvoicingRules, stored: Seller | None, today: date) -> Seller:
    """Validates and returns `seller`. Raises Conflict if a settings file overrides it, and
    RequestValidationError for an invalid country or IBAN. A QR-IBAN for EUR is accepted only if the `stored`
    seller already has it, and an invoice issued `today` would be due before `EUR_QR_IBAN_ENDS`."""
    if rules.seller_file is not None:
        raise Conflict(f"the seller is in {rules.seller_file}; edit that file, or unset {SELLER_SETTING}")
    mistakes: list[dict[str, object]] = []
    try:
        check_real_country(iso_country(seller.country))
    except ValueError as error:
        mistakes.append({"type": "value_error", "loc": ("body", "country"), "msg": str(error)})
    for currency in seller.accounts:
        try:
            before = stored.accounts.get(currency, "") if stored else ""
            stays = iban.compact(before) == iban.compact(seller.accounts[currency])
            seller.check_account(currency, today if stays else None)
        except ValueError as error:
            reason = str(error).removeprefix(f"accounts.{currency}: ")
            mistakes.append({"type": "value_error", "loc": ("body", "accounts", currency), "msg": reason})
    if mistakes:
        raise RequestValidationError(mistakes)
    return seller


def _describe(connection: Connection, rules: InvoicingRules) -> SellerResponse:
    stored = None if rules.seller_file else connection.execute(LATEST).one_or_none()
    seller, problem = None, None
    try:
        seller = current_seller(connection, rules)
    except InvoiceBlocked as error:
        problem = str(error)
    return SellerResponse(
        seller=seller,
        source="file" if rules.seller_file else "database" if stored else None,
        problem=problem,
        is_required=True,
        invoiced_here=not with_chosen_issuer(connection, rules).credits_only,
        can_switch=not rules.is_issuer_fixed,
        keeps_swiss_vat=seller is not None and seller.has_swiss_vat and seller.country not in SWISS,
        changed_at=format_instant(Instant(stored.changed_at)) if stored else None,
        author=stored.author if stored else None,
    )
