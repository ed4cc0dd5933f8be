"""Matches help desks' organizations to customers' accounts. The fallback is NO_CUSTOMER, with no SLA."""

from __future__ import annotations

from itertools import chain, count

from sqlalchemy import Connection, func, select, update

from garant.client.support.contacts import NO_CUSTOMER, Contact
from garant.client.support.help_desks import Organization
from garant.errors import InvalidRequest, NotFound
from services.support.settings import SupportSettings
from services.support.tables import desk_tickets, organizations, subscriptions, tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.help_desks.desk_ticket import DeskOrganization
from services.support.tickets.move_ticket import reassign_ticket
from services.support.tickets.ticket_events import get_ticket, lock_current_ticket, update_ticket
from shared.database import Clock, lock_name, upsert

_ACCOUNT = func.coalesce(organizations.c.account, organizations.c.preset)
_ITS_TICKETS = (
    desk_tickets.c.organization == organizations.c.organization,
    desk_tickets.c.ticket == tickets.c.ticket,
)
_WAITING = (
    select(func.count())
    .where(
        *_ITS_TICKETS,
        _ACCOUNT.is_(None),
        tickets.c.account == NO_CUSTOMER,
        tickets.c.status != "withdrawn",
    )
    .scalar_subquery()
)


def store_organization(connection: Connection, organization: DeskOrganization) -> str | None:
    """Stores an organization and returns its account, if any. Its row stays locked until the commit."""
    texts = {"name": organization.name, "external_id": organization.external_id}
    row = {name: text.replace("\0", "")[:300] for name, text in texts.items()}
    upsert(connection, organizations, row | {"organization": organization.id, "preset": organization.preset})
    its_account = select(_ACCOUNT).where(organizations.c.organization == organization.id)
    account: str | None = connection.scalar(its_account)
    return account


def list_organizations(connection: Connection, after: str, limit: int) -> list[Organization]:
    """Returns up to `limit` organizations in order of id, starting after the id `after`."""
    c = organizations.c
    of_contacts = (
        select(func.min(tickets.c.account))
        .where(*_ITS_TICKETS, tickets.c.contact.is_not(None))
        .group_by(desk_tickets.c.organization)
        .having(func.count(tickets.c.account.distinct()) == 1)
    )
    rows = connection.execute(
        select(c.organization, c.name, c.external_id, _ACCOUNT.label("account"), _WAITING.label("waiting"))
        .add_columns(of_contacts.scalar_subquery().label("contacts_account"))
        .where(c.organization > after)
        .order_by(c.organization)
        .limit(limit)
    )
    return [Organization.model_validate(row, from_attributes=True) for row in rows]


def count_unmatched(connection: Connection) -> int:
    """Counts the organizations whose tickets have no customer until staff choose an account for them."""
    return connection.scalar(select(func.count()).select_from(organizations).where(_WAITING > 0)) or 0


def match_organization(
    connection: Connection, settings: SupportSettings, organization: str, account: str, clock: Clock
) -> None:
    """Assigns an organization and its tickets to an account. The unknown account means that the organization
    has no SLA. Raises NotFound, InvalidRequest."""
    match = update(organizations).filter_by(organization=organization).values(account=account)
    if not connection.execute(match).rowcount:
        raise NotFound(f"no organization {organization}; GET /organizations lists them")
    if account != NO_CUSTOMER and not connection.scalar(select(subscriptions).filter_by(account=account)):
        raise InvalidRequest(f"account {account} has no subscription; add one first")
    its_tickets = sorted(
        connection.scalars(select(desk_tickets.c.ticket).filter_by(organization=organization))
    )
    for ticket in its_tickets:  # lock them all before the first event, which locks the outbox
        lock_name(connection, ticket)
        lock_current_ticket(connection, ticket)
    for ticket in its_tickets:
        move_to_account(connection, settings, ticket, account, None, clock)


def move_to_account(
    connection: Connection,
    settings: SupportSettings,
    own_id: str,
    account: str,
    contact: Contact | None,
    clock: Clock,
) -> bool:
    """Moves a help desk's ticket to `account`, unless staff or a contact's address determined its current
    account. Returns whether the ticket was moved."""
    row = lock_current_ticket(connection, own_id)
    matched = connection.scalar(select(desk_tickets.c.matched_account).filter_by(ticket=own_id))
    if row.account == account or row.account not in (NO_CUSTOMER, matched):
        return False
    if row.status == "withdrawn" or row.origin != get_ticket(connection, own_id).origin:
        return False
    person, new_id = contact.contact if contact else None, find_ticket_id(connection, own_id)
    reassign_ticket(connection, settings, row.ticket, account, None, person, clock, new_id)
    # The withdrawn ticket has no contact, so erasing the requester would leave its subject behind.
    update_ticket(connection, row.ticket, subject=None)
    index_ticket(connection, row.ticket)
    link = update(desk_tickets).filter_by(ticket=own_id)
    connection.execute(link.values(matched_account=None if contact else account))
    return True


def find_ticket_id(connection: Connection, name: str, origin: str | None = None) -> str:
    """Chooses a ticket's id: the first of `name`, `name.2`... that is free or already has this `origin`, like
    "zammad/17". The origin "zammad/", which a ticket restored from Kafka has, matches too."""
    wanted = (None, origin, origin and origin[: origin.index("/") + 1])
    ids, origins = chain([name], (f"{name}.{number}" for number in count(2))), select(tickets.c.origin)
    return next(one for one in ids if connection.scalar(origins.filter_by(ticket=one)) in wanted)
