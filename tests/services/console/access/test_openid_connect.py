"""Signing in at a real identity provider, in a real browser."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from playwright.sync_api import Browser, Page

from cli.local.ports import free_port
from garant.client.support.setup import GET_SETUP
from services.console.access.diagnose_sign_in import diagnose
from services.console.screens.system.connections import _try_part
from services.console.settings import ConsoleSettings
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.running import StartConsole, is_ready
from tests.services.console.kit.support_alone import NOTHING

KIT = Path(__file__).parents[1] / "kit"
UV = str(Path(sys.executable).with_name("uv"))


@pytest.fixture(scope="module")
def ports() -> Iterator[tuple[int, int]]:
    """The ports of an identity provider that runs, and of the console that it knows."""
    provider, console = free_port(), free_port()
    packages = [
        "--no-project",
        "--python",
        sys.executable,
        "--with-requirements",
        KIT / "identity_provider.txt",
    ]
    command = [
        UV,
        "run",
        *packages,
        KIT / "identity_provider.py",
        str(provider),
        f"http://127.0.0.1:{console}",
    ]
    process = subprocess.Popen([str(part) for part in command])
    eventually(lambda: is_ready(f"http://127.0.0.1:{provider}/.well-known/openid-configuration"))
    yield provider, console
    process.terminate()
    process.wait(WITHIN_S)


@pytest.fixture
def address(ports: tuple[int, int], start_console: StartConsole) -> str:
    """A console whose staff sign in there."""
    provider, console = ports
    return start_console(
        console,
        GARANT_CONSOLE_PUBLIC_URL=f"http://127.0.0.1:{console}",
        GARANT_CONSOLE_OIDC_ISSUER=f"http://127.0.0.1:{provider}",
        GARANT_CONSOLE_OIDC_CLIENT_ID="console",
        GARANT_CONSOLE_OIDC_CLIENT_SECRET="of a test",  # noqa: S106
    )


def sign_in(page: Page, name: str) -> None:
    """Types a name and a password at the identity provider."""
    page.fill("input[name=login]", name)
    page.locator("[type=submit]").first.click()
    page.fill("input[name=password]", "correct horse")
    page.locator("[type=submit]").first.click()


def test_staff_sign_in_at_the_identity_provider(browser: Browser, address: str) -> None:
    page = browser.new_page(locale="en-GB")
    page.goto(f"{address}/system")
    sign_in(page, "vera")

    page.wait_for_url(f"{address}/system")
    assert "Vera Rossi" in page.locator(".who").inner_text()
    assert "Support" in page.locator(".who").inner_text()

    page.get_by_role("button", name="Sign out").click()
    page.wait_for_url(f"{address}/sign-in")
    assert page.get_by_role("button", name="Anna").count() == 0  # nobody gets in without the provider
    page.context.close()


def test_who_is_in_no_group_gets_no_further(browser: Browser, address: str) -> None:
    page = browser.new_context(locale="en-GB").new_page()
    page.goto(address)
    sign_in(page, "nico")

    page.get_by_text("isn’t in a group with access").wait_for()
    assert page.goto(f"{address}/system")
    assert "/system" not in page.url.partition("?")[0]
    page.context.close()


def test_an_answer_that_nobody_asked_for_signs_nobody_in(browser: Browser, address: str) -> None:
    page = browser.new_context(locale="en-GB").new_page()
    page.goto(f"{address}/sign-in/callback?code=stolen&state=x")
    assert "Please sign in again" in page.inner_text("main")

    page.goto(f"{address}/sign-in/begin")
    page.goto(f"{address}/sign-in/callback?code=stolen&state=x")  # of another sign-in
    assert "couldn’t verify your identity" in page.inner_text("main")
    page.context.close()


@pytest.mark.parametrize(
    ("mistake", "level", "text"),
    [
        ({}, "ok", "accepts the client"),
        ({"oidc_client_secret": "another"}, "error", "GARANT_CONSOLE_OIDC_CLIENT_SECRET"),
        ({"oidc_client_id": "another"}, "error", "GARANT_CONSOLE_OIDC_CLIENT_ID"),
        ({"oidc_issuer": "http://127.0.0.1:{provider}/staff"}, "error", "before /.well-known"),
        ({"oidc_issuer": "http://127.0.0.1:{unused}"}, "warning", "does not answer"),
    ],
)
@pytest.mark.slow
def test_the_check_says_what_to_change(ports, mistake, level, text) -> None:
    provider, console = ports
    right = {
        "public_url": f"http://127.0.0.1:{console}",
        "oidc_issuer": f"http://127.0.0.1:{provider}",
        "oidc_client_id": "console",
        "oidc_client_secret": "of a test",
    }
    changed = {name: value.format(provider=provider, unused=free_port()) for name, value in mistake.items()}

    (found,) = diagnose(settings := ConsoleSettings(**right | changed))

    assert found.level == level
    assert text in found.text
    request = SimpleNamespace(console=SimpleNamespace(settings=settings))
    result, problems = _try_part(request, GET_SETUP.read(NOTHING), "sign_in")
    assert (result, len(problems)) == (("passed", 0) if level == "ok" else ("provider", 1))
