"""Which subscriptions had an outage or an incident lately, as the status service has last reported."""

from __future__ import annotations

from collections import defaultdict
from functools import lru_cache
from typing import Any

from sqlalchemy import Connection, select

from garant.choices import LANGUAGES
from garant.client.support.outages import TicketIncident, TicketOutage
from garant.events import Severity
from garant.terms import NEXT_BUSINESS_DAY, SupportTerms, minutes_of_allowance
from services.support.installation.profile.store import read_profile
from services.support.tables import recent_outages
from shared.database import upsert
from shared.requests.support.outages import DownTarget, RecentIncident, RecentOutages


@lru_cache(maxsize=1)
def _index_report(stored: str) -> tuple[dict[str, list[DownTarget]], dict[str, list[RecentIncident]]]:
    """Parses an outage report into its targets and its incidents, by subscription. The result is cached:
    every new ticket needs it, and after a large outage parsing takes longer than opening the ticket."""
    report = RecentOutages.model_validate_json(stored)
    targets, incidents = defaultdict(list), defaultdict(list)
    for target in report.targets:
        for subscription in target.subscriptions:
            targets[subscription].append(target)
    for incident in report.incidents:
        for subscription in incident.subscriptions:
            incidents[subscription].append(incident)
    return targets, incidents


class KnownOutages:
    """The status service's last report of outages and incidents. `raises_tickets` says whether tickets get a
    higher severity during an outage. It is false if nothing was down or the vendor has switched that off."""

    def __init__(self, connection: Connection, report: RecentOutages | None = None) -> None:
        """Read the stored report, or a newer `report` that is not stored yet."""
        stored = report.model_dump_json() if report else connection.scalar(select(recent_outages.c.report))
        self._targets, self._incidents = _index_report(stored) if stored else ({}, {})
        self.raises_tickets = bool(self._targets) and read_profile(connection).outage_severity != "off"

    def find_outage(self, subscription: str | None, at: int) -> TicketOutage | None:
        """The subscription's outage at `at` (ms), or None. Announced maintenance does not count."""
        down = [
            (target, outage)
            for target in self._targets.get(subscription or "", ())
            for outage in target.outages
            if any(start <= at < end for start, end in outage.spans)
        ]
        if not down:
            return None
        ends = [outage.ends_at for _, outage in down if outage.ends_at is not None]
        return TicketOutage(
            names={one: sorted({target.names.get(one, "") for target, _ in down}) for one in LANGUAGES},
            starts_at=min(outage.starts_at for _, outage in down),
            ends_at=max(ends) if len(ends) == len(down) else None,
        )

    def find_incident(self, subscription: str | None, at: int) -> TicketIncident | None:
        """The incident that a ticket of the subscription belongs to if received at `at` (ms), or None. If
        several match, the last one opened by `at` wins, or else the first one opened after `at`."""
        own = self._incidents.get(subscription or "", ())
        found = (one.about for one in own if one.span[0] <= at < one.span[1])
        return min(found, key=lambda one: (one.opened_at > at, abs(one.opened_at - at)), default=None)

    def ticket_columns(self, subscription: str | None, received_at: int) -> dict[str, Any]:
        """The values for the columns `outage` and `incident` of a ticket received at `received_at` (ms)."""
        found = {
            "outage": self.find_outage(subscription, received_at),
            "incident": self.find_incident(subscription, received_at),
        }
        return {column: value and value.model_dump(mode="json") for column, value in found.items()}


def store_outages(connection: Connection, report: RecentOutages) -> None:
    """Store the status service's report of recent outages, replacing the previous report."""
    upsert(connection, recent_outages, {"row": 1, "report": report.model_dump_json()})


def may_down_be_slower(terms: SupportTerms | None, usual: Severity) -> bool:
    """Whether raising a ticket from the `usual` severity to `down` could delay or remove its deadline. A
    vendor is free to publish such terms. If the answer depends on the time of day, it is True."""
    if terms is None:
        return False
    if terms.out_of_hours or (usual in terms.always_open and "down" not in terms.always_open):
        return True
    tables = filter(None, (terms.first_response, terms.resolution))
    pairs = ((row.down, getattr(row, usual)) for table in tables for row in (table.cloud, table.on_premises))
    return any(
        down in (None, NEXT_BUSINESS_DAY)
        or minutes_of_allowance(down or "", terms) > minutes_of_allowance(other, terms)
        for down, other in pairs
        if other is not None
    )
