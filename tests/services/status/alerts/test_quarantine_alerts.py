"""Staff hear of a contact's email in quarantine, but not what it says."""

import asyncio

from fastapi import FastAPI
from fastapi.testclient import TestClient

from services.status.alerts import quarantine_alerts
from services.status.alerts.api import alert_routes
from services.support.tickets.inbox.store import list_quarantined_accounts
from shared.alerts.kinds import ALERT_KINDS
from shared.database import read_transaction
from shared.web.peer_client import PeerClient
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.status.kit.alert_emails import add, bodies, emails, submit, support
from tests.services.status.kit.alerting import AlertingStatus
from tests.services.support.kit import basics as desk

__all__ = ["support"]


async def ask_support(watch, url):
    task = asyncio.create_task(watch.run(PeerClient(url, lambda: desk.TOKEN, "X")))
    await asyncio.to_thread(eventually, lambda: watch.waiting)
    task.cancel()


def test_people_are_alerted_once_an_hour_and_json_webhooks_never(engine, support, monkeypatch):
    monkeypatch.setattr(quarantine_alerts, "_ASK_EVERY_S", 0.02)
    program, chat = add(engine, alerts=ALERT_KINDS), add(engine, alerts=("ticket",), format="slack")
    here, inbox = AlertingStatus(engine), desk.Inbox(support, SetClock())
    desk.add_customers(support, inbox.clock)
    title = "Customer email in quarantine: A-1"

    def receive(sender):
        here.wait(1)
        inbox.clock.now = here.now
        inbox.receive(
            desk.email("Bait", "Bait", sender=sender, verdict="dkim=fail", message_id=f"<{here.now}@x>")
        )

    with desk.serve_api(support, here.clock, inbox.settings) as url:
        receive("zoe@elsewhere.example")
        with read_transaction(support) as connection:
            assert list_quarantined_accounts(connection, 0) == []
        for sender, titles in ((desk.ANNA.replace("@", "+bait@"), [title]), (desk.ANNA, [])):
            receive(sender)
            here.start()
            asyncio.run(ask_support(here.instance.dispatcher.quarantine, url))
            assert here.titles() == titles
        assert (here.titles(60), here.titles(120)) == ([title], [])
        assert submit(here, url) == [("queued", "")] * 2
    assert (len(bodies(engine, chat)), bodies(engine, program)) == (2, [])
    assert "bait" not in f"{emails(support)[0]} {bodies(engine, chat)}".lower()
    api = FastAPI()
    api.include_router(alert_routes(engine, lambda: "UTC", "", here.clock))
    listed = TestClient(api).get("/alerts").raise_for_status().json()
    assert [one["about"]["type"] for one in listed] == ["ticket.quarantined"] * 2
