"""Other billing systems that receive credits: a webhook and a spreadsheet."""

from __future__ import annotations

import asyncio
import base64
import csv
import io
import json
import os
from collections.abc import AsyncIterator
from datetime import date
from pathlib import Path
from unittest.mock import patch

import pytest
from pydantic import SecretStr

from cli.audit.checks.deductions import DeductionCheck, check_deductions
from garant.errors import OperatorError
from garant.money import parse_amount
from garant.time import HOUR, Instant
from services.billing.invoices.settlements import settle_credit
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.connectors.stripe.connector import StripeConnector
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from services.billing.transfers.connectors.webhook.connector import WebhookConnector, WebhookSettings
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from services.billing.transfers.store import list_transfers
from tests.kit.webhook_receiver import WebhookReceiver
from tests.services.billing.kit.basics import Billing

SECRET = "whsec_" + base64.b64encode(b"0123456789abcdef01234567").decode()


def transfer(billing: Billing, connector: Connector) -> str | None:
    """One round of the service, an hour after the last one. Returns the first problem."""
    billing.clock.now = Instant(billing.clock.now + HOUR)
    plan_transfers(billing.engine, billing.clock)
    transfer_credits(billing.engine, connector, "Europe/Zurich", billing.clock)
    waiting = billing.read(list_transfers, 0, 100, waiting=True)
    return next((one.problem for one in waiting if one.problem), None)


def check_with(billing: Billing, connector: Connector) -> DeductionCheck:
    """The nightly check, in an installation that has settings for `connector` and for no other system."""

    def open_connector(system: str) -> Connector:
        if system != connector.name:
            raise OperatorError("it has no settings")
        return connector

    with patch("cli.audit.checks.deductions.open_connector", open_connector):
        return check_deductions(billing.engine, connector.name)


class Spreadsheet:
    """A person who writes invoices by hand, and fills in their numbers."""

    def __init__(self, billing: Billing, file: Path) -> None:
        self.billing, self.file = billing, file
        self.connector = CsvConnector(CsvSettings(file=file))
        self.total = 0.0

    def rows(self) -> list[dict[str, str]]:
        text = self.file.read_text("utf-8-sig") if self.file.exists() else ""
        return list(csv.DictReader(io.StringIO(text), delimiter=";"))

    def fill_in(self, document: str) -> None:
        rows = [row for row in self.rows() if not row["document"]]
        self.total += sum(float(row["amount"]) for row in rows)
        edited = [{**row, "document": row["document"] or document} for row in self.rows()]
        if edited:
            text = io.StringIO()
            writer = csv.DictWriter(text, edited[0], delimiter=";")
            writer.writeheader()
            writer.writerows(edited)
            self.file.write_text(text.getvalue(), "utf-8-sig")

    def issue_invoice(self, day: date) -> None:
        assert transfer(self.billing, self.connector) is None
        self.fill_in(f"R-{day}")
        assert transfer(self.billing, self.connector) is None

    def settle_rest(self) -> None:
        self.issue_invoice(date(2024, 10, 2))

    def deducted(self) -> int:
        return round(self.total * 100)


@pytest.fixture
def spreadsheet(billing: Billing, tmp_path: Path) -> Spreadsheet:
    return Spreadsheet(billing, tmp_path / "credits.csv")


class WebhookInvoices:
    """A system of somebody's own, which keeps lines as the webhook says, and settles them with an invoice."""

    def __init__(self, billing: Billing, receiver: WebhookReceiver) -> None:
        url = f"https://localhost:{receiver.port}/credits"
        self.connector = WebhookConnector(WebhookSettings(url=url, secret=SecretStr(SECRET)))
        self.billing, self.receiver, self.settled = billing, receiver, dict[str, int]()
        self.received = receiver.received

    def issue_invoice(self, day: date) -> None:
        assert transfer(self.billing, self.connector) is None
        lines = {
            line["reference"]: line for line in (json.loads(call.body)["data"] for call in self.received)
        }
        for reference in lines.keys() - self.settled.keys():
            line, amount = lines[reference], parse_amount(lines[reference]["amount"])
            self.settled[reference] = amount
            of_credit = (line["subscription"], line["credit"], amount, reference, "deducted")
            settle_credit(self.billing.engine, *of_credit, self.billing.clock, document=f"W-{day}")

    def settle_rest(self) -> None:
        self.issue_invoice(date(2024, 10, 2))

    def deducted(self) -> int:
        return sum(self.settled.values())

    def amounts(self) -> list[str]:
        return [json.loads(call.body)["data"]["amount"] for call in self.received]

    async def transfer(self, answer: bytes) -> str | None:
        """One round of the service, in which the webhook gives this answer. Returns the first problem."""
        self.receiver.answer = answer
        return await asyncio.to_thread(transfer, self.billing, self.connector)


ACCEPTED = b"HTTP/1.1 204 No Content\r\n\r\n"
UNAVAILABLE = b"HTTP/1.1 503 Unavailable\r\ncontent-length: 0\r\n\r\n"
UNKNOWN = b"HTTP/1.1 422 Unknown\r\ncontent-length: 11\r\n\r\nwho is A-1?"


@pytest.fixture
async def webhook(
    billing: Billing, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[WebhookInvoices]:
    receiver = WebhookReceiver(tmp_path)
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", receiver.ca_file)
    async with receiver.listening():
        yield WebhookInvoices(billing, receiver)


RATES = {date(2018, 1, 1): "txr_77", date(2024, 1, 1): "txr_81"}


def connect(url: str, key: str = "sk_test_123", **settings) -> StripeConnector:
    return StripeConnector(StripeSettings(url=url, key=SecretStr(key), **{"tax_rates": RATES, **settings}))


TRYTON_SERIES = os.environ.get("GARANT_TEST_TRYTON", "8.2")
