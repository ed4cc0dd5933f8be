"""The names of staff, by the id that events and databases keep. Support stores them, and learns each of them
when that person uses the console."""

from __future__ import annotations

from collections.abc import Callable

from garant.client import RequestRefused, ServiceClient
from garant.client.support.contacts import GET_CONTACT
from garant.client.support.staff import LIST_STAFF, PUT_STAFF_MEMBER, StaffMember
from garant.client.tokens import TokenMissing
from services.console.people import LOCAL_PEOPLE, Person


def read_colleagues(
    support: ServiceClient,
    person: Person,
    *,
    is_local: bool,
    list_staff: Callable[[], list[StaffMember]] | None = None,
) -> dict[str, str]:
    """Everybody's name by staff id, `person` included. `is_local`: one signs in without a password, so
    that everybody is known from the start. Where support is away only these are. A caller that also needs
    the list of staff passes `list_staff`, so that support is asked only once."""
    names = {one.id: one.name for one in LOCAL_PEOPLE} if is_local and person in LOCAL_PEOPLE else {}
    try:
        staff = list_staff() if list_staff else support.call(LIST_STAFF)
        names |= {one.person: one.name for one in staff}
        if names.get(person.id) != person.name:
            support.call(PUT_STAFF_MEMBER, person.id, body={"name": person.name})
    except (RequestRefused, TokenMissing):
        pass  # a page without names is better than none
    return names | {person.id: person.name}


def read_contact_name(support: ServiceClient, contact: str) -> str:
    """The name of a customer's contact; the id where the contact was erased, or support is away."""
    try:
        found = support.call(GET_CONTACT, contact)
    except (RequestRefused, TokenMissing):
        return contact
    return found.name or next(iter(found.addresses), contact)
