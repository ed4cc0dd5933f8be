"""The pages for platform engineers name values of the chart that exist, and show valid manifests."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, TOPICS

ROOT = Path(__file__).resolve().parents[3]
FOLDER = ROOT / "docs" / "operations"
PAGES = sorted(FOLDER.glob("*.md"))
VALUES: dict[str, Any] = yaml.safe_load((ROOT / "deploy" / "chart" / "values.yaml").read_text())

NO_VALUES = {*(topic.name for topic in TOPICS), "kafka.refused", "billing.terms.unread"}
NO_VALUES |= {"billing.names.waiting", "sla.restated", "status.outages.waiting", "status.snapshot"}
NO_VALUES |= {"probe.elsewhere", "secrets.notify", "externalSecrets.keys.notify"}
NO_VALUES |= {"kafka.security.certSecrets.notify"}
"""Topics, log events, files and values of format 1: names with a dot that are no values of the chart."""


def named(path: Path) -> str:
    return path.name


def blocks(page: Path, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", page.read_text(), re.S)


def test_the_index_of_the_manual_links_to_every_page() -> None:
    linked = set(re.findall(r"\]\(operations/([\w-]+\.md)[#)]", (FOLDER.parent / "README.md").read_text()))
    assert linked == {page.name for page in PAGES}


def unknown_names(values: Any, known: Any, path: str = "") -> list[str]:
    """The names in `values` that the chart's values do not have."""
    missing: list[str] = []
    for name, value in values.items() if isinstance(values, dict) else ():
        if not isinstance(known, dict) or name not in known:
            missing.append(f"{path}{name}")
        elif known[name]:  # an empty mapping of the chart takes any names
            missing += unknown_names(value, known[name], f"{path}{name}.")
    return missing


def test_the_values_of_the_example_exist_in_the_chart() -> None:
    examples = blocks(FOLDER / "install.md", "yaml")
    assert [unknown_names(yaml.safe_load(one), VALUES) for one in examples] == [[]] * 4


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_values_named_in_the_text_exist_in_the_chart(page: Path) -> None:
    """Like `sla.replicas` or `probe.agents[].zone`; the first word must be one of the chart's."""
    for path in re.findall(r"`([a-zA-Z]+(?:\.[a-zA-Z]+)+)(?:\[\][.\w]*)?(?:: \d+)?`", page.read_text()):
        first, *rest = path.split(".")
        if first not in VALUES or path in NO_VALUES:
            continue
        known: Any = VALUES[first]
        for name in rest:
            assert isinstance(known, dict), f"{page.name}: {path}"
            assert name in known, f"{page.name}: {path}"
            known = known[name]


def test_partitions_and_retention_are_documented_as_they_are() -> None:
    text = (FOLDER / "sizing.md").read_text()
    settings = KafkaSettings.model_fields
    assert f"`GARANT_KAFKA_TARGET_PARTITIONS` ({settings['target_partitions'].default})" in text
    assert f"`GARANT_KAFKA_ACCOUNT_PARTITIONS` ({settings['account_partitions'].default})" in text
    days = (PROBE_RESULTS.kept_ms or 0) // 86_400_000
    for name in ("sizing.md", "back-up.md"):
        assert f"{days} days" in (FOLDER / name).read_text()


def test_with_strimzi_the_archive_is_restored_by_a_super_user_in_a_pod_that_reaches_kafka() -> None:
    pod = yaml.safe_load(blocks(FOLDER / "recover.md", "yaml")[-1])
    kafka, user = yaml.safe_load_all((ROOT / "deploy" / "kafka" / "strimzi" / "kafka.yaml").read_text())
    (container,) = pod["spec"]["containers"]
    name = {one["name"]: one.get("value") for one in container["env"]}["GARANT_KAFKA_USERNAME"]
    assert [name] == [user["metadata"]["name"]] == kafka["spec"]["kafka"]["authorization"]["superUsers"]
    (listener,) = kafka["spec"]["kafka"]["listeners"]
    (peer,) = listener["networkPolicyPeers"]
    assert peer["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_manifests_shown_are_yaml(page: Path) -> None:
    for block in blocks(page, "yaml"):
        assert any(list(yaml.safe_load_all(block)))
