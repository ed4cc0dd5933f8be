"""Gives goodwill and takes it back through billing's routes, as the staff member `staff-7`."""

from __future__ import annotations

from fastapi import FastAPI
from fastapi.testclient import TestClient

from services.billing.credits.api.goodwill import goodwill_routes
from tests.services.billing.kit.basics import Billing


def give_goodwill(billing: Billing, reason: str = "Sorry", to: str = "S-1") -> str:
    """Gives 20.00 to a subscription, and returns the credit's id."""
    return _post(billing, "/goodwill", goodwill=reason, subscriptions=[to], amount="20", reason=reason)


def take_goodwill_back(billing: Billing, credit: str) -> None:
    _post(billing, "/goodwill/withdrawals", credit=credit, reason="Wrong customer")


def _post(billing: Billing, path: str, **body: object) -> str:
    http = TestClient(FastAPI(routes=goodwill_routes(billing.engine, billing.limits, billing.clock).routes))
    return http.post(path, json=body | {"author": "staff-7"}).json()["credits"][0]["credit"]
