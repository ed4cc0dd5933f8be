"""The console shows the expiring certificates that services report."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path

import pytest
from fastapi import FastAPI
from fastapi.responses import Response
from prometheus_client import CollectorRegistry

from cli.local.ports import HOST, free_port
from garant.time import DAY
from shared.conditions.watch import ConditionWatch
from shared.security.certificate_watch import Expiry
from shared.web.api import add_conditions
from tests.cli.kit.commands import serve_api
from tests.services.console.kit.console import new_console, sign_in
from tests.services.status.kit.basics import clock as clock_at


@pytest.mark.parametrize("screen", ["today", "system"])
def test_a_certificate_of_two_services_is_one_line(
    screen: str, tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    for name in ("BILLING", "SUPPORT"):
        clean_environment.setenv(f"GARANT_{name}_URL", f"http://{HOST}:{free_port()}")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "none")
    clock, service = clock_at(), FastAPI()
    expiry = Expiry("GARANT_KAFKA_CA_FILE", clock() + 9 * DAY, True)
    clean_environment.setattr("shared.security.certificate_watch._latest", [expiry])
    add_conditions(
        service, ConditionWatch("sla", CollectorRegistry(), list, partial(asyncio.sleep, 0, []), clock)
    )
    service.add_api_route("/{other:path}", lambda: Response(status_code=503))
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    with serve_api(service, "sla"), serve_api(service, "status"):
        page = browser.get(f"/{screen}").text

    assert page.count("The certificate of GARANT_KAFKA_CA_FILE is valid only until") == 1
