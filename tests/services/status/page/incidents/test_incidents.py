"""Incidents, as staff write them through the HTTP API."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Engine

from garant.time import DAY, Instant
from services.status.page.incidents.store import all_incidents_since
from services.status.page.text_watcher import TextWatcher, WrittenTexts
from shared.database import read_transaction, write_transaction
from shared.requests.status.page import NewIncident
from tests.services.status.kit.basics import ON_BOTH
from tests.services.status.kit.incidents import OPENING, StaffApi


@pytest.fixture
def api(engine: Engine) -> StaffApi:
    return StaffApi(engine)


def test_an_incident_is_opened_updated_resolved_and_reopened(
    api: StaffApi,
) -> None:
    found = api.opened()
    assert found["title"] == {
        "fr": "Connexions lentes",
        "de": "Slow logins",
        "it": "Slow logins",
        "en": "Slow logins",
    }
    assert set(found["updates"][0]["text"].values()) == {"Nous cherchons."}
    assert (found["status"], found["resolved_at"]) == ("investigating", None)
    assert found["url"] == f"https://status.example/fr/incidents/{found['incident']}/"
    path = f"/incidents/{found['incident']}"
    api.clock.now = Instant(api.clock() + 60_000)
    body = {
        "text": {"en": "Found."},
        "status": "identified",
        "impact": "major",
        "components": ["app", "mail"],
    }
    found = api.ask("POST", f"{path}/updates", body).json()
    assert (found["impact"], found["components"], found["status"]) == ("major", ["app", "mail"], "identified")
    api.clock.now = Instant(api.clock() + 60_000)
    found = api.resolve(found["incident"], "Over.").json()
    assert (found["status"], found["resolved_at"]) == ("resolved", "2026-11-24T12:02:00.000Z")
    assert [one["status"] for one in found["updates"]] == ["resolved", "identified", "investigating"]
    assert api.resolve(found["incident"], "Over, really.").status_code == 409
    later = api.ask("POST", f"{path}/updates", {"text": {"en": "What we learned."}}).json()
    assert (later["status"], later["resolved_at"]) == ("resolved", "2026-11-24T12:02:00.000Z")
    reopened = api.ask("POST", f"{path}/updates", {"text": {"en": "Again."}, "status": "monitoring"}).json()
    assert (reopened["status"], reopened["resolved_at"]) == ("monitoring", None)


@pytest.mark.parametrize("given", [{"status": "identified"}, {}])
def test_a_late_update_does_not_change_when_an_incident_was_resolved(
    api: StaffApi, given: dict[str, str]
) -> None:
    id = api.opened(at="2026-11-24T10:00:00.000Z")["incident"]
    api.resolve(id, "Over.", at="2026-11-24T11:00:00.000Z")
    late = {"text": {"en": "Seen."}, "at": "2026-11-24T10:30:00.000Z", **given}
    found = api.ask("POST", f"/incidents/{id}/updates", late).json()
    statuses = ["resolved", given.get("status", "investigating"), "investigating"]
    assert [one["status"] for one in found["updates"]] == statuses
    assert (found["status"], found["resolved_at"]) == ("resolved", "2026-11-24T11:00:00.000Z")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ({"components": ["app", "db-7"]}, "not on the page: db-7; choose from: app, mail"),
        ({"text": {}}, "write it in at least one language"),
        ({"text": {"fr": " "}}, "write it in at least one language"),
        ({"text": {"es": "Hola"}}, "'fr', 'de', 'it' or 'en'"),
        ({"text": {"fr": "a\x1b[2J"}}, "without control characters"),
        ({"text": {"fr": "x" * 20_001}}, "at most 20,000"),
        ({"title": {"fr": "two\nlines"}}, "write it in one line"),
        ({"impact": "terrible"}, "'none', 'minor', 'major' or 'critical'"),
        ({"status": "fixed"}, "'investigating', 'identified', 'monitoring' or 'resolved'"),
        ({"at": "2026-11-24T12:10:00.000Z"}, "is in the future"),
        ({"at": "yesterday"}, "2026"),
        ({"author": "Anna"}, "Extra inputs are not permitted"),
    ],
)
def test_an_invalid_incident_is_refused_with_the_reason(
    api: StaffApi, changes: dict[str, Any], says: str
) -> None:
    answer = api.ask("POST", "/incidents", OPENING | changes)
    assert answer.status_code == 422
    assert says in str(answer.json()["detail"])
    assert "Value error" not in answer.text
    assert api.ask("GET", "/incidents").json() == []


@ON_BOTH
def test_an_idempotency_key_writes_once(api: StaffApi) -> None:
    first = api.ask("POST", "/incidents", OPENING, "one")
    again = api.ask("POST", "/incidents", OPENING, "one")
    assert (first.status_code, again.status_code) == (201, 200)
    assert first.json() == again.json()
    assert api.ask("POST", "/incidents", OPENING | {"impact": "major"}, "one").status_code == 409
    id = first.json()["incident"]
    assert api.ask("POST", f"/incidents/{id}/updates", {"text": {"fr": "Suite."}}, "one").status_code == 409
    more = (f"/incidents/{id}/updates", {"text": {"fr": "Suite."}}, "two")
    assert [api.ask("POST", *more).status_code for _ in range(2)] == [201, 200]
    other = api.opened()["incident"]
    assert api.ask("POST", f"/incidents/{other}/updates", *more[1:]).status_code == 409
    with ThreadPoolExecutor(4) as pool:
        asked = [pool.submit(api.ask, "POST", "/incidents", OPENING, "three") for _ in range(8)]
        answers = [one.result() for one in asked]
    assert sorted(one.status_code for one in answers) == [200] * 7 + [201]
    assert len({one.json()["incident"] for one in answers}) == 1
    assert len(api.ask("GET", "/incidents").json()) == 3


def test_the_token_is_required_and_unknown_incidents_are_not_found(api: StaffApi) -> None:
    assert api.client.get("/incidents").status_code == 401
    assert api.client.post("/incidents", json=OPENING).status_code == 401
    assert api.client.get("/live").status_code == 200
    assert api.ask("GET", "/incidents/abc").status_code == 404
    unknown = api.resolve("abc", "Over.")
    assert unknown.json()["detail"] == "no incident abc; `garant incident list --all` lists them"


@ON_BOTH
def test_without_the_database_the_answer_asks_to_send_it_again(api: StaffApi, engine: Engine) -> None:
    with write_transaction(engine) as connection:
        connection.exec_driver_sql("ALTER TABLE incidents RENAME TO away")
    answer = api.ask("POST", "/incidents", OPENING, "one")
    assert (answer.status_code, answer.headers["Retry-After"]) == (503, "5")
    assert "same Idempotency-Key" in answer.json()["detail"]
    with write_transaction(engine) as connection:
        connection.exec_driver_sql("ALTER TABLE away RENAME TO incidents")
    assert api.ask("POST", "/incidents", OPENING, "one").status_code == 201


def test_the_list_has_open_and_recent_incidents(api: StaffApi) -> None:
    old = api.opened(at="2026-01-01T00:00:00.000Z", status="resolved")["incident"]
    lasting = api.opened(at="2026-01-02T00:00:00.000Z")["incident"]
    recent = api.opened(status="resolved")["incident"]
    assert [one["incident"] for one in api.ask("GET", "/incidents").json()] == [recent, lasting]
    assert [one["incident"] for one in api.ask("GET", "/incidents?open=true").json()] == [lasting]
    everything = api.ask("GET", "/incidents?days=3650").json()
    assert [one["incident"] for one in everything] == [recent, lasting, old]


def test_incidents_are_saved_for_a_start_without_the_database(
    api: StaffApi, engine: Engine, tmp_path: Path
) -> None:
    api.opened()
    api.opened(title={"fr": "Autre"})
    with read_transaction(engine) as connection:
        found = WrittenTexts(all_incidents_since(connection, api.clock() - DAY))
    path = tmp_path / "status.texts"
    watcher = TextWatcher(path)
    assert not watcher.known
    assert watcher.replace(found)
    assert not watcher.replace(found)
    restarted = TextWatcher(path)
    assert (restarted.known, restarted.texts) == (True, found)
    id = restarted.texts.incidents[0].id
    api.ask("POST", f"/incidents/{id}/updates", {"text": {"fr": "Suite."}})
    with read_transaction(engine) as connection:
        assert restarted.replace(WrittenTexts(all_incidents_since(connection, api.clock() - DAY)))
    path.write_bytes(b"[{")
    assert not TextWatcher(path).known


def test_pasted_french_and_emoji_are_plain_text() -> None:
    text = "Panne\xa0: 10\u202f% des con\xadnexions 🧑\u200d🔧"
    new = NewIncident(title={"fr": text}, text={"fr": text}, impact="minor")
    assert new.title == new.text == {"fr": text}
