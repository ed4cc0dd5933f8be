"""Adds customers in a browser."""

from __future__ import annotations

import secrets
from datetime import date, timedelta

from fastapi import FastAPI, Response

from garant.client import BILLING
from garant.terms import BUILT_IN
from shared.calendar import local_date
from shared.clock import wall_clock


def today() -> date:
    """The vendor's date, which the forms suggest; this machine's may be another."""
    return local_date(wall_clock(), BUILT_IN.zone)


def start_subscription(in_days: int = 0) -> str:
    """A customer of its own, whose id is that of its subscription, too."""
    id = f"customer-{secrets.token_hex(4)}"
    body = {"account": id, "subscription": id, "deployment": "cloud", "targets": [], "price": "1200.00"}
    starts_on = str(today() + timedelta(days=in_days))
    BILLING.post("/subscriptions", {**body, "term": "year", "starts_on": starts_on, "language": "de"})
    return id


def unavailable(api: FastAPI) -> FastAPI:
    """Lets an API answer 503 wherever it has no route."""
    api.api_route("/{path:path}", methods=["GET", "POST", "PUT"])(lambda: Response(status_code=503))
    return api
