"""Staff edit and withdraw incidents, write post-mortems, and keep an incident private."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Engine, column, insert, table
from sqlalchemy.types import JSON

from garant.time import MINUTE, Instant
from services.status.page.incidents.store import all_incidents_since
from services.status.settings import DATABASE
from services.status.tables import activity
from shared.database import read_transaction
from shared.database.schema import apply_migrations, migrate
from tests.kit.databases import _open_engine, empty_url
from tests.services.status.kit.basics import NOW, ON_BOTH, rows
from tests.services.status.kit.incidents import OPENING, StaffApi
from tests.services.status.kit.sites import same

LATER = "2026-11-24T12:01:00.000Z"
DIGESTS_OF_RELEASE = {
    "opening": "2404ea6a6bd44088b3a57730c29566ef6fdfe2533b4bfbfbd3c72156e52112c4",
    "update": "97e470d03c2a39491c24d1fbed7a7664616bcfd32e07d4663b2fb0ce0059bbd8",
}
"""What Garant 0.4.0 stores for OPENING, and for the update "Found." of the incident "old"."""


@pytest.fixture
def api(engine: Engine) -> StaffApi:
    return StaffApi(engine)


def open_and_wait(api: StaffApi, **changes: Any) -> tuple[str, str]:
    """Opens an incident and lets a minute pass. Returns its path, and that of its update."""
    opened = api.opened(**changes)
    api.clock.now = Instant(api.clock() + MINUTE)
    path = f"/incidents/{opened['incident']}"
    return path, f"{path}/updates/{opened['updates'][0]['update']}"


def count_public(engine: Engine) -> int:
    with read_transaction(engine) as connection:
        found = all_incidents_since(connection, 0)
    return sum(not one.is_private and one.withdrawn_at is None for one in found)


@ON_BOTH
def test_an_edit_replaces_all_languages_and_adds_no_update(api: StaffApi) -> None:
    path, update_path = open_and_wait(api)
    assert api.ask("PATCH", path, {"title": OPENING["title"]}).json()["edited_at"] is None
    assert api.ask("PATCH", update_path, {"text": OPENING["text"]}).json()["updates"][0]["edited_at"] is None
    api.ask("PATCH", path, {"title": {"en": "Slow"}})
    found = api.ask("PATCH", update_path, {"text": {"en": "We look."}}).json()
    (update,) = found["updates"]
    assert (found["title"], found["edited_at"]) == (same("Slow"), LATER)
    assert (update["text"], update["edited_at"], update["at"]) == (
        same("We look."),
        LATER,
        found["opened_at"],
    )


def test_a_bad_edit_changes_nothing(api: StaffApi) -> None:
    (path, update_path), (other, _) = open_and_wait(api), open_and_wait(api)
    before = api.ask("GET", "/incidents").json()
    assert api.ask("PATCH", update_path.replace(path, other), {"text": {"en": "x"}}).status_code == 404
    assert api.ask("PATCH", "/incidents/none", {"title": {"en": "x"}}).status_code == 404
    assert api.ask("PATCH", path, {"title": {"en": "a\nb"}}).status_code == 422
    assert api.ask("PUT", f"{path}/post-mortem", {"text": {"en": " "}}).status_code == 422
    assert api.ask("GET", "/incidents").json() == before


@ON_BOTH
def test_a_withdrawn_incident_takes_no_post_until_it_is_reinstated(api: StaffApi, engine: Engine) -> None:
    path, _ = open_and_wait(api)
    before = api.ask("GET", path).json()
    for _ in range(2):
        assert api.ask("POST", f"{path}/withdrawal").json()["withdrawn_at"] == LATER
        api.clock.now = Instant(api.clock() + MINUTE)
    assert (api.ask("GET", "/incidents").json(), count_public(engine)) == ([], 0)
    assert len(api.ask("GET", "/incidents?withdrawn=true").json()) == 1
    for method, post in (("POST", "updates"), ("PUT", "post-mortem")):
        refused = api.ask(method, f"{path}/{post}", {"text": {"en": "x"}})
        assert (refused.status_code, "reinstate it" in refused.text) == (409, True)
    assert api.ask("DELETE", f"{path}/withdrawal").json() == before
    assert count_public(engine) == 1


@ON_BOTH
def test_only_the_first_post_mortem_is_announced(api: StaffApi) -> None:
    path, _ = open_and_wait(api, status="resolved")
    body = {"text": {"en": "# Cause"}, "notify_subscribers": False, "notify_customers": True}
    first = api.ask("PUT", f"{path}/post-mortem", body).json()
    assert first["post_mortem"] == {"text": same("# Cause"), "at": LATER, "edited_at": None}
    news = first["updates"][0]
    assert (news["status"], news["notify_subscribers"], news["notify_customers"]) == ("resolved", False, True)
    assert first["resolved_at"] == first["opened_at"]
    api.clock.now = Instant(api.clock() + MINUTE)
    assert api.ask("PUT", f"{path}/post-mortem", body).json() == first
    second = api.ask("PUT", f"{path}/post-mortem", {"text": {"en": "# Why"}}).json()
    assert second["post_mortem"] == {
        "text": same("# Why"),
        "at": LATER,
        "edited_at": "2026-11-24T12:02:00.000Z",
    }
    assert second["updates"] == first["updates"]


@ON_BOTH
def test_a_private_incident_never_becomes_public(api: StaffApi, engine: Engine) -> None:
    path, _ = open_and_wait(api, components=[], targets=["own"])
    for field, ids in (("components", ["app"]), ("targets", [])):
        assert api.ask("POST", f"{path}/updates", {"text": {"en": "x"}, field: ids}).status_code == 422
    api.ask("POST", f"{path}/updates", {"text": {"en": "x"}, "targets": ["own", "other"]})
    api.ask("PUT", f"{path}/post-mortem", {"text": {"en": "x"}})
    api.ask("POST", f"{path}/withdrawal")
    found = api.ask("DELETE", f"{path}/withdrawal").json()
    assert (found["is_private"], found["url"], found["targets"]) == (True, "", ["own", "other"])
    assert count_public(engine) == 0
    assert not api.opened(targets=["own"])["is_private"]


def test_activity_names_the_author_and_keeps_no_text(api: StaffApi, engine: Engine) -> None:
    path, update_path = open_and_wait(api, title={"en": "Fjord AG"}, text={"en": "Fjord AG"})
    api.client.headers["Garant-Author"] = "anna"
    api.ask("PATCH", path, {"title": {"en": "Slow"}})
    api.ask("PATCH", update_path, {"text": {"en": "Slow"}})
    api.ask("PUT", f"{path}/post-mortem", {"text": {"en": "Fjord AG"}})
    api.ask("POST", f"{path}/withdrawal")
    api.ask("DELETE", f"{path}/withdrawal")
    logged = [row for row in rows(engine, activity) if row.author == "anna"]
    actions = ("edited", "edited", "post_mortem", "reinstated", "withdrawn")
    assert sorted(row.action for row in logged) == [f"incident.{action}" for action in actions]
    assert {f"/incidents/{row.subject}" for row in logged} == {path}
    assert "Fjord" not in str(rows(engine, activity))


@ON_BOTH
def test_an_incident_of_the_last_release_stays_public_and_its_keys_match(kind: str, tmp_path: Path) -> None:
    def store(name: str, **values: Any) -> None:
        columns = (column(key, JSON if isinstance(values[key], dict | list) else None) for key in values)
        connection.execute(insert(table(name, *columns)).values(values))

    with empty_url(kind, tmp_path) as url:
        engine = _open_engine(url, DATABASE)
        with engine.begin() as connection:
            apply_migrations(connection, DATABASE, "20270108_expired_outages")
            store(
                "incidents", incident="old", title=same("Slow"), impact="minor", components=[], opened_at=NOW
            )
            for key, digest in DIGESTS_OF_RELEASE.items():
                stored = {"incident": "old", "at": NOW, "status": "investigating", "text": same("*a*")}
                store("incident_updates", id=key, idempotency_key=key, request_digest=digest, **stored)
        migrate(engine, DATABASE)
        try:
            api = StaffApi(engine)
            assert api.ask("POST", "/incidents", OPENING, "opening").status_code == 200
            assert (
                api.ask("POST", "/incidents", OPENING | {"notify_customers": True}, "opening").status_code
                == 409
            )
            repeated = api.ask("POST", "/incidents/old/updates", {"text": {"en": "Found."}}, "update")
            assert (repeated.status_code, count_public(engine)) == (200, 1)
            updates = repeated.json()["updates"]
            assert [(one["notify_subscribers"], one["notify_customers"]) for one in updates] == [
                (True, False)
            ] * 2
        finally:
            engine.dispose()


def test_private_incidents_and_their_outages_stay_with_their_own_targets(api: StaffApi) -> None:
    private, _ = open_and_wait(api, components=[], targets=["own"])
    assert api.ask("GET", "/incidents").json() == []
    assert len(api.ask("GET", "/incidents?private=true").json()) == 1
    outage = {"target": "foreign", "starts_at": "2026-11-24T10:00:00.000Z"}
    assert "first add foreign" in api.ask("POST", f"{private}/outages", outage).text

    public, _ = open_and_wait(api, components=[])
    narrowed = {"text": {"en": "Only one customer now."}, "components": [], "targets": ["own"]}
    assert "needs a component" in api.ask("POST", f"{public}/updates", narrowed).text
