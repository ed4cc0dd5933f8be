"""An incident's impact, as shown on its page: outages, affected customers, who was notified, and the cost."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from decimal import Decimal
from typing import Any
from urllib.parse import urlencode

from msgspec import Struct

from garant.client import RequestRefused, ServiceClient
from garant.client.billing.credits import LIST_CREDITS, BookedCreditResponse
from garant.client.status.incidents import (
    GET_INCIDENT_COST,
    GET_INCIDENT_IMPACT,
    AffectedCustomer,
    CreditShare,
    IncidentImpact,
    IncidentOutage,
    IncidentResponse,
)
from garant.client.status.locations import LIST_UNCONFIRMED_OUTAGES, UnconfirmedOutage
from garant.client.support.notifications import GET_INCIDENT_EMAILS, ToldContact
from garant.client.support.outages import SEARCH_INCIDENT_TICKETS, IncidentTickets
from garant.time import DAY, MINUTE, format_instant, parse_instant
from services.console.screens.status_page.screen import address_of, pick
from services.console.staff.request import RequestContext

MAX_LISTED = 200
_GOODWILL_WITHIN_MS = 90 * DAY
"""Goodwill is not linked to incidents, so the page shows goodwill up to this long after the resolution."""
_COST_TIMEOUT_S = 2
"""How long the page waits for an incident's cost in credits. It is short, because the page must open quickly
during an outage. After a timeout, the status service goes on calculating, and the page asks again."""


class CustomerRow(Struct, frozen=True):
    """An affected customer, with the latest email to each contact, the credits that the outages change, and
    the goodwill given since the incident began."""

    customer: AffectedCustomer
    emails: list[ToldContact]
    credits: list[CreditShare]
    goodwill: list[BookedCreditResponse]

    @property
    def was_told(self) -> bool:
        return any(email.state == "accepted" for email in self.emails)

    @property
    def cost(self) -> dict[str, str]:
        return _sum_cost(self.credits)


def read_impact(request: RequestContext, incident: IncidentResponse) -> dict[str, Any]:
    """Reads the values for incident.html. `customers` and `cost` are None while they are not known."""
    id = incident.incident
    asked_emails = request.start(lambda: request.support.call(GET_INCIDENT_EMAILS, id))
    asked_credits = request.start(lambda: _read_credits(request, id))
    asked_goodwill = request.start(lambda: _read_goodwill(request.billing, incident.opened_at))
    impact = request.start(lambda: request.status.call(GET_INCIDENT_IMPACT, id))()
    outages = [outage for outage in (impact.outages if impact else ()) if outage.is_included]
    asked_tickets = request.start(lambda: _read_tickets(request, incident, impact))
    unconfirmed = _read_unconfirmed(request, outages)
    emails, credits = asked_emails(), asked_credits()
    emails_of, credits_of = defaultdict(list), defaultdict(list)
    for email in emails.contacts if emails else ():
        emails_of[email.account].append(email)
    for credit in credits or ():
        credits_of[credit.account].append(credit)
    goodwill_of = defaultdict(list)
    until = parse_instant(incident.resolved_at) + _GOODWILL_WITHIN_MS if incident.resolved_at else request.now
    for gift in asked_goodwill() or ():
        if incident.opened_at <= gift.booked_at <= format_instant(until) and Decimal(gift.granted):
            goodwill_of[gift.account].append(gift)
    rows = None
    if impact and impact.customers is not None:
        rows = [
            CustomerRow(one, emails_of[one.account], credits_of[one.account], goodwill_of[one.account])
            for one in impact.customers
        ]
        rows.sort(key=lambda row: (row.was_told, -max(map(Decimal, row.cost.values()), default=0)))
        request.customers.read_names(row.customer.account for row in rows[:MAX_LISTED])
    sent = emails.updates if emails else None
    # The emails of a recent update are still on their way, so the page keeps asking.
    is_recent = parse_instant(incident.updates[0].at) > request.now - 2 * MINUTE
    return {
        "outages": outages,
        "nearby": [outage for outage in impact.outages if not outage.is_included] if impact else [],
        "down_ms": _sum_downtime(outages, request.now),
        "has_impact": impact is not None,
        "unconfirmed_outages": unconfirmed,
        "customers": rows,
        "sent": sent,
        "tickets": asked_tickets(),
        "cost": None if credits is None else _sum_cost(credits),
        "is_expected": any(credit.is_expected for credit in credits or ()),
        "goodwill": _link_goodwill(request, incident, outages, rows or []),
        "is_waiting": is_recent or (impact and credits is None),
    }


def _read_goodwill(billing: ServiceClient, since: str) -> list[BookedCreditResponse]:
    """Reads all goodwill that was booked from the instant `since` on, and some from before it."""
    gifts: list[BookedCreditResponse] = []
    for page in billing.read_pages(LIST_CREDITS, search="/goodwill/"):  # the newest come first
        gifts += page
        if gifts and gifts[-1].booked_at < since:
            break
    return gifts


def _read_tickets(
    request: RequestContext, incident: IncidentResponse, impact: IncidentImpact | None
) -> IncidentTickets | None:
    """Returns the affected customers' tickets, including those opened up to a day after the incident. People
    often ask about a night's outage only the next morning."""
    if impact is None or not impact.customers or impact.tickets_since is None or incident.withdrawn_at:
        return None
    end = parse_instant(incident.resolved_at) if incident.resolved_at else request.now
    times = {"since": format_instant(impact.tickets_since), "until": format_instant(end + DAY)}
    body = {"accounts": [customer.account for customer in impact.customers], **times}
    found = request.support.call(SEARCH_INCIDENT_TICKETS, body=body)
    request.customers.read_names(ticket.account for ticket in found.tickets)
    return found


def _read_credits(request: RequestContext, incident: str) -> list[CreditShare] | None:
    with suppress(RequestRefused):
        return request.status._replace(timeout_s=_COST_TIMEOUT_S).call(GET_INCIDENT_COST, incident)
    return None


def _sum_downtime(outages: list[IncidentOutage], now: int) -> int:
    """Returns how long at least one target was down, in ms. `outages` must be sorted oldest first."""
    total = reached = 0
    for outage in outages:
        start, end = parse_instant(outage.starts_at), parse_instant(outage.ends_at) if outage.ends_at else now
        total += min(outage.down_ms, max(end - max(start, reached), 0))
        reached = max(reached, end)
    return total


def _sum_cost(credits: list[CreditShare]) -> dict[str, str]:
    """Returns the amount that the outages add to these credits, by currency."""
    totals: dict[str, Decimal] = defaultdict(Decimal)
    for credit in credits:
        totals[credit.currency] += Decimal(credit.with_outages) - Decimal(credit.without_outages)
    return {currency: f"{total:.2f}" for currency, total in sorted(totals.items())}


def _read_unconfirmed(
    request: RequestContext, outages: list[IncidentOutage]
) -> dict[str, list[UnconfirmedOutage]]:
    """By target, the parts of these outages that only a monitor has reported."""
    found, now = defaultdict(list), format_instant(request.now)
    with suppress(RequestRefused):  # the page must open even without the database of monitors' votes
        for part in request.status.call(LIST_UNCONFIRMED_OUTAGES) if outages else ():
            own = (outage for outage in outages if outage.target == part.target)
            if any(one.starts_at < part.ends_at and part.starts_at < (one.ends_at or now) for one in own):
                found[part.target].append(part)
    return found


def _link_goodwill(
    request: RequestContext,
    incident: IncidentResponse,
    outages: list[IncidentOutage],
    rows: list[CustomerRow],
) -> str:
    """Returns the URL of a goodwill form for the affected subscriptions. Returns "" if there are none, or too
    many for a URL: staff then give goodwill for each outage."""
    subscriptions = [name for row in rows for name in row.customer.subscriptions]
    fields = {
        "subscriptions": " ".join(subscriptions),
        "at": outages[0].starts_at if outages else incident.opened_at,
        "reason": pick(request, incident.title),
        "back": address_of(incident.incident),
    }
    return f"/credits/goodwill?{urlencode(fields)}" if 0 < len(subscriptions) <= MAX_LISTED else ""
