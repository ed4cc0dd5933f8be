"""The settings of format 1 take effect, or are reported; the chart refuses values that it does not read."""

from __future__ import annotations

import json
import re
from functools import reduce

import pytest

from cli.format1.successors.environment import translate_settings
from cli.format1.successors.table import CHART_VALUES, DEFAULTS, SETTINGS
from tests.chart.rendering import CHART
from tests.docs.test_reference import settings_variables
from tests.format1.old_names import run_line
from tests.format1.old_surface import list_fields, read_old_surface

OLD = read_old_surface()
RELAY = {"GARANT_NOTIFY_SMTP_HOST": "old.example", "GARANT_NOTIFY_SMTP_PASSWORD": "s3cret"}


def test_the_table_has_each_setting_that_is_gone_and_names_only_todays() -> None:
    today = set(settings_variables())
    assert sorted(row.old for row in SETTINGS) == sorted(set(OLD["settings"]) - today)
    assert {name for row in SETTINGS for name in re.findall(r"GARANT_\w+", f"{row.new} {row.note}")} <= today


def test_the_table_has_each_default_that_has_changed() -> None:
    today, successors = settings_variables(), {row.old: row.new for row in SETTINGS}
    # These are written in another way, or were notify's own beside support's.
    others = ("GARANT_CACHE", "GARANT_DEMO_MAIL_HOST", "GARANT_NOTIFY_")
    old = {
        successors.get(name, name): one
        for name, one in OLD["settings"].items()
        if not name.startswith(others)
    }
    assert {name: (one, today[name]) for name, one in old.items() if name and one != today[name]} == DEFAULTS


def test_each_old_setting_takes_effect_or_is_reported_and_no_value_is_shown() -> None:
    for row in SETTINGS:
        environment = RELAY | {row.old: "s3cret"}
        (line,) = [line for line in translate_settings(environment) if row.old in line]
        assert environment[row.old] == "s3cret"
        assert "s3cret" not in line
        if row.new:
            assert (environment[row.new], row.new in line) == ("s3cret", True)
        else:
            assert re.search(r"has no effect\. \w", line)


def test_the_new_setting_wins_in_any_case_of_its_letters() -> None:
    environment = {"garant_status_hook_http": "true", "garant_status_webhook_allow_http": "false"}
    (line,) = translate_settings(environment)
    assert line.startswith("warning: GARANT_STATUS_HOOK_HTTP has no effect")
    assert len(environment) == 2


@pytest.mark.parametrize("own", ["GARANT_SUPPORT_SMTP_HOST", "GARANT_SUPPORT_MAIL_PROVIDER"])
def test_the_relay_of_support_never_gets_the_password_of_notify(own: str) -> None:
    environment = RELAY | {own: "google"}
    (line,) = translate_settings(environment)
    assert "GARANT_NOTIFY_SMTP_PASSWORD have no effect" in line
    assert environment == RELAY | {own: "google"}


def test_a_child_process_has_nothing_left_to_translate() -> None:
    environment = RELAY | {"GARANT_UP_SLA_PORT": "7"}
    assert [len(translate_settings(environment)) for _ in range(2)] == [3, 0]


def test_the_platform_check_judges_old_settings() -> None:
    settings = {"GARANT_SLA_STATE_SAVE_EVERY_S": "often", "GARANT_NOTIFY_ADDRESS": "a@b.example"}
    result = run_line("platform check sla --no-outside", GARANT_KAFKA_BOOTSTRAP="none", **settings)
    assert "error: sla: GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S" in result.stderr
    assert "warning: GARANT_NOTIFY_ADDRESS has no effect" in result.stderr


def test_the_upgrade_gets_no_complaint_about_the_settings_that_it_needs() -> None:
    old = {"GARANT_NOTIFY_DATABASE_URL": "sqlite://"}
    assert "no effect" in run_line("platform check --help", **old).stderr
    assert "no effect" not in run_line("platform upgrade --help", **old).stderr


def test_the_number_of_workers_is_the_default_of_its_option() -> None:
    assert "'--workers': 99 is not" in run_line("status web", GARANT_STATUS_WORKERS="99").stderr
    assert "'--workers': 98 is not" in run_line("status web --workers 98", GARANT_STATUS_WORKERS="99").stderr


def test_the_chart_refuses_each_value_that_is_gone_and_the_table_has_it() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())
    today = set(list_fields(schema, schema))
    gone = {name for name in set(OLD["chart_values"]) - today if not name.startswith("notify.")}
    settings = {name for name in gone if name.rpartition(".")[2] in {row.old for row in SETTINGS}}
    assert gone - settings == {row.old for row in CHART_VALUES}
    assert {row.new for row in CHART_VALUES if row.new} <= today
    for name in gone:
        parent = reduce(lambda part, key: part["properties"][key], name.split(".")[:-1], schema)
        assert parent["additionalProperties"] is False, name
