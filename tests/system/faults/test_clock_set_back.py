"""The clock of a server was two hours ahead and is corrected, under an agent, the SLA service and the status
page."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from garant.time import MINUTE, parse_instant
from shared.clock import wall_clock
from shared.settings import KafkaSettings
from tests.kit.waiting import eventually
from tests.services.status.kit.service import StatusPage
from tests.system.faults.garant_processes import CLOCK, change_clock
from tests.system.faults.outage_to_invoice import ProbedServices

PAGE = "{vendor: Acme SA, product: Shop, groups: [{components: [{id: shop, name: Shop, targets: [shop]}]}]}"


def overall(page: StatusPage) -> str:
    return str(page.get("/api/v2/status.json").json()["status"]["description"])


def seconds_ahead(page: StatusPage) -> float:
    metrics = page.ask("GET", "/metrics").text
    return float(re.findall(r"^garant_status_measured_ahead_seconds (.+)", metrics, re.MULTILINE)[0])


@pytest.mark.slow
def test_the_state_is_unknown_until_the_clock_has_caught_up(topics: KafkaSettings, tmp_path: Path) -> None:
    """The broker keeps this machine's clock, which thus plays the one that was ahead."""
    clock, it = tmp_path / "clock", ProbedServices(topics, tmp_path)
    it.environment[CLOCK] = str(clock)
    page = StatusPage(tmp_path / "status", **it.environment)
    (page.home / "page.yaml").write_text(PAGE)
    try:
        it.start("application", "sla", "probe")
        page.start()
        eventually(lambda: overall(page) == "All Systems Operational")
        assert seconds_ahead(page) == 0

        change_clock(clock, -2 * 3_600)
        eventually(lambda: overall(page) == "Status Unknown")
        assert seconds_ahead(page) == pytest.approx(2 * 3_600, abs=600)
        assert page.ask("GET", "/measuring").json() == {"shop": "silent"}

        it.kill("application")
        page.stop()
        page.start()
        eventually(lambda: seconds_ahead(page) and overall(page) == "Status Unknown")

        def has_failed_by_the_new_clock() -> bool:
            results = page.ask("GET", "/targets/shop").json().get("results", ())
            earlier = [one for one in results if parse_instant(one["at"]) < wall_clock() - 100 * MINUTE]
            return [one["outcome"] for one in earlier] == ["down", "down"]

        eventually(has_failed_by_the_new_clock)

        change_clock(clock, 0)
        eventually(lambda: overall(page) == "Major System Outage")
        assert seconds_ahead(page) == 0
    finally:
        page.stop()
        it.kill(*it.processes)
