"""Adds the contacts of a customer import, many at once. A contact is recognised by its address."""

from __future__ import annotations

import secrets
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Row, insert, select, update

from garant.client.author import current_author
from garant.client.support.contacts import ContactOutcome, ImportedContacts
from services.support.people.contacts.contacts import IS_CONTACT
from services.support.people.contacts.opt_outs import find_earlier_opt_outs
from services.support.tables import ERASURES, PENDING, addresses, contacts, notifications
from shared.database import Clock, lock_name
from shared.database.long_lists import in_parts, select_in
from shared.requests.support.contacts import ImportContacts, ImportedContact


def import_contacts(connection: Connection, body: ImportContacts, clock: Clock) -> ImportedContacts:
    """Stores new contacts and changed names, unless this is a dry run. Returns each contact's outcome."""
    if not body.dry_run:
        lock_name(connection, "contacts")
    owners = _find_owners(connection, body.contacts)
    result = _compare(connection, body.contacts, owners)
    if not body.dry_run:
        _store(connection, list(zip(body.contacts, result.contacts, strict=True)), owners, clock)
    return result


def _find_owners(connection: Connection, wanted: Sequence[ImportedContact]) -> dict[str, Row[Any]]:
    """Maps each of the imported addresses to the existing contact who has it, including removed contacts."""
    query = select(addresses.c.address, contacts).join_from(addresses, contacts)
    rows = select_in(connection, query, addresses.c.address, {one.address for one in wanted})
    return {row.address: row for row in rows}


def _compare(
    connection: Connection, wanted: Sequence[ImportedContact], owners: dict[str, Row[Any]]
) -> ImportedContacts:
    waiting, others = defaultdict[str, list[str]](list), defaultdict[str, int](int)
    named, n = {row.contact for row in owners.values()}, notifications.c
    accounts = {one.account for one in wanted}
    pending = select(n.account, n.kind).where(n.state.in_(PENDING), n.kind.in_(("quota", "terms")))
    for account, kind in select_in(connection, pending.order_by(n.kind), n.account, accounts):
        waiting[account].append(kind)
    c, replaced = contacts.c, set[tuple[str, str]]()
    every = select(c.account, c.contact, c.former_addresses, IS_CONTACT)
    for account, contact, former, is_present in select_in(connection, every, c.account, accounts):
        others[account] += bool(is_present) and contact not in named
        replaced.update((account, address) for address in (former or "").split())
    first_account, outcomes = dict[str, str](), list[ContactOutcome]()
    erased = ERASURES.find(connection, {one.address for one in wanted} - owners.keys())
    for one in wanted:
        owner, kinds = owners.get(one.address), list[str]()
        if one.address in erased:
            outcome, account, name = "removed", one.account, ""
        elif owner is None or (owner.removed_at is not None and owner.account != one.account):
            account, name = first_account.setdefault(one.address, one.account), ""
            outcome, kinds = ("new", waiting[account]) if account == one.account else ("taken", [])
        elif owner.account != one.account:
            outcome, account, name = "taken", owner.account, ""
        else:
            account, name = owner.account, owner.name or ""
            is_renamed = one.name not in ("", name)
            outcome = "removed" if owner.removed_at is not None else "renamed" if is_renamed else "unchanged"
        values = {"outcome": outcome, "account": account, "name": name, "notifications": kinds}
        was_replaced = outcome == "new" and (one.account, one.address) in replaced
        outcomes.append(ContactOutcome.model_validate(values | {"was_replaced": was_replaced}))
    return ImportedContacts(contacts=outcomes, others={account: n for account, n in others.items() if n})


def _store(
    connection: Connection,
    compared: list[tuple[ImportedContact, ContactOutcome]],
    owners: dict[str, Row[Any]],
    clock: Clock,
) -> None:
    new: dict[str, dict[str, Any]] = {}
    for one, result in compared:
        if result.outcome == "renamed":
            renamed = update(contacts).where(contacts.c.contact == owners[one.address].contact)
            connection.execute(renamed.values(name=one.name, author=current_author()))
        elif result.outcome == "new":
            # The id must not identify the person, because events keep it forever.
            id = f"{one.account[:80]}-{secrets.token_hex(6)}"
            row = {"contact": id, "account": one.account, "name": "", "language": one.language}
            row = new.setdefault(one.address, row | {"notifications": True, "created_at": clock()})
            row["name"] = row["name"] or one.name
    if not new:
        return
    opt_outs = find_earlier_opt_outs(connection, new)
    for address, contact in new.items():
        contact.update(incident_emails=address not in opt_outs, opted_out_at=opt_outs.get(address))
    for part in in_parts(new.keys() & owners.keys()):
        connection.execute(addresses.delete().where(addresses.c.address.in_(part)))
    connection.execute(insert(contacts), list(new.values()))
    rows = [{"address": address, "contact": row["contact"], "place": 0} for address, row in new.items()]
    connection.execute(insert(addresses), rows)
