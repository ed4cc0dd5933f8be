"""`garant incident` and `garant webhook` against the status page's API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from garant.client import STATUS
from garant.client.status.maintenance import GET_MAINTENANCE
from garant.errors import OperatorError
from services.status.api import build_api
from services.status.page.content.config import load
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.kit.databases import SetClock, migrated_database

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


def test_an_incident_is_edited_withdrawn_and_reinstated() -> None:
    id = garant(*OPEN, "Nordlicht is down.").split(":")[0]
    update = garant(f"incident show {id}").split("update: ")[1].split()[0]
    assert "edited: 2026-11-24" in garant(f"incident edit {id} --update {update} --text Down.")
    assert "The text in fr would be lost" in refusal(f"incident edit {id} --title Slow")
    shown = garant(f"incident edit {id} --title Slow --title fr=Lent")
    assert ("title edited: " in shown, "Nordlicht" in shown) == (True, False)
    assert "has no update nine" in refusal(f"incident edit {id} --update nine --text x")
    for wrong in ("", "--text x", f"--update {update} --title x", f"--update {update} --title x --text x"):
        assert run(f"incident edit {id} {wrong}").exit_code == 2
    assert "withdrawn: 2026-11-24" in garant(f"incident withdraw {id}")
    assert garant_json("incident list") == []
    assert f"{id}  withdrawn" in garant("incident list --all")
    assert "withdrawn" not in garant(f"incident reinstate {id}")


def test_a_post_mortem_is_read_from_files_or_standard_input(tmp_path: Path) -> None:
    id = garant(*OPEN, "x").split(":")[0]
    assert "post-mortem\n  " in garant(f"incident post-mortem {id} --no-notify", typed="# Cause\n")
    (file := tmp_path / "bilan.md").write_text("# Déjà\r\n\r\n- vu", encoding="utf-16")
    assert "was replaced" in garant(f"incident post-mortem {id} fr={file} -", typed="# Why")
    found = garant_json(f"incident show {id}")
    assert (found["post_mortem"]["text"]["fr"], found["post_mortem"]["text"]["en"]) == (
        "# Déjà\n\n- vu",
        "# Why",
    )
    assert [update["notify_subscribers"] for update in found["updates"]] == [False, True]
    assert "cannot be read" in refusal(f"incident post-mortem {id} {tmp_path / 'none.md'}")


def test_a_private_incident_says_that_nobody_is_told() -> None:
    shown = garant("incident open --title Slow --text x --target own")
    assert "private: only the customers" in shown
    assert "Nobody is notified of a private incident without --notify-customers." in shown
    id = shown.split(":")[0]
    assert "Nobody" not in garant(f"incident resolve {id} --text x --notify-customers --no-notify")
    updates = garant_json(f"incident show {id}")["updates"]
    flags = [(update["notify_subscribers"], update["notify_customers"]) for update in updates]
    assert flags == [(False, True), (True, False)]


def test_an_incident_is_shown_without_its_impact() -> None:
    id = garant(*OPEN, "x").split(":")[0]
    result = run(f"incident outage add {id} --target own --from 2026-11-24T11:00:00Z")
    assert (result.exit_code, result.stdout.split(":")[0]) == (0, id)
    assert "not available" in result.stderr


@pytest.mark.parametrize(
    "command",
    [
        "incident open --title x --text x",
        "incident update i --text x",
        "incident resolve i --text x",
        "incident list",
        "maintenance plan --title x --text x --from 2026-12-05T20:00:00Z --until 2026-12-05T21:00:00Z",
    ],
)
def test_new_fields_are_sent_only_when_they_are_used(command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: object, endpoint: object, *__: object, body: Any = None, **query: object) -> None:
        sent = (body or {}) | query
        new = ("notify_customers", "notify_subscribers", "targets", "withdrawn")
        raise OperatorError(str([sent.get(field) for field in new]))

    monkeypatch.setattr(type(STATUS), "call", refuse)
    assert refusal(command) == "[None, None, None, None]"
    if "list" not in command:
        assert refusal(command, "--no-notify") == "[None, False, None, None]"
        assert refusal(command, "--notify-customers") == "[True, None, None, None]"


@pytest.mark.parametrize("command", ["change m --until 2026-12-05T21:00:00Z", "cancel m", "restore m"])
def test_maintenance_keeps_its_audience_unless_an_option_is_given(command, monkeypatch):
    def refuse(_, endpoint, *__, body=None, **query):
        if endpoint is GET_MAINTENANCE:
            return Mock(notify_customers=True, notify_subscribers=False)
        sent = (body or {}) | query
        raise OperatorError(str([sent["notify_customers"], sent["notify_subscribers"]]))

    monkeypatch.setattr(type(STATUS), "call", refuse)
    assert refusal(f"maintenance {command}") == ("[True, None]" if "cancel" in command else "[True, False]")
    assert refusal(f"maintenance {command} --no-notify") == "[None, False]"
    assert refusal(f"maintenance {command} --notify-customers") == "[True, None]"
