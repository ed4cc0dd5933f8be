"""Matches tagged addresses to contacts. For example, anna+shop@ belongs to the contact with anna@, unless
some contact has exactly anna+shop@. This applies only to tickets. Signing in needs the exact address."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select, func, select

from garant.client.support.contacts import Contact
from services.support.people.contacts.contacts import IS_CONTACT, find_by_address
from services.support.tables import ERASURES, addresses, contacts


def remove_tag(address: str) -> str:
    """Returns the address without its plus tag, so anna+shop@example.com becomes anna@example.com."""
    return re.sub(r"^([^+@]+)\+[^@]*@", r"\1@", address)


def has_any_tag(column: ColumnElement[str], address: str) -> ColumnElement[bool]:
    """The SQL criterion that `column` equals the lower-case `address` if case and plus tags are ignored."""
    plain, held = remove_tag(address), func.lower(column)
    name, _, domain = plain.rpartition("@")
    is_tagged = held.startswith(f"{name}+", autoescape=True) & held.endswith(f"@{domain}", autoescape=True)
    return (held == plain) | is_tagged


def read_owners(connection: Connection, named: Collection[str]) -> dict[str, Row[Any]]:
    """Maps each lower-case address in `named` to its contact, if any. Removed contacts are included."""
    query: Select[Any] = select(addresses.c.address, contacts.c.contact, contacts.c.account, contacts.c.name)
    query = query.add_columns(IS_CONTACT.label("is_present")).join(contacts)
    wanted = addresses.c.address.in_({*named, *map(remove_tag, named)})
    rows = {row.address: row for row in connection.execute(query.where(wanted))}
    return {one: row for one in named if (row := rows.get(one) or rows.get(remove_tag(one)))}


def find_erased(connection: Connection, named: Collection[str]) -> set[str]:
    """The lower-case addresses in `named` that were erased, with or without their plus tags, and that staff
    have not entered again."""
    erased = ERASURES.find(connection, {*named, *map(remove_tag, named)})
    return {one for one in named if one in erased or remove_tag(one) in erased}


def find_by_sender(connection: Connection, sender: str) -> Contact | None:
    """The contact who has the sender's address, with or without its plus tag, or None. Case is ignored."""
    owner = read_owners(connection, [sender.lower()]).get(sender.lower())
    return None if owner is None else find_by_address(connection, owner.address)
