"""The routes about outages, and about the tickets that customers open during them."""

from __future__ import annotations

from fastapi import APIRouter, Response
from sqlalchemy import Engine

from garant.client.support.outages import IncidentTickets, SentReplies
from garant.errors import InvalidRequest, NotFound
from services.support.settings import SupportSettings
from services.support.tickets.inbox.outage_replies import apply_outage_report
from services.support.tickets.outage_tickets import list_incident_tickets, send_incident_reply
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.outages import IncidentReply, IncidentTicketQuery, RecentOutages
from shared.web.api import IdempotencyKey


def outage_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["tickets"])

    @routes.put("/outages", status_code=204, response_class=Response)
    def put_outages(body: RecentOutages) -> None:
        """Replace what support knows of recent outages and incidents. The status service calls this."""
        with write_transaction(engine) as connection:
            apply_outage_report(connection, settings, body, clock)

    @routes.post("/incident-tickets/search")
    def search(body: IncidentTicketQuery) -> IncidentTickets:
        """The tickets that the given accounts opened in the given period, each with its first lines."""
        with read_transaction(engine) as connection:
            return list_incident_tickets(connection, settings, body, clock())

    @routes.post("/incident-tickets/replies")
    def reply(body: IncidentReply, key: IdempotencyKey = None) -> SentReplies:
        """Answer several tickets, each in its own thread. The reply counts as their first response, and
        unclassified tickets are classified as `global`. Repeating a request sends no duplicate. To send the
        same text again, use a new idempotency key."""
        sent = SentReplies(answered=[], skipped=[])
        for ticket in dict.fromkeys(body.tickets):
            try:
                # One transaction for each ticket, so that incoming emails need not wait.
                with write_transaction(engine) as connection:
                    send_incident_reply(connection, settings, ticket, body, clock, key)
                sent.answered.append(ticket)
            except InvalidRequest, NotFound:
                sent.skipped.append(ticket)
        return sent

    return routes
