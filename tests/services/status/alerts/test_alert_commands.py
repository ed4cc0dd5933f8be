"""`garant alert` says what became of an alert's emails, and asks support's outbox for that."""

from __future__ import annotations

import asyncio

import pytest

from cli.commands import alert as alert_command
from services.status.alerts.api import alert_routes
from services.status.alerts.delivery import deliver_waiting
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.smtp_client import Accepted, Refused
from services.support.settings import SupportSettings
from shared.database import write_transaction
from shared.web.api import new_api
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import garant, garant_json, refusal, serve_api
from tests.kit.databases import SetClock
from tests.services.support.kit import basics as desk


@pytest.mark.parametrize("database", ["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)])
def test_an_alert_counts_as_sent_only_once_the_relay_has_accepted_it(engine, database, tmp_path, monkeypatch):
    clock, tokens = SetClock("2026-01-15T12:00:00.000Z"), [desk.TOKEN]
    answers = []

    def pass_time(_seconds):
        asyncio.run(deliver_waiting(engine, client, clock))
        with write_transaction(support) as connection:
            for email, answer in zip(select_due_emails(connection, clock(), 10, ()), answers, strict=False):
                record_result(connection, email, answer, clock())

    monkeypatch.setattr(alert_command, "time", type("Time", (), {"sleep": pass_time}))
    monkeypatch.setattr(alert_command, "_CHECKS", 2)
    monkeypatch.setattr("services.status.alerts.api._SUPPORT_TIMEOUT_S", None)
    with (
        desk.support_database(database, tmp_path) as support,
        desk.serve_api(support, clock, SupportSettings(staff="a@x.example,b@x.example")) as url,
    ):
        client, api = PeerClient(url, lambda: tokens[-1], "X"), new_api("status")
        api.include_router(alert_routes(engine, lambda: "UTC", "", clock, client))
        with serve_api(api, "status"):
            assert "reached nobody yet" in refusal("alert test")
            assert "2 waiting" in garant("alert list")

            answers += [Accepted("queued"), Refused(550, "no such user")]
            pass_time(0)
            (first,) = garant_json("alert list")
            shown = garant("alert show", first["alert"])
            assert "1 sent, 1 failed (refused)" in shown
            assert "sent at: 2026-01-15T12:00" in shown
            assert "1 sent, 1 failed (refused)" in garant("alert test")

            tokens.append("wrong")
            assert "email: unknown" in garant("alert show", first["alert"])
            assert [one["email"] for one in garant_json("alert list")] == ["queued"] * 2
