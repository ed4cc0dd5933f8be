"""Records and reads contacts' opt-outs from incident emails. An opt-out covers the emails that the person
gets as a customer's contact and as a status page subscriber."""

from __future__ import annotations

from collections.abc import Iterable

import structlog
from sqlalchemy import Connection, func, select, update

from services.support.mail.sending.outbox import UNDELIVERED, cancel_waiting
from services.support.mail.sending.sending_limits import TO_SUBSCRIBERS
from services.support.tables import OPT_OUTS, addresses, contacts, outgoing_emails
from shared.database import lock_name

log = structlog.get_logger()

_emails = outgoing_emails.c


def record_opt_out(connection: Connection, contact: str, now: int) -> None:
    """Turn off a contact's emails about incidents, and cancel any that are still queued. The caller must hold
    the lock "contacts"."""
    connection.execute(
        update(contacts).filter_by(contact=contact).values(incident_emails=False, opted_out_at=now)
    )
    own_addresses = select(addresses.c.address).filter_by(contact=contact)
    OPT_OUTS.add(connection, [contact, *connection.scalars(own_addresses)], now)
    is_theirs = (_emails.contact == contact) | func.lower(_emails.recipient).in_(own_addresses)
    unwanted = is_theirs & _emails.purpose.in_(TO_SUBSCRIBERS)
    cancel_waiting(connection, unwanted, reason="the contact opted out")
    undelivered = update(outgoing_emails).where(unwanted, _emails.state.in_(UNDELIVERED))
    # Cancel the undelivered emails too, or staff would be asked to resend them.
    connection.execute(undelivered.values(state="cancelled"))
    log.info("support.contact.opted_out", contact=contact)


def opt_out_subscriber(connection: Connection, subscriber: str, now: int) -> None:
    """Record the opt-out of a status page subscriber ("status-...") who is also a contact or may become one.
    Call this before the emails to the subscriber are erased, because only they hold the address."""
    lock_name(connection, "contacts")
    used = select(_emails.recipient).where(_emails.contact == subscriber, _emails.recipient.is_not(None))
    if not (address := connection.scalar(used.limit(1))):
        return
    if contact := connection.scalar(select(addresses.c.contact).filter_by(address=address.lower())):
        record_opt_out(connection, contact, now)
    else:
        OPT_OUTS.add(connection, [address], now)


def find_earlier_opt_outs(connection: Connection, new_addresses: Iterable[str]) -> dict[str, int]:
    """Map addresses to the time of their opt-out (ms). Covers all contacts, and also `new_addresses`: a
    person may have unsubscribed before being added as a contact."""
    return OPT_OUTS.find(connection, new_addresses) | read_opt_outs(connection)


def read_opt_outs(connection: Connection, address: str | None = None) -> dict[str, int]:
    """Map the addresses of contacts who opted out to the time of the opt-out (ms, or 0 if unknown). `address`
    limits the result to one address. Removing a contact does not undo an opt-out."""
    query = select(addresses.c.address, contacts.c.opted_out_at).join_from(addresses, contacts)
    if address is not None:
        query = query.where(addresses.c.address == address.lower())
    rows = connection.execute(query.where(~contacts.c.incident_emails))
    return {row.address: row.opted_out_at or 0 for row in rows}
