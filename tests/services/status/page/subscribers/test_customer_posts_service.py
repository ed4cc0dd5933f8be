"""From the staff's API to a contact's mailbox, with real Kafka, status service and mail server."""

from __future__ import annotations

import asyncio
from email import message_from_bytes
from email.policy import default

from garant.time import DAY
from services.support.mail.sending.delivery import deliver_emails
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import wall_clock
from tests.kit.waiting import eventually
from tests.services.audit.kit.example_journal import write_journal
from tests.services.sla.kit.story import Story, started
from tests.services.status.kit.basics import rows
from tests.services.status.kit.incidents import plan
from tests.services.status.kit.service import URL, StatusPage, report
from tests.services.support.kit.basics import TOKEN, api_client, serve_api, support_database


def post_and_opt_out(page, support, http, mail, address):
    def wait_for_emails(count):
        eventually(lambda: len(mail.messages(address)) == count)
        return message_from_bytes(mail.messages(address)[-1].raw, policy=default)

    eventually(lambda: page.ask("GET", "/audience?component=api").json().get("contacts") == 1)
    incident = {"title": {"en": "Slow answers"}, "text": {"en": "We look."}, "impact": "minor"}
    opened = page.ask("POST", "/incidents", incident | {"targets": ["api-target"], "notify_customers": True})
    assert opened.json().get("is_private"), opened.text
    assert "Slow answers" in wait_for_emails(1)["Subject"]
    told = f"/incident-emails/{opened.json()['incident']}"
    eventually(lambda: [one["state"] for one in http.get(told).json()["contacts"]] == ["accepted"])

    work = plan(wall_clock())
    planned = page.ask("POST", "/maintenance", work | {"components": ["api"], "notify_customers": True})
    path = f"/maintenance/{planned.json()['maintenance']}"
    assert "Database upgrade" in wait_for_emails(2)["Subject"]
    assert page.ask("PUT", path, work | {"title": {"en": "Disks"}}).json()["notify_customers"]
    moved = page.ask("PUT", path, plan(wall_clock(), 2 * DAY, notify_subscribers=False)).json()
    assert (moved["notify_subscribers"], moved["notify_customers"]) == (False, False)
    eventually(lambda: "Disks" not in page.get("/en/").text)
    assert page.ask("DELETE", f"{path}?notify_customers=true").json()["notify_subscribers"]
    eventually(lambda: any(b"cancelled" in one.raw for one in mail.messages(address)))

    email = message_from_bytes(mail.messages(address)[-1].raw, policy=default)
    assert email["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
    link = email["List-Unsubscribe"].strip().strip("<>").removeprefix(URL)
    assert page.post(link, {"List-Unsubscribe": "One-Click"}).status_code == 200
    assert page.ask("GET", "/audience").json()["unreachable"] == [{"account": "A-1", "reason": "opted_out"}]
    assert len(rows(support, outgoing_emails)) == 3
    assert address not in page.log.read_text()


async def test_a_contact_is_told_of_incidents_and_maintenance_until_they_opt_out(topics, mail, tmp_path):
    story, address, sender = Story().at(wall_clock()), mail.new_user(), mail.new_user()
    story.record(started(targets=["api-target"], starts_on="2024-01-01"))
    await asyncio.to_thread(write_journal, topics, story.entries)
    await asyncio.to_thread(report, topics, "up")
    relay = {"smtp_host": mail.host, "smtp_port": mail.smtp_port, "smtp_tls": "none"}
    settings = SupportSettings(address=sender, smtp_user=sender, smtp_password=mail.users[sender], **relay)
    with (
        support_database("sqlite", tmp_path) as support,
        serve_api(support, wall_clock, settings) as url,
        api_client(url) as http,
    ):
        http.put("/contacts/anna", json={"account": "A-1", "addresses": [address], "language": "en"})
        page = StatusPage(tmp_path / "home", garant_status_support_url=url, garant_status_support_token=TOKEN)
        sending = asyncio.create_task(
            deliver_emails(support, settings.relay(), settings.delivery(), wall_clock)
        )
        try:
            page.start()
            await asyncio.to_thread(page.wait_until_ready)
            await asyncio.to_thread(post_and_opt_out, page, support, http, mail, address)
        finally:
            page.stop()
            sending.cancel()
            await asyncio.wait({sending})
