"""Finds contacts who still get incident emails although a subscriber file marks them as inactive."""

from __future__ import annotations

from garant.client import ServiceClient
from garant.client.status.subscribers import ImportedSubscribers
from garant.client.support.contacts import LIST_CONTACTS


def find_gone_contacts(imported: ImportedSubscribers, support: ServiceClient) -> list[str]:
    """The addresses that the subscriber file marks as inactive, but that still get incident emails as
    contacts. Importing subscribers never changes contacts, so staff must decide about these addresses."""
    gone = {row.address.lower() for row in imported.skipped if row.reason == "inactive"}
    contacts = support.call(LIST_CONTACTS) if gone else []
    emailed = (one for one in contacts if one.notifications and one.incident_emails)
    return sorted(gone.intersection(address for one in emailed for address in one.addresses))
