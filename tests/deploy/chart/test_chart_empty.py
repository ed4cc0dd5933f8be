"""A production has nothing of the demonstration."""

from __future__ import annotations

import yaml

from tests.deploy.chart.rendering import named, render


def test_a_production_starts_without_targets_and_without_the_demonstration() -> None:
    text = yaml.safe_dump_all(render("production", "--set", "probe.config.targets=null"))
    assert "demo" not in text.lower()
    assert "app.example.ch" not in text


def test_the_gateway_lets_an_import_in_the_console_take_its_time() -> None:
    (rule,) = named(render("everything"), "HTTPRoute", "garant-console")["spec"]["rules"]
    assert rule["timeouts"] == {"request": "0s"}
