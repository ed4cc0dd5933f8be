"""Searches for customers by account id, subscription id, or a contact's name or email address."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any

from sqlalchemy import Connection, Select, func, select, union

from garant.client.support.contacts import Account
from services.support.people.contacts.contacts import IS_CONTACT
from services.support.tables import addresses, contacts, subscriptions, tickets
from shared.calendar import local_date
from shared.database.text_search import contains_text


def find_accounts(
    connection: Connection,
    now: int,
    search: str = "",
    also: Sequence[str] = (),
    after: str = "",
    limit: int = 100,
    only: Sequence[str] = (),
) -> list[Account]:
    """Returns up to `limit` accounts that have a subscription or a contact, sorted by id and starting after
    the id `after`. `search` keeps the accounts whose id, subscription id, contact name or contact address
    contains the text, plus the accounts in `also`. If `only` is given, no other account is returned."""
    query = select_account_ids(search, also, only)
    account = query.selected_columns.account
    ids = connection.execute(query.where(account > after).limit(limit)).scalars()
    return _read_accounts(connection, list(ids), now)


def select_account_ids(search: str, also: Sequence[str] = (), only: Sequence[str] = ()) -> Select[Any]:
    """Selects the sorted ids of the accounts that match the filters. `find_accounts` explains those."""
    of_subscriptions = select(subscriptions.c.account)
    of_contacts = select(contacts.c.account).where(IS_CONTACT)
    if only:  # SQLite would build the whole union before it applied a criterion on its result
        of_subscriptions = of_subscriptions.where(subscriptions.c.account.in_(only))
        of_contacts = of_contacts.where(contacts.c.account.in_(only))
    if search:
        of_subscriptions = of_subscriptions.where(
            contains_text(search, subscriptions.c.account, subscriptions.c.subscription)
            | subscriptions.c.account.in_(also)
        )
        of_contacts = of_contacts.outerjoin(addresses).where(
            contains_text(search, contacts.c.account, contacts.c.name, addresses.c.address)
            | contacts.c.account.in_(also)
        )
    found = union(of_subscriptions, of_contacts).order_by("account").subquery()
    return select(found.c.account).order_by(found.c.account)


def _read_accounts(connection: Connection, ids: list[str], now: int) -> list[Account]:
    today = local_date(now, "UTC")
    first_address = addresses.c.place == 0
    people = (
        select(contacts.c.account, func.coalesce(func.nullif(contacts.c.name, ""), addresses.c.address))
        .outerjoin(addresses, (addresses.c.contact == contacts.c.contact) & first_address)
        .where(contacts.c.account.in_(ids), IS_CONTACT)
        .order_by(contacts.c.created_at, contacts.c.contact)
    )
    running = subscriptions.c.ends_on.is_(None) | (subscriptions.c.ends_on > today)
    its_subscriptions = (
        select(subscriptions.c.account, subscriptions.c.subscription)
        .where(subscriptions.c.account.in_(ids), running)
        .order_by(subscriptions.c.subscription)
    )
    open_tickets = (
        select(tickets.c.account, func.count())
        .where(tickets.c.account.in_(ids), tickets.c.status == "open")
        .group_by(tickets.c.account)
    )
    names = _group(connection, people)
    running_ids = _group(connection, its_subscriptions)
    counts = _group(connection, open_tickets)
    return [
        Account(
            account=id,
            contacts=[name for name in names[id] if name],
            subscriptions=running_ids[id],
            open_tickets=sum(counts[id]),
        )
        for id in ids
    ]


def _group(connection: Connection, pairs: Select[Any, Any]) -> dict[str, list[Any]]:
    """Runs a query with two columns, and groups the values of the second column by the first."""
    groups = defaultdict(list)
    rows: Iterable[Any] = connection.execute(pairs)
    for account, value in rows:
        groups[account].append(value)
    return groups
