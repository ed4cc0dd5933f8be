"""The summary that an alert links to: what is down, since when, for how many customers, and incidents."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from urllib.parse import urlencode

from msgspec import Struct

from garant.client import RequestRefused
from garant.client.status.audience import GET_AUDIENCE
from garant.client.status.incidents import LIST_INCIDENTS
from garant.client.status.targets import OutageResponse, TargetResponse
from services.console.screens.status_page.screen import address_of, pick
from services.console.staff.request import RequestContext

MAX_DOWN = 200
"""The most targets in a summary, because their ids must fit into a URL."""
_TIMEOUT_S = 2


class OutageSummary(Struct, frozen=True):
    """The targets that are down, and the number of affected `customers` (None if unknown). `incidents` has
    the titles of the open incidents about these targets, by URL."""

    targets: Sequence[TargetResponse]
    customers: int | None
    incidents: dict[str, str]
    new_incident: str

    @property
    def oldest(self) -> OutageResponse | None:
        return min(
            (one.outage for one in self.targets if one.outage), key=lambda one: one.starts_at, default=None
        )


def summarize_outage(request: RequestContext, targets: Sequence[TargetResponse]) -> OutageSummary | None:
    """Summarises the unplanned outages, or returns None if there is none. Omits slow or failed data."""
    if not (down := [one for one in targets if one.shown_state == "down"][:MAX_DOWN]):
        return None
    ids = [one.target for one in down]
    status, customers, incidents = request.status._replace(timeout_s=_TIMEOUT_S), None, {}
    with suppress(RequestRefused):
        incidents = {
            address_of(one.incident): pick(request, one.title)
            for one in status.call(LIST_INCIDENTS, open=True, private=True)
            if set(ids)
            & set(one.targets).union(
                *(part.targets for part in one.component_details if part.component in one.components)
            )
        }
        customers = status.call(GET_AUDIENCE, target=ids, private=True, with_contacts=False).customers
    form = f"/status-page/incidents/new?{urlencode({'target': ids}, doseq=True)}"
    return OutageSummary(down, customers, incidents, form)
