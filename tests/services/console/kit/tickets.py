"""Tickets to work on in the console."""

from __future__ import annotations

from typing import Any

import pytest

from garant import client as api_client
from garant.client import SUPPORT
from services.support.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.console.kit.some_services import others_away
from tests.services.support.kit.basics import FRIDAY, Inbox, add_customers, email, support_database

TICKET, MAX = "/tickets/T-000001", SUPPORT._replace(author="max")
PEOPLE = {"anna": ["support"], "max": ["support"], "bea": ["billing"], "gone": []}


@pytest.fixture
def inbox(tmp_path, monkeypatch):
    with support_database("sqlite", tmp_path) as engine, others_away() as away:
        for name, value in away.items():
            monkeypatch.setenv(name.replace("SUPPORT", "BILLING"), value)
        inbox = Inbox(engine, SetClock(FRIDAY), staff_language="en")
        add_customers(engine, inbox.clock)
        inbox.receive(email("No sound"))
        with serve_api(build_api(engine, inbox.settings, TOKEN, inbox.clock, list, list), "support"):
            SUPPORT.put("/staff/old", {"name": "Old"})
            for one, roles in PEOPLE.items():
                SUPPORT.put(
                    f"/staff/{one}", {"name": one.title(), "email": f"{one}@v.example", "roles": roles}
                )
            yield inbox


BRING_FILE = """(field, [event, name, size]) => {
  const data = new DataTransfer(), options = { bubbles: true, cancelable: true };
  data.items.add(new File([new Uint8Array(size)], name));
  field.dispatchEvent(event === "paste"
    ? new ClipboardEvent(event, { ...options, clipboardData: data })
    : new DragEvent(event, { ...options, dataTransfer: data }));
}"""
"""Pastes or drops a file of `size` bytes."""


def find_ticket(subject: str) -> dict[str, Any]:
    """The ticket with this subject, once there is one."""
    found = eventually(lambda: api_client.SUPPORT.get("/tickets", q=subject.split()[-1]))
    return read_ticket(found[0]["ticket"])


def read_ticket(ticket: str) -> dict[str, Any]:
    details: dict[str, Any] = api_client.SUPPORT.get(f"/tickets/{ticket}")
    return details
