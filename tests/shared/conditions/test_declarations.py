"""Every condition is complete, names real metrics and pages, and together they cover Prometheus' rules."""

from __future__ import annotations

import re
from functools import cache
from urllib.parse import urlsplit

import pytest
import yaml

from garant.choices import LANGUAGES
from garant.client.conditions import ConditionCase
from services.console.staff.screen import find_screens
from shared.alerts.wording import alert_locale
from shared.conditions.wording import link_case, word_case
from tests.deploy.kit.metrics import METRICS, ROOT, RULES
from tests.shared.kit.conditions import DECLARED

each_condition = pytest.mark.parametrize(("folder", "one"), DECLARED, ids=[one.name for _, one in DECLARED])

NOT_ON_ONE_SERVER = {
    "GarantArchiveFailing": "one server has no CronJob, and reports its backups by backup_failed",
    "GarantDigestsDiffer": "it compares the results of two instances of the SLA service",
    "GarantVolumeFilling": "it reads the metrics of the kubelet",
}


def test_every_rule_that_can_fire_on_one_server_has_a_condition():
    groups = yaml.safe_load((RULES / "garant.yaml").read_text())["groups"]
    rules = {rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule}
    assert rules - NOT_ON_ONE_SERVER.keys() == {rule for _, one in DECLARED for rule in one.rules}


def test_each_is_declared_once():
    assert len({one.name for _, one in DECLARED}) == len(DECLARED) > 40


@cache
def read_sources(folder):
    return [path.read_text() for path in (ROOT / folder).rglob("*.py")]


@each_condition
def test_something_finds_it(folder, one):
    if one.when is None:
        assert any(f'"{one.name}"' in source for source in read_sources(folder))
        return
    assert bool(one.when.above) != bool(one.when.below)
    for service in ("billing", "support"):
        _, labels = METRICS[one.when.metric.format(service=service)]
        assert {*one.when.labels, *one.when.unless, one.when.each} <= {*labels, "service", ""}


@each_condition
def test_it_says_the_same_in_every_language(folder, one):
    for texts in (one.sentence, one.advice):
        assert texts.keys() == set(LANGUAGES)
        assert len({tuple(sorted(re.findall(r"\{\w+\}|`[^`]+`", text))) for text in texts.values()}) == 1
        assert not re.search("['ß]", "".join(texts.values()))
    case = ConditionCase(subject="shop", value=90)
    for language in LANGUAGES:
        assert not re.search(r"[{}]|\.$", word_case(one, case, alert_locale(language), "UTC"))
        assert "{" not in one.advice[language]


def test_each_leads_to_a_page_of_the_console():
    routes = [route for screen in find_screens() for route in screen.routes.routes if "GET" in route.methods]
    for _, one in DECLARED:
        path = urlsplit(link_case(one, ConditionCase(subject="x"))).path
        patterns = [re.sub(r"\{\w+(:\w+)?\}", "x", route.path) for route in routes]
        assert path in patterns, one.name
