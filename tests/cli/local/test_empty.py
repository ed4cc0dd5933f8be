"""An installation without the demonstration: from its first start, step by step, to its first invoice."""

from __future__ import annotations

import os
import re
import signal
import socket
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect
from rich.console import Console

from cli.local.ports import HOST, accepts
from cli.local.run_state import read_run
from cli.local.settings import LocalSettings
from cli.local.up import _choose_content
from garant.client import BILLING, STATUS, SUPPORT, RequestRefused, send_request
from shared.calendar import local_date
from shared.settings import KafkaSettings
from tests.kit.broker import new_prefix
from tests.kit.garant_up import STAFF, empty_environment, running
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.running import console_address, find_accessibility_problems, signed_in

IBAN = "CH93 0076 2011 6238 5295 7"
SHEET = """subscription,account,price,currency,term,starts_on,ends_on,deployment,language
S-3,A-3,500.00,CHF,month,2025-01-01,2025-03-01,on-premises,de
"""
ACCESS_STEPS = ("mailbox", "incoming", "sign_in", "portal")


@pytest.fixture
def environment(kafka: str, tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> dict[str, str]:
    """That of an installation that is not told yet to be empty. This process has it, too."""
    found = empty_environment(tmp_path / "home") | {"GARANT_BILLING_ISSUE_EVERY_S": "0.5"}
    found |= {"GARANT_KAFKA_BOOTSTRAP": kafka, "GARANT_KAFKA_PREFIX": new_prefix()}
    del found["GARANT_EMPTY"]
    for name, value in found.items():
        clean_environment.setenv(name, value)
    return found


@pytest.fixture
def port() -> Iterator[int]:
    """That of a server of the vendor's."""
    with socket.create_server((HOST, 0), backlog=1_000) as server:
        yield server.getsockname()[1]


def today(page: Page) -> str:
    page.goto("/today")
    return " ".join(page.locator("main").inner_text().split())


def steps(page: Page) -> list[str]:
    page.goto("/today")
    return re.findall(r'<li id="step-(\w+)"', page.content())


def sell(number: int, target: str) -> None:
    starts_on = local_date(time.time_ns() // 1_000_000, "Europe/Zurich").isoformat()
    sold = {"account": f"A-{number}", "subscription": f"S-{number}", "targets": [target], "language": "en"}
    price = {"price": "100.00", "currency": "CHF", "term": "year", "deployment": "cloud"}
    BILLING.post("/subscriptions", {**sold, **price, "starts_on": starts_on})


def enter_seller(page: Page) -> None:
    page.get_by_role("link", name="Enter your company details").click()
    for name, value in {"name": "Beispiel AG", "postal_code": "8001", "town": "Zürich"}.items():
        page.locator(f"#field-{name}").fill(value)
    page.get_by_label("IBAN for CHF").fill(IBAN.replace("5295", "5296"))
    page.get_by_role("button", name="Review").click()
    expect(page.locator("#field-iban_CHF-error")).to_be_visible(timeout=WITHIN_S * 1_000)
    page.get_by_label("IBAN for CHF").fill(IBAN)
    page.get_by_role("button", name="Review").click()
    follows = page.locator("#follows")
    expect(follows).to_contain_text("invoices: 1, credit notes: 0, emails: 1", timeout=WITHIN_S * 1_000)
    expect(follows).to_contain_text("invoices have no VAT")
    assert find_accessibility_problems(page) == []
    assert BILLING.get("/seller")["seller"] is None
    page.get_by_role("button", name="Save seller").click()
    page.wait_for_url("**/today")


def check_restarts(home: Path, console_port: int) -> None:
    """Killed services come back; if one of them cannot start, the others run without it."""

    def pids() -> set[int]:
        run = read_run(home)
        found = [one for one in run.components if one.name in ("sla", "status")] if run else []
        return {one.pid or 0 for one in found} if all(one.state == "ready" for one in found) else set()

    assert '"service": "garant-billing"' in (home / "logs" / "billing.log").read_text()
    (shared,) = pids()
    os.kill(shared, signal.SIGKILL)
    eventually(lambda: not accepts(console_port))
    with socket.create_server((HOST, console_port)):
        eventually(lambda: len(pids()) == 2)


def test_a_vendor_follows_today_and_nothing_of_the_demonstration_appears(
    browser: Browser, environment: dict[str, str], port: int, tmp_path: Path
) -> None:
    address = console_address(environment)
    with running(environment, options=["--empty"]) as garant, signed_in(browser, address, STAFF) as page:
        assert "without the demonstration" in garant("demo", "break", status=1)
        eventually(lambda: steps(page) == ["terms", "seller", "targets", "customers", *ACCESS_STEPS])
        assert find_accessibility_problems(page) == []
        assert "All caught up" not in today(page)
        assert STATUS.get("/targets") == SUPPORT.get("/accounts") == BILLING.get("/subscriptions") == []
        page.get_by_role("link", name="Choose your terms").click()
        page.get_by_role("button", name="Keep built-in terms").click()
        eventually(lambda: SUPPORT.get("/setup")["skipped"] == ["terms"])

        eventually(lambda: STATUS.get("/probing")["locations"])
        added = garant("target", "add", "Shop", HOST, "--check", f"tcp:{port}", "--interval", "1")
        assert "components: shop" in added
        eventually(lambda: STATUS.get("/measuring") == {"shop": "measured"})
        sell(1, "shop")
        sell(2, "shpo")
        details = {"name": "Muster AG", "postal_code": "3011", "town": "Bern", "email": "a@muster.example"}
        BILLING.put("/customers/A-1", details)
        assert steps(page) == ["seller", "references", *ACCESS_STEPS]
        garant("target", "reference-hosts", "none")
        assert steps(page) == ["seller", *ACCESS_STEPS]
        assert "2 invoices are blocked No seller details yet" in today(page)
        assert "1 subscription is not monitored Target shpo doesn’t exist" in today(page)
        assert "shpo Not monitored" in (page.goto("/customers/A-2") and page.locator("main").inner_text())
        page.goto("/today")

        enter_seller(page)
        (invoice,) = eventually(lambda: BILLING.get("/invoices"))
        assert (invoice["account"], BILLING.get("/seller")["author"]) == ("A-1", STAFF)
        assert "1 invoice is blocked The billing address is missing" in today(page)
        sheet = tmp_path / "customers.csv"
        sheet.write_text(SHEET)
        garant("subscription", "import", str(sheet))
        assert "2 invoices from an import await review CHF 1,000.00" in today(page)
        with pytest.raises(RequestRefused, match="S-1 still has the target shop"):
            STATUS.delete("/targets/shop")
        STATUS.delete("/targets/shop?force=true")
        eventually(lambda: "Target shop was removed · Muster AG" in today(page))
        page.get_by_role("link", name="Connect your mailbox").click()
        expect(page.locator("#mailbox-sends")).to_contain_text("Missing", timeout=WITHIN_S * 1_000)
        assert find_accessibility_problems(page) == []

    with running(environment) as garant:
        assert [one["subscription"] for one in BILLING.get("/subscriptions")] == ["S-1", "S-2", "S-3"]
        assert [one["effective_on"] for one in eventually(lambda: STATUS.get("/terms"))] == [None]
        assert not re.search("mail|demo", garant("ps"))
        assert SUPPORT.get("/outbox") == []  # the invoice's email waits for a mailbox
        check_restarts(tmp_path / "home", int(environment["GARANT_CONSOLE_PORT"]))
    assert "with --empty" not in (tmp_path / "home.output").read_text()

    # A home that is restored without its marker does not get the demonstration's terms either.
    restored = tmp_path / "restored"
    is_empty, _ = _choose_content(restored, KafkaSettings(), LocalSettings(), Console(), wants_empty=False)
    assert is_empty


@pytest.mark.slow
def test_the_receiver_runs_once_a_location_exists_and_a_taken_port_stops_nothing_else(
    environment: dict[str, str],
) -> None:
    with running(environment, options=["--empty"]) as garant:
        assert "\n receiver " not in garant("ps")
        with socket.create_server((HOST, int(environment["GARANT_RECEIVER_PORT"]))):
            added = STATUS.post("/locations", {"location": "kuma", "monitor": "uptime-kuma"})
            output = Path(environment["GARANT_HOME"] + ".output")
            eventually(lambda: "GARANT_RECEIVER_PORT" in output.read_text())
            assert "\n receiver " in garant("ps", status=1)
        eventually(lambda: "ready     receiver" in output.read_text())
        assert send_request("GET", f"{added['receiver_url']}/monitor/{added['token']}").status == 200
    assert not accepts(int(environment["GARANT_RECEIVER_PORT"]))
