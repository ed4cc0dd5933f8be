"""Stores the customers' billing details: the name, the address and the other data for their invoices. These
are personal data, so they stay in the database and are never published on Kafka."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from datetime import date
from typing import NamedTuple

from pydantic import ValidationError
from sqlalchemy import ColumnElement, Connection, Row, bindparam, delete, select

from garant.client.author import current_author
from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.errors import NotFound
from services.billing.customers.parties import (
    InvoiceBlocked,
    InvoicingRules,
    check_required_details,
    check_taxable,
    iso_country,
)
from services.billing.customers.seller.store import current_seller
from services.billing.tables import customers
from shared.database import Clock, insert_missing, upsert
from shared.database.long_lists import MAX_IN_QUERY
from shared.database.text_search import contains_text
from shared.user_input.countries import country_names, list_missing_parts


def put_customer(connection: Connection, account: str, details: Customer, clock: Clock) -> None:
    """Stores or replaces an account's billing details. Invoices that were already issued do not change."""
    upsert(connection, customers, _row(account, details, clock))


def put_customers(connection: Connection, by_account: Mapping[str, Customer], clock: Clock) -> None:
    """Like `put_customer` for many accounts. All new customers are inserted with one SQL statement."""
    rows = {account: _row(account, by_account[account], clock) for account in sorted(by_account)}
    new = set(insert_missing(connection, customers, list(rows.values())))
    for account, row in rows.items():
        if account not in new:
            upsert(connection, customers, row)


def _row(account: str, details: Customer, clock: Clock) -> dict[str, object]:
    return {
        "account": account,
        "name": details.name,
        "details": details.model_dump_json(exclude_defaults=True),
        "changed_at": clock(),
        "author": current_author(),
    }


_DETAILS = select(customers.c.account, customers.c.details)
_DETAILS_AMONG = _DETAILS.where(customers.c.account.in_(bindparam("accounts", expanding=True)))


def _read_details(connection: Connection, accounts: list[str]) -> dict[str, str]:
    """Returns billing details as JSON, by account. Reads all customers if `accounts` exceeds MAX_IN_QUERY."""
    query = _DETAILS_AMONG if len(accounts) <= MAX_IN_QUERY else _DETAILS
    return dict(connection.execute(query, {"accounts": accounts}).all())


def read_customer(connection: Connection, account: str) -> Customer:
    """Returns an account's billing details. Raises NotFound if the account has none."""
    text = _read_details(connection, [account]).get(account)
    if text is None:
        raise NotFound(f"no billing details of {account}; add them with `garant customer put {account}`")
    return Customer.model_validate_json(text)


def delete_customer(connection: Connection, account: str) -> None:
    """Deletes an account's billing details. Invoices must be kept ten years, so the address stays on them."""
    connection.execute(delete(customers).where(customers.c.account == account))


def list_names(
    connection: Connection,
    accounts: Collection[str],
    search: str = "",
    after: str = "",
    limit: int | None = 100,
) -> Sequence[Row[str, str]]:
    """Returns up to `limit` (account, name) rows, ordered by account and starting after the account `after`.
    If given, `accounts` restricts the rows to those accounts, and `search` to names that contain it."""
    c = customers.c
    query = select(c.account, c.name).where(c.account > after).order_by(c.account).limit(limit)
    if accounts:
        query = query.where(c.account.in_(accounts))
    if search:
        query = query.where(has_name(c.account, search))
    return connection.execute(query).all()


def has_name(account: ColumnElement[str], text: str) -> ColumnElement[bool]:
    """The criterion that the customer with this account has `text` in its name."""
    return account.in_(select(customers.c.account).where(contains_text(text, customers.c.name)))


_NO_SELLER = (
    "there is no seller yet; enter your company in the console or with `garant seller set`, or run "
    "`garant seller issuer other` if another system issues your invoices"
)


class Parties(NamedTuple):
    seller: Seller
    customer: Customer


def find_parties(
    connection: Connection,
    rules: InvoicingRules,
    accounts: Collection[tuple[str, str]],
    issued_on: date | None = None,
) -> dict[tuple[str, str], Parties | InvoiceBlocked]:
    """Returns the seller and customer for each (account, currency), or the InvoiceBlocked that prevents its
    invoices and credit notes. With `issued_on`, also checks the details that a payment needs, such as a bank
    account that is usable on that date."""
    try:
        seller = current_seller(connection, rules)
    except InvoiceBlocked as problem:
        return dict.fromkeys(accounts, problem)
    if seller is None or not accounts:
        return dict.fromkeys(accounts, InvoiceBlocked(_NO_SELLER, code="no-seller"))
    details = _read_details(connection, [account for account, _ in accounts])
    return {key: _check_parties(rules, seller, *key, details.get(key[0]), issued_on) for key in accounts}


def _check_parties(
    rules: InvoicingRules,
    seller: Seller,
    account: str,
    currency: str,
    details: str | None,
    issued_on: date | None,
) -> Parties | InvoiceBlocked:
    if details is None:
        return InvoiceBlocked(
            f"{account} has no billing address; add it with `garant customer put {account} --name ...`",
            code="no-address",
        )
    if missing := list_missing_parts(json.loads(details), seller.country):
        why = " (§ 14 UStG requires street, postal code and town)" if "street" in missing else ""
        options = " ".join(f"--{name.replace('_', '-')} ..." for name in ("name", *missing, "country"))
        return InvoiceBlocked(
            f"{account} has no billing address, or only a part{why}; add it with "
            f"`garant customer put {account} {options}`",
            code="no-address/street" if why else "no-address",
        )
    try:
        seller.account_for(currency)
        parties = Parties(seller, Customer.model_validate_json(details))
        check_required_details(seller)
        check_taxable(*parties)
        if issued_on is None:
            return parties
        seller.check_account(currency, issued_on)
        # Banks and accounting programs know only the codes of ISO 3166.
        if iso_country(seller.country) not in country_names("en"):
            raise ValueError(f"country: {seller.country} is no country's code in ISO 3166")
        if iso_country(parties.customer.country) not in country_names("en"):
            return InvoiceBlocked(
                f"{account}: {parties.customer.country} is no country's code in ISO 3166; correct that with "
                f"`garant customer put {account}`"
            )
        return parties
    except InvoiceBlocked as problem:
        return problem
    except ValidationError as error:
        fields = ", ".join(str(one["loc"][0]) for one in error.errors())
        return InvoiceBlocked(
            f"{account}: {fields} cannot be on an invoice; correct that with `garant customer put {account}`"
        )
    except ValueError as error:
        code = "seller" if currency in seller.accounts or seller.payment_instructions else "no-iban"
        return InvoiceBlocked(f"{rules.seller_file or 'the seller'}: {error}", code=code)
