"""Queues alerts, and delivers them to a real support service."""

from __future__ import annotations

import asyncio
import json
from email import message_from_bytes
from email.policy import default

import pytest

from services.status.alerts.delivery import deliver_waiting
from services.status.alerts.store import list_alerts
from services.status.page.subscribers.webhooks.options import WebhookOptions
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.tables import webhook_calls
from services.support.tables import outgoing_emails
from shared.database import read_transaction, write_transaction
from shared.web.peer_client import PeerClient
from tests.services.status.kit import basics as page
from tests.services.status.kit.basics import rows
from tests.services.support.kit import basics as desk

URL = "https://hooks.demo.example/in"


@pytest.fixture
def support(tmp_path):
    with desk.support_database("sqlite", tmp_path) as engine:
        yield engine


def add(engine, **options):
    with write_transaction(engine) as connection:
        return add_webhook(connection, URL, None, None, page.clock(0), WebhookOptions(**options))[0]


def bodies(engine, hook):
    return [json.loads(row.body) for row in rows(engine, webhook_calls) if row.hook == hook]


def emails(support):
    found = [row for row in rows(support, outgoing_emails) if row.purpose == "alert" and row.data]
    return [message_from_bytes(row.data, policy=default) for row in found]


def submit(here, url, token=desk.TOKEN):
    asyncio.run(deliver_waiting(here.engine, PeerClient(url, lambda: token, "X"), here.clock))
    with read_transaction(here.engine) as connection:
        return [(one.email, one.reason) for one in list_alerts(connection, 10)]
