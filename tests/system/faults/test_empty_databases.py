"""A service whose database is empty beside a history waits, until it is restored or told to go on."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from garant.client import send_request
from tests.kit.waiting import eventually
from tests.system.faults.backup_installation import DATABASES, BackedUpServices

pytestmark = [pytest.mark.scenario, pytest.mark.needs("initdb")]

TARGET = {"target": "app", "name": "App", "host": "app.example", "checks": [{"check": "icmp"}]}


@pytest.fixture(scope="module")
def it(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BackedUpServices]:
    """The status service has SQLite, as on one server. The others have PostgreSQL."""
    home = tmp_path_factory.mktemp("installation")
    with closing(BackedUpServices(home, {"GARANT_STATUS_DATABASE_URL": f"sqlite:///{home}/status.db"})) as it:
        it.start()
        eventually(lambda: ask(it, "status", "/ready").status == 200)
        it.request("status", "POST", "/targets", TARGET | {"locations": ["zurich"]})
        yield it


def ask(it: BackedUpServices, service: str, path: str):
    return send_request("GET", it.address(service) + path)


def lose_database(it: BackedUpServices, name: str) -> None:
    """Returns once the service has started again, and waits."""
    it.kill(name)
    it.empty(name)
    for file in it.home.glob(f"{name}.db*"):
        file.unlink()
    start_waiting(it, name)


def start_waiting(it: BackedUpServices, name: str) -> None:
    it.start(name, path="/live")
    eventually(lambda: f"garant restore --only {name}" in ask(it, name, "/ready").text)


def correct(it: BackedUpServices, reason: str, hours_ago: int) -> None:
    start, end = (f"{datetime.now(UTC) - timedelta(hours=hours_ago - n):%Y-%m-%dT%H:%MZ}" for n in (0, 1))
    it.garant(
        "target", "correct", "app", "down", "--from", start, "--until", end, "--reason", reason, "--yes"
    )


def wait_for_corrections(it: BackedUpServices, *reasons: str) -> None:
    def listed() -> list[str]:
        changes = it.request("status", "GET", "/activity")
        return [one["reason"] for one in changes if one["action"] == "target.corrected" and one["author"]]

    eventually(lambda: ask(it, "status", "/ready").status == 200)
    eventually(lambda: listed() == list(reasons))


def confirm_review(it: BackedUpServices, name: str) -> None:
    review = eventually(lambda: it.request("support", "GET", "/backups")["review"])
    assert review["databases"] == [name]
    assert "A restore awaits review" in it.garant("verify")
    it.garant("archive", "review", "--confirm")


def test_status_keeps_its_page_while_it_waits_and_gets_activity_and_keys_back(it: BackedUpServices) -> None:
    correct(it, "first", 5)
    incident = {"title": {"en": "Trouble"}, "text": {"en": "We look into it."}, "impact": "minor"}
    it.request("status", "POST", "/incidents", incident)
    eventually(lambda: "Trouble" in ask(it, "status_public", "/en/").text)
    (key,) = it.request("status", "GET", "/signing-keys")

    lose_database(it, "status")
    it.kill("status")
    start_waiting(it, "status")  # the database now has its tables
    assert "Trouble" in ask(it, "status_public", "/en/").text
    assert ask(it, "status_public", "/keys.pem").text == key["pem"]
    assert "garant archive align status" in it.refusal("evidence", "keys", "replace")
    assert "`garant restore --only status`" in it.refusal("verify", expected=2)
    assert "`garant restore --only status`" in it.garant("archive", "review")
    with closing(sqlite3.connect(it.home / "status.db")) as database:
        assert database.execute("SELECT * FROM signing_keys").fetchall() == []

    it.garant("archive", "align", "status")
    wait_for_corrections(it, "first")
    eventually(lambda: key["pem"] in ask(it, "status_public", "/keys.pem").text)
    confirm_review(it, "status")

    with closing(sqlite3.connect(":memory:")) as dump:
        with closing(sqlite3.connect(it.home / "status.db")) as database:
            database.backup(dump)
        correct(it, "second", 3)
        it.kill("status")
        with closing(sqlite3.connect(it.home / "status.db")) as database:
            dump.backup(database)
    it.garant("archive", "align", "status")
    it.start("status")
    wait_for_corrections(it, "second", "first")
    confirm_review(it, "status")


@pytest.mark.parametrize("name", DATABASES)
def test_a_service_waits_and_says_why_until_it_is_aligned(it: BackedUpServices, name: str) -> None:
    lose_database(it, name)
    (condition,) = ask(it, name, "/conditions").json()
    assert (condition["name"], condition["cases"][0]["subject"]) == ("database_empty", name)
    with pytest.raises(AssertionError, match=f"garant archive align {name}"):
        it.request(name, "POST", "/batch", {})
    assert f"garant archive align {name}" in (it.home / f"{name}.log").read_text()

    it.garant("archive", "align", name)
    eventually(lambda: it.is_ready(name))
    confirm_review(it, name)
