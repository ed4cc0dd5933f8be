"""A console whose pickers have customers and targets to offer."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient

from garant.client import BILLING
from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.customers import unavailable
from tests.services.support.kit.basics import FRIDAY

SOLD = [
    ("S-10", "a", "Bäckerei Müller AG", ""),
    ("S-2", "b", "Acme", "Shop"),
    ("S-3", "b", "Acme", "Blog"),
    ("S-4", "c", "Twin SA", ""),
    ("S-5", "d", "Twin SA", ""),
    ("S-6", "e", "Client 10", ""),
    ("S-7", "f", "Smith, Jones", ""),
    ("nova", "g", "Nova", "Shop"),
    ("nova-2", "g", "Nova", "Shop"),
]


@pytest.fixture
def console(tmp_path: Path) -> Iterator[TestClient]:
    clock, support = SetClock(FRIDAY), FastAPI()
    support.get("/account-ids")(
        lambda search="": {"": list("abcdef"), "eva@example.com": ["b"], "Casa": ["b"]}.get(search, [])
    )
    support.get("/accounts")(lambda: [])
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock, list, list), "billing"),
        serve_api(unavailable(FastAPI()), "status"),
        serve_api(unavailable(support), "support"),
        serve_api(unavailable(FastAPI()), "sla"),
    ):
        usual = {"deployment": "cloud", "price": "1200", "term": "year", "starts_on": "2025-01-01"}
        for id, account, name, product in SOLD:
            own = {"subscription": id, "account": account, "product": product, "language": "en"}
            BILLING.post("/subscriptions", usual | own | {"targets": []})
            BILLING.put(f"/customers/{account}", {"name": name, "town": "Nyon" if account == "c" else ""})
        browser = new_console(tmp_path, clock)
        sign_in(browser, "bruno")
        yield browser
