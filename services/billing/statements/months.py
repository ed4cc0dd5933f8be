"""Finds the months for which an account has statements, and whether each month's figures are final."""

from __future__ import annotations

from datetime import date

from msgspec import Struct
from sqlalchemy import Connection

from garant.time import HOUR
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.awaited_months import is_ever_closed
from services.billing.subscriptions.closed_months import find_booked_months, list_months
from services.billing.subscriptions.plans import uptime_promise
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import list_subscription_ids, read_subscription_pages
from shared.calendar import day_start, month_of, next_month
from shared.terms.versions import TermsVersions


class AccountMonths(Struct, frozen=True):
    """An account's subscriptions and closed months. `revisions` maps each closed (subscription, month) to its
    revision number. `booked` holds those pairs whose credits are in the ledger."""

    subscriptions: list[Subscription]
    versions: TermsVersions
    revisions: dict[tuple[str, date], int]
    booked: set[tuple[str, date]]

    def in_service(self, month: date) -> list[Subscription]:
        """The subscriptions that run on any day of the month."""
        begun = (one for one in self.subscriptions if month_of(one.started.starts_on) <= month)
        return [one for one in begun if one.runs_on(max(month, one.started.starts_on))]

    def until(self, today: date) -> list[date]:
        """Returns the months up to `today` in which any subscription was in service, the newest first."""
        months, month = [], month_of(min(one.started.starts_on for one in self.subscriptions))
        while month <= today:
            months += [month] if self.in_service(month) else []
            month = next_month(month)
        return months[::-1]

    def is_final(self, month: date, today: date) -> bool:
        """Whether the month is over, and every subscription whose uptime is judged has its credits booked."""
        return next_month(month) <= today and not any(
            (one.id, month) not in self.booked and is_ever_closed(one, month, self.versions)
            for one in self.in_service(month)
        )

    def closes_at(self, month: date) -> int:
        """When the month is due to be closed for all subscriptions (ms): its end plus `close_after_hours`."""
        promises = (uptime_promise(one, month, self.versions) for one in self.in_service(month))
        hours = max((one.close_after_hours for one in promises if one is not None), default=0)
        return day_start(next_month(month), self.versions.zone) + hours * HOUR


def read_account_months(connection: Connection, account: str) -> AccountMonths:
    """Reads an account's subscriptions and closed months. Raises NotFound if it has no subscription."""
    ids = list_subscription_ids(connection, account=account)
    pages = list(read_subscription_pages(connection, ids))
    revisions = {
        (one.subscription, one.month): one.revision for one in list_months(connection, account, date.min)
    }
    months = {month for _, month in revisions}
    return AccountMonths(
        [one for page in pages for one in page.values()],
        accepted_terms(connection),
        revisions,
        {one for page in pages for one in find_booked_months(connection, months, list(page))},
    )
