"""Billing that leaves invoices to another system, and that system's program."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from msgspec import structs
from sqlalchemy import select

from garant.events import BillingEvent, CreditApproved
from garant.events.codec import decode_billing_event
from garant.money import format_amount, parse_amount
from services.billing.api import build_api
from services.billing.credits.limits import CreditLimits
from services.billing.tables import credit_events
from services.billing.transfers.jobs import plan_transfers
from shared.calendar import local_date
from tests.cli.kit.commands import TOKEN, serve_api
from tests.services.billing.kit.basics import RULES, Billing

GUIDE = Path(__file__).parents[4] / "docs" / "how-to" / "other-billing-systems.md"
CREDITS_ONLY = structs.replace(RULES, credits_only=True)
LOW = CreditLimits(parse_amount("50.00"), None, "Europe/Zurich")


def events(billing: Billing) -> list[BillingEvent]:
    """What was published on billing.credits."""
    rows = billing.read(
        lambda one: one.execute(select(credit_events.c.event).order_by(credit_events.c.sequence))
    )
    return [decode_billing_event(text.encode()) for text in rows.scalars()]


def approved(billing: Billing) -> list[tuple[int, str, str]]:
    return [
        (one.revision, format_amount(one.amount), format_amount(one.total))
        for one in events(billing)
        if isinstance(one, CreditApproved)
    ]


class DocumentedProgram:
    """The program in the guide, with an invoicing system that keeps its lines in memory."""

    def __init__(self, billing: Billing) -> None:
        self.billing = billing
        self.lines: dict[str, tuple[str, str]] = {}
        self.invoice = ""
        (self.source,) = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.S)

    def deduct(self, account: str, reference: str, amount: str, currency: str) -> tuple[str, str, str]:
        assert (account, currency) == ("A-1", "CHF")
        document, amount = self.lines.setdefault(reference, (self.invoice, amount))
        return document, str(local_date(self.billing.clock(), RULES.zone)), amount

    def issue_invoice(self, day: date) -> None:
        self.invoice = f"INV-{day}"
        plan_transfers(self.billing.engine, self.billing.clock)
        program: dict[str, Any] = {"__name__": "program"}
        exec(compile(self.source, str(GUIDE), "exec"), program)  # noqa: S102
        program["deduct"] = self.deduct
        program["deduct_open_credits"]()

    def settle_rest(self) -> None:
        self.issue_invoice(date(2024, 10, 2))

    def deducted(self) -> int:
        return sum(parse_amount(amount) for _, amount in self.lines.values())


@pytest.fixture
def program(billing: Billing) -> Iterator[DocumentedProgram]:
    with serve_api(build_api(billing.engine, CREDITS_ONLY, TOKEN, billing.clock, list, list), "billing"):
        yield DocumentedProgram(billing)
