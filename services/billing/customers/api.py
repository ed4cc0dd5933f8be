"""The routes for customers: their billing details and their rate of VAT."""

from __future__ import annotations

from asyncio import to_thread
from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated

from fastapi import APIRouter, Body, Depends, Path, Query, Request, Response
from pydantic import ValidationError
from sqlalchemy import Connection, Engine, Row, select

from garant.client.billing.customers import (
    Customer,
    CustomerNameResponse,
    Party,
    StoredCustomer,
    VatRateResponse,
)
from garant.client.fields import Id
from garant.errors import InvalidRequest, NotFound
from services.billing.customers.parties import InvoicingRules, check_taxable, rates_for
from services.billing.customers.seller.store import current_seller
from services.billing.customers.store import delete_customer, list_names, put_customer, read_customer
from services.billing.customers.vat import rate_on
from services.billing.invoices.api import document_routes
from services.billing.invoices.documents.printable import find_transliterated
from services.billing.invoices.emails import accept_no_address, cancel_emails
from services.billing.tables import BRANDS, ERASURES, FORGOTTEN_CUSTOMERS, customers
from shared.calendar import local_date
from shared.database import Clock, read_transaction, write_transaction
from shared.database.long_lists import select_json
from shared.database.text_search import contains_text
from shared.requests.billing.customers import CustomerQuery, PutCustomer
from shared.web.api import AnyId, Text
from shared.web.paging import PAGED, CutPage


def _keep_address(connection: Connection, account: str, body: PutCustomer) -> PutCustomer:
    """Returns `body` with the stored address's `state` filled in, because older clients omit that field. The
    state is not copied if the customer has moved. Raises InvalidRequest if `body` omits a stored town or
    postal code, so that a request that only renames the customer cannot erase the address."""
    with suppress(NotFound, ValidationError):
        stored = read_customer(connection, account)
        for name in ("town", "postal_code"):
            if getattr(stored, name) and name not in body.model_fields_set:
                raise InvalidRequest(
                    f"this replaces all billing details of {account}; give its {name} too, or an empty one "
                    "to remove it"
                )
        if "state" not in body.model_fields_set and (body.town, body.country) == (
            stored.town,
            stored.country,
        ):
            return body.model_copy(update={"state": stored.state})
    return body


def customer_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["customers"])

    @routes.get("/customers", responses=PAGED, response_model=list[CustomerNameResponse])
    def names(page: Annotated[CustomerQuery, Query()], cut: CutPage) -> Sequence[Row[str, str]]:
        """Lists the names of accounts that have billing details."""
        with read_transaction(engine) as connection:
            found = list_names(connection, page.account, page.search, page.after, page.limit + 1)
        return cut(found, page, lambda one: one.account)

    @routes.get("/customer-names", response_model=dict[str, str])
    def all_names(search: Text = "") -> Response:
        """Returns the names of all customers that match `search`, by account, without paging."""
        query = select(customers.c.account, customers.c.name).order_by(customers.c.account)
        query = query.where(contains_text(search, customers.c.name)) if search else query
        with read_transaction(engine) as connection:
            return Response(select_json(connection, query), media_type="application/json")

    def default_country(account: str) -> str:
        with read_transaction(engine) as connection:
            own = BRANDS.read(connection).country
            with suppress(NotFound, ValidationError):
                return own and read_customer(connection, account).country
            return own

    async def fill_country(account: Annotated[Id, Path()], request: Request) -> None:
        """Adds the default country to a request body that has none. This runs before validation, because a
        VAT number is checked against the country."""
        with suppress(ValueError):
            if isinstance(body := await request.json(), dict) and "country" not in body:
                body["country"] = await to_thread(default_country, account) or "CH"

    @routes.put("/customers/{account}", dependencies=[Depends(fill_country)])
    def put(account: Annotated[Id, Path()], body: Annotated[PutCustomer, Body()]) -> StoredCustomer:
        """Stores an account's billing details: the name, the address and the other data for its invoices. If
        your settings name your country, the request may omit `country`. A new customer then gets your
        country, and an existing customer keeps theirs."""
        with write_transaction(engine) as connection:
            body = _keep_address(connection, account, body)
            put_customer(connection, account, body, clock)
            ERASURES.cancel(connection, [body.email], clock())
            if not body.email:
                accept_no_address(connection, account)
        details = body.model_dump()
        return StoredCustomer.model_construct(**details, printed_as=find_transliterated(details))

    @routes.get("/customers/{account}")
    def show(account: AnyId) -> Customer:
        """Shows the billing details of an account."""
        with read_transaction(engine) as connection:
            return read_customer(connection, account)

    @routes.delete("/customers/{account}", status_code=204)
    def forget(account: AnyId) -> Response:
        """Deletes an account's billing details. Issued invoices keep their address. The support service has
        the emails that carried the invoices, so erase them there too."""
        with write_transaction(engine) as connection:
            delete_customer(connection, account)
            FORGOTTEN_CUSTOMERS.add(connection, [account], clock())
            cancel_emails(connection, account)
        return Response(status_code=204)

    routes.include_router(document_routes(engine))
    return routes


def vat_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["customers"])

    @routes.get("/vat")
    def vat_rate(country: Annotated[str, Query(pattern="^[A-Z]{2}$")]) -> VatRateResponse:
        """Shows today's rate of VAT for a customer in a country."""
        with read_transaction(engine) as connection:
            seller = None if rules.credits_only else current_seller(connection, rules)
        rates = rates_for(seller, Party.model_construct(country=country)) if seller else ()
        if seller and seller.charges_vat and not rates:
            check_taxable(seller, seller)
        return VatRateResponse(percent=rate_on(rates, local_date(clock(), rules.zone)))

    return routes
