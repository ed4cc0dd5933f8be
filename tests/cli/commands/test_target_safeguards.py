"""What `garant target add` probes for a pasted address, and the warnings about unmonitored targets."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from fastapi import FastAPI

from garant.errors import OperatorError
from services.billing.api import build_api
from shared.targets.address import check_of_address, read_target_address
from shared.user_input.errors import UnreadableValue
from tests.cli.kit.commands import TOKEN, run, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, billing_database


@pytest.mark.parametrize(
    ("typed", "host", "check"),
    [
        ("Shop.example", "Shop.example", None),
        ("2001:db8::1", "2001:db8::1", None),
        ("db:5432", "db", "tcp:5432"),
        ("tcp://db:5432", "db", "tcp:5432"),
        ("<TCP://[2001:db8::1]:80/>", "2001:db8::1", "tcp:80"),
        ("shop.example/up", "shop.example", "https:/up"),
        ("shop.example:80/up", "shop.example", "http:/up"),
        ("HTTP://shop.example:8080?x=1#top", "shop.example", "http:8080/?x=1"),
        ("https://[2001:db8::1]:443/my page", "2001:db8::1", "https:/my%20page"),
    ],
)
def test_an_address_gives_a_host_and_a_check(typed: str, host: str, check: str | None) -> None:
    address = read_target_address(typed)
    found = check_of_address(address)
    assert (address.host, found and found.name) == (host, check)


@pytest.mark.parametrize(
    ("typed", "cause"),
    [
        *((f"{scheme}://db:22", "scheme") for scheme in ("ssh", "ping", "udp", "postgres")),
        ("ssh://eva:secret@db", "scheme"),
        ("https://eva:secret@db/up", "user"),
        ("eva@db", "user"),
        *((typed, "port") for typed in ("db:ssh", "db:", "tcp://db:70000", "http://2001:db8::1/")),
        *((typed, "tcp") for typed in ("tcp://db", "tcp://db:22/up")),
        *((typed, "url") for typed in ("my db", "tcp://my db:22", "tcp://", "-db")),
    ],
)
def test_a_refused_address_names_the_cause_and_no_password(typed: str, cause: str) -> None:
    with pytest.raises(UnreadableValue) as refused:
        read_target_address(typed)
    assert (refused.value.kind, "secret" in str(refused.value)) == (cause, False)


@pytest.fixture
def measuring() -> Iterator[None]:
    status = FastAPI()
    status.get("/measuring")(lambda: {"shop": "measured", "old": "removed", "db": "silent"})
    status.get("/budgets")(lambda: list[str]())
    with serve_api(status, "status"):
        yield


SPAN = "--from 2026-01-01T10:00Z --until 2026-01-01T11:00Z"


@pytest.mark.usefixtures("measuring")
@pytest.mark.parametrize(
    "command",
    [
        f"target maintenance shpo M-1 {SPAN}",
        "target cancel-maintenance shpo M-1",
        f"target correct shpo up {SPAN} --reason test --by anna",
        "budget --target shpo",
    ],
)
def test_a_mistyped_target_is_named(command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def stop() -> None:
        raise OperatorError("no Kafka")

    monkeypatch.setattr("cli.publish.connect_kafka", stop)
    assert "shpo is not monitored: there is no such target. Did you mean shop?" in run(command).stderr
    assert "warning" not in run(command.replace("shpo", "shop")).stderr


@pytest.mark.usefixtures("measuring")
def test_a_subscription_is_stored_with_a_warning_about_its_support_hours(tmp_path: Path) -> None:
    clock = SetClock("2026-01-15T12:00:00.000Z")
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock, list, list), "billing"),
    ):
        sold = "--account A-1 --price 1234567 --starts-on 2026-01-01 --target shop"
        assert run(f"subscription start S-0 {sold} --currency CHF").stderr == ""
        started = run(f"subscription start S-1 {sold} --currency JPY")
        changed = run("subscription change S-1 2026-02-01 --price 2000000")
    assert (started.exit_code, changed.exit_code) == (0, 0)
    assert "JPY 1234567.00 a year includes 1234 support hours" in started.stderr
    assert "includes 2000 support hours" in changed.stderr
