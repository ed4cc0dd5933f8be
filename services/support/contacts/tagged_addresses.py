"""Addresses with a tag, such as anna+shop@: they are the contact's who has the address without the tag,
unless somebody has them as they are. This holds for tickets only; signing in takes the exact address."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select, func, select

from garant.client.support.contacts import Contact
from services.support.contacts.contacts import IS_CONTACT, find_by_address
from services.support.tables import addresses, contacts


def remove_tag(address: str) -> str:
    """The address without its tag."""
    return re.sub(r"^([^+@]+)\+[^@]*@", r"\1@", address)


def has_any_tag(column: ColumnElement[str], address: str) -> ColumnElement[bool]:
    """The condition that a column holds the address (in lower case) with any tag, or with none."""
    plain, held = remove_tag(address), func.lower(column)
    name, _, domain = plain.rpartition("@")
    is_tagged = held.startswith(f"{name}+", autoescape=True) & held.endswith(f"@{domain}", autoescape=True)
    return (held == plain) | is_tagged


def read_owners(connection: Connection, named: Collection[str]) -> dict[str, Row[Any]]:
    """The contacts to whom these addresses (in lower case) belong, also those who have left, by address."""
    query: Select[Any] = select(addresses.c.address, contacts.c.contact, contacts.c.account, contacts.c.name)
    query = query.add_columns(IS_CONTACT.label("is_present")).join(contacts)
    wanted = addresses.c.address.in_({*named, *map(remove_tag, named)})
    rows = {row.address: row for row in connection.execute(query.where(wanted))}
    return {one: row for one in named if (row := rows.get(one) or rows.get(remove_tag(one)))}


def find_by_sender(connection: Connection, sender: str) -> Contact | None:
    """The contact who writes from this address, in whatever case it is written."""
    owner = read_owners(connection, [sender.lower()]).get(sender.lower())
    return None if owner is None else find_by_address(connection, owner.address)
