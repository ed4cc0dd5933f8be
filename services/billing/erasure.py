"""Erases a person's email addresses from billing. Issued invoices and credit notes never change."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from fastapi import APIRouter
from msgspec.json import encode
from pydantic import ValidationError
from sqlalchemy import Connection, Engine, case, func, select, update

from garant.client.billing.customers import Customer
from garant.client.erasure import ErasedBillingAddresses
from services.billing.customers.store import delete_customer, put_customer
from services.billing.invoices.emails import cancel_emails
from services.billing.stripe_sync.store import sync_transaction
from services.billing.tables import (
    ERASURES,
    FORGOTTEN_CUSTOMERS,
    contact_handovers,
    customers,
    invoice_emails,
    metadata,
    stripe_subscriptions,
)
from shared.database import Clock
from shared.database.erasure import (
    add_tagged_addresses,
    address_pattern,
    count_mentions,
    list_addresses,
    overwrite_free_pages,
)
from shared.requests.erasure import EraseAddresses

_WITH_ADDRESSES = (
    *(customers.c.details, stripe_subscriptions.c.history),
    *(invoice_emails.c.recipient, contact_handovers.c.contacts),
)


def erasure_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["customers"])

    @routes.post("/address-erasures")
    def erase(body: EraseAddresses) -> ErasedBillingAddresses:
        """Erases email addresses from billing details, unsent invoice emails, imported contacts that support
        does not have yet, and our copy of Stripe's data. Sent emails are stored by the support service."""
        with sync_transaction(engine) as connection:
            addresses = add_tagged_addresses(
                connection, _WITH_ADDRESSES, body.addresses, body.spared_addresses
            )
            emails, copies, unsent = _erase_addresses(connection, addresses, clock)
        return ErasedBillingAddresses(
            records=len(emails) + copies + unsent,
            accounts=[account for account, email in emails.items() if email in addresses],
            is_in_stripe=copies > 0,
            kept=count_mentions(engine, metadata.tables.values(), addresses),
            left_on_disk=not overwrite_free_pages(engine),
        )

    return routes


def erase_again(engine: Engine, clock: Clock, left: Mapping[str, int]) -> None:
    """Repeats the erasures that a database restore has undone. `left` maps the hash of each erased address or
    account to the time of its erasure (ms)."""
    with sync_transaction(engine) as connection:
        if addresses := ERASURES.find(connection, list_addresses(connection, _WITH_ADDRESSES), among=left):
            _erase_addresses(connection, list(addresses), clock)
        accounts = connection.scalars(select(customers.c.account)).all()
        for account in FORGOTTEN_CUSTOMERS.find(connection, accounts, among=left):
            delete_customer(connection, account)
            cancel_emails(connection, account)
    overwrite_free_pages(engine)


def _erase_addresses(
    connection: Connection, addresses: list[str], clock: Clock
) -> tuple[dict[str, str], int, int]:
    """Erases the addresses. Returns each changed customer's former email address by account, and two counts
    of changed rows: in our copy of Stripe's data, and in the emails and contacts queued for support."""
    pattern = address_pattern(addresses, is_strict=True)
    ERASURES.add(connection, addresses, clock())
    emails = _erase_from_customers(connection, pattern, clock)
    copies = _erase_from_stripe_copies(connection, pattern)
    return emails, copies, _erase_from_queues(connection, addresses, pattern)


def _without_addresses(details: dict[str, Any], pattern: str, account: str) -> dict[str, Any]:
    """Returns billing details without the addresses that match `pattern`. If the name was an address, as for
    a Stripe customer without a name, the account id replaces it."""
    left = {field: re.sub(pattern, "", text).strip() for field, text in details.items()}
    return {"name": account[:70]} | {field: text for field, text in left.items() if text}


def _erase_from_customers(connection: Connection, pattern: str, clock: Clock) -> dict[str, str]:
    """Erases matching addresses from billing details. Returns each changed account's former email."""
    naming = select(customers).where(customers.c.details.regexp_match(pattern)).order_by(customers.c.account)
    emails = {}
    for row in connection.execute(naming.with_for_update()).all():
        details = json.loads(row.details)
        with suppress(ValidationError):  # the customer stays as it is, and is counted as kept
            left = Customer.model_validate(_without_addresses(details, pattern, row.account))
            put_customer(connection, row.account, left, clock)
            emails[row.account] = details.get("email", "").lower()
    return emails


def _erase_from_stripe_copies(connection: Connection, pattern: str) -> int:
    c = stripe_subscriptions.c
    rows = connection.execute(select(stripe_subscriptions).where(c.history.regexp_match(pattern))).all()
    for row in rows:
        history = json.loads(row.history)
        history["customer"] = _without_addresses(history.get("customer", {}), pattern, row.account)
        change = update(stripe_subscriptions).where(c.subscription == row.subscription)
        connection.execute(change.values(history=encode(history).decode()))
    return len(rows)


def _erase_from_queues(connection: Connection, addresses: list[str], pattern: str) -> int:
    """Erases the addresses from the invoice emails and contacts that are queued for support, and returns the
    number of changed rows. An affected invoice can be resent to a new address."""
    email, queued = invoice_emails.c, contact_handovers.c
    problem = func.coalesce(email.problem, case((email.sent_at.is_(None), "no-address")))
    to_person = update(invoice_emails).where(func.lower(email.recipient).in_(addresses))
    count = connection.execute(to_person.values(recipient=None, problem=problem)).rowcount
    rows = connection.execute(select(contact_handovers).where(queued.contacts.regexp_match(pattern))).all()
    for row in rows:
        others = [one for one in json.loads(row.contacts) if one["address"].lower() not in addresses]
        change = update(contact_handovers).where(queued.handover == row.handover)
        connection.execute(change.values(contacts=json.dumps(others)))
    return count + len(rows)
