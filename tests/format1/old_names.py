"""Today's APIs on empty databases, and command lines run as the program `garant` runs them."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import click
from click.testing import CliRunner, Result
from fastapi import FastAPI
from sqlalchemy import Engine

from cli.main import run
from services.billing.api import build_api as billing_api
from services.status.api import build_api as status_api
from services.status.settings import DATABASE
from services.status.subscribers.webhook_addresses import AddressRules
from services.support.api import build_api as support_api
from services.support.settings import SupportSettings
from tests.billing.helper import RULES, Billing, billing_database
from tests.commands.helper import TOKEN
from tests.databases import SetClock, migrated_database
from tests.status.projected_page import page_config
from tests.support.helper import add_customers, support_database


class Services(NamedTuple):
    apis: dict[str, FastAPI]
    billing: Billing
    support: Engine


@contextmanager
def build_services(folder: Path) -> Iterator[Services]:
    clock, page = SetClock("2026-01-15T12:00:00.000Z"), page_config({"app": ["a"]})
    for name in ("billing", "support", "status"):
        (folder / name).mkdir()
    with (
        billing_database("sqlite", folder / "billing") as billing,
        support_database("sqlite", folder / "support") as support,
        migrated_database("sqlite", folder / "status", DATABASE) as status,
    ):
        add_customers(support, clock)
        apis = {
            "billing": billing_api(billing, RULES, TOKEN, clock, list, list),
            "support": support_api(support, SupportSettings(), TOKEN, clock, list, list),
            "status": status_api(status, TOKEN, clock, lambda: page, AddressRules(), list, list),
        }
        yield Services(apis, Billing(billing, clock), support)


def run_line(line: str, **settings: str) -> Result:
    with patch("sys.argv", ["garant", *shlex.split(line)]), patch.dict(os.environ, settings):
        return CliRunner().invoke(click.Command("garant", callback=run), catch_exceptions=False)


def output_of(line: str) -> str:
    """What an old command line prints. It must succeed, and name its successor in one line."""
    result = run_line(line)
    assert result.exit_code == 0, result.output
    assert result.stderr.count("` is now `garant ") == 1
    return result.stdout
