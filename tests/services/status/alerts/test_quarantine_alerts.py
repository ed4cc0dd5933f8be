"""Staff hear of a contact's email in quarantine, but not what it says."""

from fastapi import FastAPI
from fastapi.testclient import TestClient

from services.status.alerts.api import alert_routes
from services.support.tickets.inbox.store import list_quarantined_accounts
from shared.alerts.kinds import ALERT_KINDS
from shared.conditions.collect import collect_conditions, drop_pending
from shared.database import read_transaction
from tests.kit.databases import SetClock
from tests.services.status.kit.alert_emails import add, bodies, emails, submit, support
from tests.services.status.kit.alerting import AlertingStatus
from tests.services.support.kit import basics as desk

__all__ = ["support"]


def test_people_are_alerted_once_an_hour_and_json_webhooks_never(engine, support):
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
            here.conditions = collect_conditions([("support", url)])
            assert here.titles() == titles
        assert "emails_quarantined" not in {one.name for one in drop_pending(here.conditions)}
        assert "bait" not in str(here.conditions).lower()
        assert (here.titles(60), here.titles(120)) == ([title], [])
        here.wait(120)  # the general condition begins after four hours, and is no news about a customer
        here.conditions = collect_conditions([("support", url)])
        assert "emails_quarantined" in {one.name for one in drop_pending(here.conditions)}
        assert here.titles() == []
        assert submit(here, url) == [("queued", "")] * 2
    assert (len(bodies(engine, chat)), bodies(engine, program)) == (2, [])
    assert "bait" not in f"{emails(support)[0]} {bodies(engine, chat)}".lower()
    api = FastAPI()
    api.include_router(alert_routes(engine, lambda: "UTC", "", here.clock))
    listed = TestClient(api).get("/alerts").raise_for_status().json()
    assert [one["about"]["type"] for one in listed] == ["ticket.quarantined"] * 2
