"""The staff's API for incidents, and what an incident costs."""

from __future__ import annotations

import secrets
from typing import Any

import httpx2 as httpx
from fastapi.testclient import TestClient
from sqlalchemy import Engine

from garant.client.status.incidents import IncidentOutage
from garant.time import DAY, HOUR, format_instant
from services.status.api import build_api
from services.status.impact.cost import compute_cost
from services.status.page.subscribers.webhooks.addresses import AddressRules
from tests.kit.databases import SetClock
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import instant
from tests.services.status.kit.projected_page import page_config

TOKEN = secrets.token_urlsafe()
OPENING = {
    "title": {"fr": "Connexions lentes", "en": "Slow logins"},
    "text": {"fr": "Nous cherchons."},
    "impact": "minor",
    "components": ["app"],
}


class StaffApi:
    """The HTTP API for staff."""

    def __init__(self, engine: Engine) -> None:
        self.clock = SetClock("2026-11-24T12:00:00.000Z")
        config = page_config({"app": ["a"], "mail": ["m"]})
        config = config.model_copy(update={"url": "https://status.example"})
        self.client = TestClient(
            build_api(engine, TOKEN, self.clock, lambda: config, AddressRules(), list, list)
        )

    def ask(self, method: str, path: str, body: Any = None, key: str | None = None) -> httpx.Response:
        headers = {"Authorization": f"Bearer {TOKEN}"} | ({"Idempotency-Key": key} if key else {})
        answer: httpx.Response = self.client.request(method, path, json=body, headers=headers)
        return answer

    def opened(self, **changes: Any) -> dict[str, Any]:
        answer = self.ask("POST", "/incidents", OPENING | changes)
        assert answer.status_code == 201, answer.text
        return dict(answer.json())

    def resolve(self, incident: str, text: str, **more: Any) -> httpx.Response:
        body = {"text": {"en": text}, "status": "resolved", **more}
        return self.ask("POST", f"/incidents/{incident}/updates", body)


def outage(start, end, target="app"):
    times = {"starts_at": instant(start), "ends_at": end and instant(end)}
    return IncidentOutage(
        target=target, name=target, down_ms=0, is_included=True, has_exclusion=False, **times
    )


def cost_of(story, *outages):
    shares = compute_cost(replica_of(story), outages, story.now)
    return {one.credit: (one.with_outages, one.without_outages, one.is_expected) for one in shares}


def plan(now: int, begins_in: int = DAY, **changes: Any) -> dict[str, Any]:
    return {
        "title": {"en": "Database upgrade", "de": "Neue Datenbank"},
        "text": {"en": "We replace the disks.\n\nLogins may fail for a minute."},
        "starts_at": format_instant(now + begins_in),
        "ends_at": format_instant(now + begins_in + 2 * HOUR),
        **changes,
    }
