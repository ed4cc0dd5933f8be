"""From Kafka to a mailbox's outbox and a chat, with the commands that staff use."""

from __future__ import annotations

import asyncio
import json

from garant.events import Evidence, TargetStateChanged
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import wall_clock
from shared.kafka.publish import publish_events
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.kit.waiting import eventually
from tests.services.status.kit.basics import rows
from tests.services.status.kit.service import TOKEN, read_email, receiver, start
from tests.services.support.kit import basics as desk

__all__ = ["receiver", "start"]


def report(kafka, state):
    now, because = wall_clock(), (Evidence("tcp:443", "bern", "refused"),)
    asyncio.run(publish_events(kafka, [TargetStateChanged("private-db", now, state, now, because)], "/test"))


def test_staff_are_alerted_of_what_happened_while_the_service_was_stopped(
    topics, start, receiver, tmp_path, monkeypatch
):
    settings = SupportSettings(staff_language="en")
    with (
        desk.support_database("sqlite", tmp_path) as support,
        desk.serve_api(support, wall_clock, settings) as url,
    ):
        page = start(
            garant_status_support_url=url,
            garant_status_support_token=desk.TOKEN,
            garant_status_webhook_private_hosts="localhost",
            garant_status_webhook_ca_file=receiver.ca_file,
        )
        monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
        monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
        page.wait_until_ready()
        assert "No alerts" in garant("alert list")
        assert "nobody gets alerts" in refusal("alert test")
        assert "went to nobody" in run("alert list").stderr
        settings.staff = (desk.STAFF,)
        address = f"https://localhost:{receiver.port}"
        garant(f"webhook add {address}/customer")
        garant(f"webhook add {address}/chat --alerts all --format mattermost")
        assert "only the format slack" in refusal(f"webhook add {address} --language de")
        assert "budget" in run(f"webhook add {address} --alerts budgets").stderr
        assert [one["announcements"] for one in garant_json("webhook list")] == [True, False]

        page.stop()
        report(topics, "down")
        (page.home / "status.snapshot").unlink(missing_ok=True)
        page.start()
        eventually(lambda: receiver.received)
        report(topics, "up")
        eventually(lambda: len(receiver.received) == len(rows(support, outgoing_emails)) == 2)

        titles = ["Down: private-db", "Back up: private-db"]
        posted = [(one.path, json.loads(one.body)["text"].partition("\n")[0]) for one in receiver.received]
        assert posted == [("/chat", title) for title in titles]
        assert {read_email(row)["Subject"] for row in rows(support, outgoing_emails)} == set(titles)
        _, down, _ = garant_json("alert list")
        shown = garant(f"alert show {down['alert']}")
        assert "tcp:443 from bern (refused)" in shown
        assert "email: 1 waiting" in shown
        assert "no alert nine" in refusal("alert show nine")
