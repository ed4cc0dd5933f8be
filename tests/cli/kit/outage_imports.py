"""Billing beside the status service, for the import of outages."""

from __future__ import annotations

from datetime import date

import pytest

from garant.events import SubscriptionStarted
from garant.money import Amount
from services.billing.api import build_api
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.limits import CreditLimits
from shared.kafka.blocking_reader import partition_offsets
from shared.topics import UPTIME_CHANGES
from tests.cli.kit import commands
from tests.cli.kit.commands import serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, billing_database
from tests.services.status.kit.service import TOKEN, StatusPage


def subscription(number, *targets):
    ids = f"A-{number}", f"S-{number}"
    return SubscriptionStarted(*ids, "cloud", targets, Amount(120_000), "CHF", "year", date(2025, 1, 1), "de")


@pytest.fixture
def billing(topics, tmp_path, monkeypatch):
    """The status service, and billing's API with a daily limit of CHF 7 for a customer."""
    page = StatusPage(tmp_path / "home")
    page.start()
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.limits = CreditLimits(Amount(700), None, "Europe/Zurich")
        api = build_api(engine, RULES, commands.TOKEN, billing.clock, list, list)
        api.include_router(limit_preview_routes(engine, billing.limits, billing.clock))
        try:
            page.wait_until_ready()
            with serve_api(api, "billing"):
                yield billing
        finally:
            page.stop()


def count_records(topics):
    return sum(end for _, end in partition_offsets(topics, UPTIME_CHANGES)[UPTIME_CHANGES].values())
