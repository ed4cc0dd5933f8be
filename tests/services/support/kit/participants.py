"""A ticket in which several people write."""

from __future__ import annotations

import itertools
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine

from garant.events import FirstResponseSent
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.acknowledgements import acknowledge_ticket
from services.support.tickets.inbox.store import HandledEmail
from services.support.tickets.ticket_events import get_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, Inbox, SetClock, add_customers, email, support_settings

ALIAS, MAX, SUPPLIER = "help@garant.test", "max@garant.example", "help@supplier.example"
UGO, EVA, ZOE = "ugo@demo.example", "eva@agency.example", "zoe@elsewhere.example"
CARLA, FORM = "carla@other.example", "noreply@demo.example"
FIRST, RE = "T-000001", "Re: It is slow [T-000001]"
_NUMBERS = itertools.count()


class Desk:
    """The mailbox and the API of one support service."""

    def __init__(self, inbox: Inbox, http: httpx.Client) -> None:
        self.inbox, self.http = inbox, http

    def receive(self, sender: str, subject: str = "It is slow", *more: str, **rest: Any) -> HandledEmail:
        rest.setdefault("message_id", f"<n{next(_NUMBERS)}@x>")
        return self.inbox.receive_one(email(subject, sender=sender, more=more, **rest))

    def sent_to(self) -> list[str]:
        return sorted(row.recipient for row in self.inbox.rows(outgoing_emails))

    def answer(self, ticket: str | None = FIRST, **more: Any) -> set[str]:
        """Who gets an answer now."""
        text = f"Answer {next(_NUMBERS)}."
        self.post(f"/tickets/{ticket}/response", text=text, **more)
        sent = [one["recipient"] for one in self.show(ticket)["emails"] if text in (one["text"] or "")]
        assert len(sent) == len(set(sent))
        return set(sent)

    def acknowledge(self) -> None:
        with write_transaction(self.inbox.engine) as connection:
            row = get_ticket(connection, FIRST)
            acknowledge_ticket(connection, self.inbox.settings, row, None, self.inbox.clock)

    def show(self, ticket: str | None = FIRST) -> Any:
        return self.http.get(f"/tickets/{ticket}").json()

    def post(self, path: str, **body: Any) -> Any:
        response = self.http.post(path, json=body)
        assert response.is_success, response.text
        return response.json()

    def is_answered(self) -> bool:
        return any(isinstance(one, FirstResponseSent) for one in self.inbox.events())

    def assert_note(self, handled: HandledEmail) -> None:
        assert (handled.state, handled.ticket, handled.is_note) == ("staff", FIRST, True)
        assert (ANNA in self.sent_to(), self.is_answered()) == (False, False)
        assert self.show()["messages"][-1]["is_note"]


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    return support_settings(aliases=ALIAS)


@pytest.fixture
def desk(engine: Engine, http: httpx.Client, clock: SetClock) -> Desk:
    add_customers(engine, clock)
    http.put("/contacts/C-5", json={"account": "A-1", "addresses": [FORM], "language": "de"})
    return Desk(Inbox(engine, clock, aliases=ALIAS), http)


@pytest.fixture
def asked(desk: Desk) -> Desk:
    """Anna has opened the first ticket."""
    desk.receive(ANNA, message_id="<anna@x>")
    return desk
