"""Opens tickets, and asks the API about them."""

from __future__ import annotations

import secrets
from datetime import date
from typing import Any

import httpx2 as httpx
from msgspec.structs import replace

from garant.choices import LANGUAGES
from garant.time import DAY, MINUTE, format_instant
from services.audit.figures.account_month import read_account_month
from services.support.tickets.requester import Requester
from services.support.tickets.ticket_events import NewTicket, open_ticket
from services.support.tickets.without_support import find_tickets_without_support, mark_without_support
from services.support.tickets.worklist import read_worklist
from shared.database import write_transaction
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import started


def on_plan(plan, subscription="S-1", account="A-1"):
    return replace(started(subscription, account, starts_on="2026-01-01"), plan=plan)


def mark_all(support):
    for ticket in find_tickets_without_support(support.engine, support.clock()):
        mark_without_support(support.engine, support.settings, ticket, support.clock)


def worklist(support, later_ms=0):
    with support.engine.connect() as connection:
        return read_worklist(connection, support.clock() + later_ms)


def open_for(support, ticket, subscription="S-1", account="A-1", ago_ms=0):
    who = Requester(account, None, "fr", subscription)
    new = NewTicket(who, "down", support.clock() - ago_ms, "api", ticket=ticket)
    with write_transaction(support.engine) as connection:
        open_ticket(connection, new, support.clock)


def found(http: httpx.Client, **wanted: Any) -> list[str]:
    """The subjects of the tickets that the API finds."""
    response = http.get("/tickets", params=wanted)
    assert response.status_code == 200, response.text
    return [ticket["subject"] for ticket in response.json()]


def report(http, now, *, began=-10 * MINUTE, down=True, incident=None):
    """Reports as the status service does. `began` is relative to `now`, and `incident` is a URL."""
    span, of = [now + began, now + 5 * MINUTE], ["S-1"]
    outage = {"starts_at": span[0], "ends_at": None, "spans": [span]}
    target = {"names": dict.fromkeys(LANGUAGES, "Shop"), "subscriptions": of, "outages": [outage]}
    about = {"incident": "abc", "title": {"it": "Login lento"}, "opened_at": format_instant(span[0])}
    about["url"] = {"it": incident} if incident else {}
    incidents = [] if incident is None else [{"about": about, "subscriptions": of, "span": span}]
    body = {"since": now - DAY, "targets": [target] if down else [], "incidents": incidents}
    assert http.put("/outages", json=body).status_code == 204


TOKEN = secrets.token_urlsafe(32)


def ask(desk, path="", account="A-1", **query):
    headers = {"Authorization": f"Bearer {TOKEN}"}
    return desk.http.get(f"/portal/accounts/{account}/tickets{path}", headers=headers, params=query)


NOVEMBER = date(2026, 11, 1)


def responses(desk, account):
    return read_account_month(replica_of(desk.story), account, NOVEMBER, desk.clock()).responses


def do(engine, function, *arguments):
    with write_transaction(engine) as connection:
        return function(connection, *arguments)
