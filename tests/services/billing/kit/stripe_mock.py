"""Stripe's own imitation of its API, and an imitated account that is served over HTTP in front of it."""

from __future__ import annotations

import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from pydantic import SecretStr

from cli.local.ports import free_port
from services.billing.stripe_sync.account import connect
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from tests.kit.plugins.selection import find_program
from tests.kit.waiting import eventually
from tests.system.connectors.stripe_account import StripeAccount


@contextmanager
def running(url: str, *command: str | Path) -> Iterator[None]:
    """Runs a server until the block ends, which begins when it answers."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        eventually(lambda: process.poll() is not None or _answers(url))
        assert process.poll() is None, f"{command[0]} ended"
        yield
    finally:
        process.kill()
        process.wait()


def _answers(url: str) -> bool:
    try:
        urllib.request.urlopen(url, timeout=5).close()  # noqa: S310
    except urllib.error.HTTPError as answer:
        answer.close()
        return True
    except OSError:
        return False
    return True


@pytest.fixture(scope="session")
def stripe_url() -> Iterator[str]:
    """Stripe's `stripe-mock`, which checks each call against the description of the API."""
    program = find_program("stripe-mock")
    url = f"http://127.0.0.1:{free_port()}"
    unused = f"127.0.0.1:{free_port()}"  # or the mocks of two workers take the same port for HTTPS
    with running(url, program, "-http-addr", url.removeprefix("http://"), "-https-addr", unused):
        yield url


@pytest.fixture
def served_account(stripe_url, monkeypatch):
    """The account, and the function that reads it. Requests and answers must fit Stripe's OpenAPI file."""
    monkeypatch.setattr("services.billing.stripe_sync.account._WAITS_S", (0, 0, 0))
    account = StripeAccount(stripe_url)
    with account.serving() as url:
        account.settings = StripeSettings(url=url, key=SecretStr("rk_live_123"))
        yield account, connect(account.settings)
