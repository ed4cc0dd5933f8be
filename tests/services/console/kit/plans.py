"""A console beside a billing service whose terms have plans."""

import re

import pytest
from fastapi import FastAPI

from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.audit.kit.previews import add_previews
from tests.services.audit.kit.routes import add_gap_routes
from tests.services.billing.kit.basics import RULES, Billing, billing_database
from tests.services.console.kit.console import answer_batches, form_token, new_console, sign_in

NEW, CHANGE = "/customers/subscriptions/new", "/customers/subscriptions/S-1/change"
SOLD = {
    "price": "1200.00",
    "deployment": "cloud",
    "picked": "T-1",
    "targets": "",
    "no_targets_confirmed": "yes",
}


@pytest.fixture
def billing(tmp_path, clean_environment, request):
    clock = SetClock("2026-01-15T12:00:00.000Z")
    clean_environment.setenv("GARANT_SLA_URL", "http://127.0.0.1:1")
    others = answer_batches(FastAPI())
    if "topics" in request.fixturenames:
        add_previews(others, request.getfixturevalue("topics"))
        add_gap_routes(others, request.getfixturevalue("topics"), clock)
    others.get("/{path:path}")(lambda path: {} if path == "measuring" else [])
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock, list, list), "billing"),
        serve_api(others, "support"),
        serve_api(others, "status"),
    ):
        yield Billing(engine, clock)


@pytest.fixture
def console(billing, tmp_path):
    console = new_console(tmp_path, billing.clock)
    sign_in(console, "bruno")
    return console


def send(console, path, **fields):
    page = console.get(path).text
    last_event = re.search(r'name="last_event" value="(\d+)"', page)
    fields |= {"form": form_token(page), "last_event": last_event[1] if last_event else ""}
    return console.post(path, data=SOLD | fields)
