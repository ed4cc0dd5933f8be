"""`garant up` with a lost database: it says what to do, and the other services run."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest
from playwright.sync_api import Browser

from cli.local.child_process import stop_process
from shared.restore.new_database import had_database
from shared.settings import KafkaSettings
from tests.kit.broker import new_prefix
from tests.kit.garant_up import GARANT, STAFF, empty_environment, garant_in, running
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.running import console_address, signed_in


@pytest.mark.scenario
def test_up_and_the_console_say_what_to_do_and_align_ends_the_wait(
    browser: Browser, kafka: str, tmp_path: Path
) -> None:
    home, output = tmp_path / "home", tmp_path / "output"
    environment = empty_environment(home)
    environment |= {"GARANT_KAFKA_BOOTSTRAP": kafka, "GARANT_KAFKA_PREFIX": new_prefix()}
    kafka_settings = KafkaSettings(bootstrap=kafka, prefix=environment["GARANT_KAFKA_PREFIX"])
    with running(environment):
        eventually(lambda: all(had_database(kafka_settings, name) for name in ("status", "billing")))
    for file in [*home.glob("status.db*"), *home.glob("billing.db*")]:
        file.unlink()

    with output.open("wb") as file:
        up = subprocess.Popen([GARANT, "up"], env=os.environ | environment, stdout=file, stderr=file)
    try:
        for line in ("garant restore --only status", "garant restore --only billing", "ready     console"):
            eventually(lambda line=line: line in output.read_text(), 4 * WITHIN_S)
        eventually(lambda: "ready     support" in output.read_text())
        with signed_in(browser, console_address(environment), STAFF) as page:
            for path in ("/today", "/system"):
                page.goto(path)
                assert "The status service is waiting" in page.locator("main").inner_text()
                assert "garant archive align" in page.locator("main").inner_text()
            assert page.locator("main").inner_text().count("Healthy") == 2  # the SLA service and support
        garant_in(environment)("archive", "align", "status")
        eventually(lambda: "ready     status" in output.read_text())
        up.terminate()  # billing still waits
        assert up.wait(WITHIN_S) == 0
    finally:
        stop_process(up, WITHIN_S)
    assert "ended" not in output.read_text()
    assert "stop_timed_out" not in (home / "logs" / "services.log").read_text()
