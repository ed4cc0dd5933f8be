"""A console beside billing, for the roll-forward."""

from __future__ import annotations

import os
from types import SimpleNamespace

import pytest

from garant.client import BILLING
from services.audit.figures.expected_api import expected_credit_routes
from services.billing.credits.roll_forward.api import roll_forward_routes
from services.billing.customers.api import customer_routes
from shared.web.peer_client import PeerClient
from tests.kit.databases import SetClock
from tests.services.audit.kit.reported_story import Reported
from tests.services.audit.kit.reports import NAME
from tests.services.billing.kit.basics import Billing, billing_database, credit
from tests.services.console.kit.console import new_console, sign_in
from tests.services.sla.kit.story import instant, november
from tests.services.status.kit.served_routes import serve_status


@pytest.fixture
def it(tmp_path):
    """On 1 December at 01:00, before November is closed. It was down for five hours, and October's credit was
    granted and partly paid in it."""
    story, clock = november(("2026-11-10 10:00", "2026-11-10 15:00")), SetClock()
    reported = Reported(story).follow()
    with billing_database("sqlite", tmp_path) as engine:
        billing, clock.now = Billing(engine, clock), instant("2026-11-01 06:00")
        billing.book(credit("1250.50", period="2026-10"))
        billing.settle("S-1/uptime/2026-10", "50.00")
        clock.now = instant("2026-12-01 01:00")
        status = PeerClient("", lambda: "x" * 32, "GARANT_BILLING_STATUS", "status")
        with serve_status(
            expected_credit_routes(reported.replica, clock),
            roll_forward_routes(engine, status, clock),
            customer_routes(engine, clock),
        ):
            status._url = os.environ["GARANT_BILLING_URL"] = os.environ["GARANT_STATUS_URL"]
            customer = {"name": NAME, "postal_code": "3000", "town": "Bern", "country": "CH"}
            BILLING.put("/customers/A-1", customer)
            console = new_console(tmp_path, clock)
            sign_in(console, "aude")
            yield SimpleNamespace(billing=billing, reported=reported, console=console)
