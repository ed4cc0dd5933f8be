"""Adds the expected credit notes and support hours warnings to an import's preview."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from msgspec import structs

from garant.client import ServiceClient
from garant.client.support.contacts import LIST_CONTACTS
from garant.events import QuotaWarned, SubscriptionCancelled
from shared.imports.customers.findings import finding
from shared.imports.customers.report import PlannedEmail, Report


def add_sla_preview(
    report: Report, support: ServiceClient, credited: Collection[str], quota_warnings: Sequence[QuotaWarned]
) -> Report:
    """Returns a copy of the import's `report` with what the SLA will cause. It warns of credit notes if a
    `credited` subscription has an end date, and lists the emails that `quota_warnings` will send. The copy is
    for display only: `apply_import` needs the original's digest. Raises RequestRefused and TokenMissing."""
    warnings = [one for one in report.warnings if one.code != "credits_may_follow"]
    ending = {
        one.subscription for one in report.events if isinstance(one, SubscriptionCancelled) and one.ends_on
    }
    if count := len(ending.intersection(credited)):
        warnings.append(finding("credit_notes_follow", count=count))
    emails = [
        PlannedEmail("quota", one.account, address, one.subscription)
        for one in quota_warnings
        for address in dict.fromkeys(_list_recipients(report, support, one.account))
    ]
    return structs.replace(report, warnings=warnings, emails=report.emails + emails)


def _list_recipients(report: Report, support: ServiceClient, account: str) -> Iterator[str]:
    """The addresses of the account's contacts who get notifications, and of the contacts the import adds."""
    for contact in support.call(LIST_CONTACTS, account=account):
        if contact.notifications:
            yield from contact.addresses[:1]
    for row in report.rows:
        for change in row.changes if row.account == account else ():
            if change.column == "contacts" and not change.before:
                yield change.after.rpartition("<")[2].removesuffix(">")
