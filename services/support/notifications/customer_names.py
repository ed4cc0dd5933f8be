"""Support's copy of billing's customer names, so that emails and alerts to staff can name a customer."""

from __future__ import annotations

from collections.abc import Iterable

from sqlalchemy import Connection, delete, select

from services.support.tables import customer_names
from shared.database import lock_name, upsert_all
from shared.database.long_lists import select_in
from shared.requests.support.customer_emails import CustomerNames


def store_customer_names(connection: Connection, page: CustomerNames) -> None:
    """Store one page of the customer names that billing sends. The first page removes all earlier names."""
    lock_name(connection, "customer names")
    if page.is_first:
        connection.execute(delete(customer_names))
    rows = [{"account": account, "name": name} for account, name in page.names.items()]
    upsert_all(connection, customer_names, rows)


def read_customer_names(connection: Connection, accounts: Iterable[str]) -> dict[str, str]:
    """The customer names of these accounts, by account. Accounts without a name are left out."""
    rows = select_in(connection, select(customer_names), customer_names.c.account, set(accounts))
    return {row.account: row.name for row in rows}
