"""`garant incident` and `garant webhook` against the status page's API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from services.status.api import build_api
from services.status.settings import DATABASE
from services.status.site.config import load
from services.status.subscribers.webhook_addresses import AddressRules
from tests.commands.helper import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.databases import SetClock, migrated_database

OPEN = ("incident open --title fr=Panne --title Outage --impact major --component app --text",)


@pytest.fixture(autouse=True)
def status_api(tmp_path: Path) -> Iterator[None]:
    """The API of the status page, whose only component is `app`."""
    clock, rules = SetClock("2026-11-24T12:00:00.000Z"), AddressRules(allow_http=True, allow_private=True)
    with migrated_database("sqlite", tmp_path, DATABASE) as engine:
        api = build_api(engine, TOKEN, clock, lambda: load(None), rules, list, list)
        with serve_api(api, "status"):
            yield


def test_an_incident_is_written_in_several_languages() -> None:
    shown = garant(*OPEN, "fr=Nous cherchons : a=b.", "--text", "en=-", typed="We are at it.\n")
    assert "investigating, impact major (app)" in shown
    for text in ("de/it/en:\n    Outage", "fr:\n    Nous cherchons : a=b.", "de/it/en:\n    We are at it."):
        assert text in shown
    id = shown.split(":")[0]
    for _ in range(2):
        garant(f"incident update {id} --status monitoring --key k --text", "x = y")
    assert "resolved, impact major" in garant(f"incident resolve {id} --text de=Vorbei.")
    assert len(garant_json(f"incident show {id}")["updates"]) == 3
    assert [one["incident"] for one in garant_json("incident list")] == [id]
    assert garant_json("incident list --open") == []


def test_a_webhook_is_added_tried_and_removed() -> None:
    added = garant("webhook add http://127.0.0.1:9/hook --component app")
    assert "secret: whsec_" in added
    webhook = added.splitlines()[0].removeprefix("webhook: ")
    assert [one["hook"] for one in garant_json("webhook list")] == [webhook]
    assert f"garant webhook show {webhook}" in garant(f"webhook test {webhook}")
    assert len(garant_json(f"webhook show {webhook}")["calls"]) == 1
    assert "components: app" in garant(f"webhook show {webhook}")
    garant(f"webhook remove {webhook}")
    assert refusal(f"webhook show {webhook}")


def test_what_does_not_exist_is_an_error() -> None:
    assert "choose from: app" in refusal(*OPEN, "x", "--component", "nine")
    assert refusal("incident show nine")


def test_two_texts_in_one_language_are_a_mistake() -> None:
    result = run(*OPEN, "a", "--text", "en=b")
    assert result.exit_code == 2
    assert "two texts in en" in result.stderr
