"""The resources of Strimzi say what the code says, and are ones that Strimzi takes."""

from __future__ import annotations

import json
import re
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml
from jsonschema import Draft202012Validator

from cli.local.local_kafka import broker_properties
from cli.platform.permissions import all_grants
from cli.platform.strimzi import QUOTAS, STRIMZI, UnusableName, topics, users
from shared.kafka.permissions import ACCESSES, Grant
from shared.kafka.topic_admin import topic_config
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, TOPICS
from tests.cli.kit.running import run
from tests.deploy.kit.rendered_chart import mistakes

SCHEMAS = Path(__file__).resolve().parents[2] / "deploy" / "schemas" / "strimzi"
Documents = dict[str, list[dict[str, Any]]]
"""The resources of each file, by its name."""
GENERATED = ("KafkaTopic", "KafkaUser")
FORBIDDEN = (
    *("listeners", "advertised.", "broker.", "listener.", "host.name", "port", "sasl.", "ssl.", "security."),
    *("password.", "log.dir", "authorizer.", "super.user", "node.id", "process.roles", "controller."),
    *("metadata.log.dir", "inter.broker.listener.name", "prometheus.metrics.reporter."),
)
"""Broker settings that Strimzi keeps to itself (KafkaClusterSpec.FORBIDDEN_PREFIXES): it drops them."""


@pytest.fixture(autouse=True)
def _plain(clean_environment: pytest.MonkeyPatch) -> None:
    """Settings as they are when nothing is set."""


def written(cluster: str = "garant", **changed: Any) -> Documents:
    settings = KafkaSettings(**{"replication": 3, **changed})
    return {"topics.yaml": topics(settings, cluster), "users.yaml": users(settings, cluster)}


def deployed() -> Documents:
    """The files in deploy/, of which only topics and users are generated."""
    return {path.name: list(deepcopy(_read_documents(path))) for path in STRIMZI.glob("*.yaml")}


@cache
def _read_documents(path: Path) -> tuple[dict[str, Any], ...]:
    return tuple(yaml.safe_load_all(path.read_text()))


def resources(found: Documents, kind: str) -> list[dict[str, Any]]:
    return [one for each in found.values() for one in each if one["kind"] == kind]


@cache
def validator(kind: str) -> Draft202012Validator:
    return Draft202012Validator(json.loads((SCHEMAS / f"{kind}.json").read_text()))


def wrong(resource: dict[str, Any]) -> list[str]:
    return [error.message for error in validator(resource["kind"]).iter_errors(resource)]


@pytest.mark.parametrize("kind", GENERATED)
@pytest.mark.parametrize(
    "settings",
    [{}, {"prefix": "acme-"}, {"replication": 1, "target_partitions": 1}, {"replication": 5}],
    ids=str,
)
def test_strimzi_takes_every_generated_resource(kind: str, settings: dict[str, Any]) -> None:
    found = resources(written(**settings), kind)
    assert found
    for one in found:
        assert wrong(one) == []


def test_strimzi_takes_the_cluster() -> None:
    (kafka,), pools = resources(deployed(), "Kafka"), resources(deployed(), "KafkaNodePool")
    assert [wrong(one) for one in (kafka, *pools)] == [[], [], []]
    assert [wrong(one) for one in resources(deployed(), "KafkaUser")] == [[]] * (len(ACCESSES) + 1)
    assert {one["metadata"]["labels"]["strimzi.io/cluster"] for one in pools} == {kafka["metadata"]["name"]}


def test_each_topic_is_laid_out_as_garant_itself_would_make_it() -> None:
    settings = KafkaSettings(prefix="acme-", target_partitions=8, account_partitions=5, replication=3)
    found = {one["spec"]["topicName"]: one["spec"] for one in topics(settings, "k")}
    assert list(found) == [settings.topic(topic) for topic in TOPICS]
    for topic in TOPICS:
        spec = found[settings.topic(topic)]
        assert (spec["partitions"], spec["replicas"]) == (settings.partitions(topic), 3)
        assert spec["config"] == topic_config(topic, 3)
        assert spec["config"]["min.insync.replicas"] == "2"


def test_each_user_has_exactly_the_grants_of_the_table() -> None:
    settings = KafkaSettings(prefix="acme-", replication=3)
    granted = []
    for one in users(settings, "k"):
        for acl in one["spec"]["authorization"]["acls"]:
            assert (acl["type"], acl["host"], acl["resource"]["patternType"]) == ("allow", "*", "literal")
            on = (acl["resource"]["type"], acl["resource"]["name"])
            granted += [Grant(one["metadata"]["name"], *on, operation) for operation in acl["operations"]]
    assert sorted(granted) == sorted(all_grants(settings))


def test_every_user_has_a_quota_and_only_who_makes_topics_a_rate_for_it() -> None:
    assert set(QUOTAS) == {access.service for access in ACCESSES}
    for access, one in zip(ACCESSES, resources(written(), "KafkaUser"), strict=True):
        quotas = one["spec"]["quotas"]
        assert quotas["producerByteRate"] >= 1024 * 1024
        assert quotas["consumerByteRate"] >= 1024 * 1024
        assert ("controllerMutationRate" in quotas) == bool(access.creates)


def test_the_brokers_keep_history_as_the_tested_broker_does() -> None:
    (kafka,) = resources(deployed(), "Kafka")
    config = {name: str(value).lower() for name, value in kafka["spec"]["kafka"]["config"].items()}
    tested = broker_properties()
    for name in (
        *("auto.create.topics.enable", "log.retention.ms", "log.retention.bytes"),
        *("offsets.retention.minutes", "message.max.bytes", "replica.fetch.max.bytes"),
    ):
        assert config[name] == tested[name], name
    assert int(config["message.max.bytes"]) >= MAX_RECORD_BYTES
    assert config["delete.topic.enable"] == "false"
    assert not [name for name in config if name.startswith(FORBIDDEN)]


def test_the_version_of_kafka_is_the_tested_one() -> None:
    (kafka,) = resources(deployed(), "Kafka")
    version = kafka["spec"]["kafka"]["version"]
    assert f"org.apache.kafka:kafka_2.13:{version} " in (STRIMZI.parent / "jars.lock").read_text()


def test_one_broker_may_be_away_and_writing_goes_on() -> None:
    (kafka,) = resources(deployed(), "Kafka")
    (brokers,) = (one for one in resources(deployed(), "KafkaNodePool") if "broker" in one["spec"]["roles"])
    copies = kafka["spec"]["kafka"]["config"]["default.replication.factor"]
    assert brokers["spec"]["replicas"] >= copies
    for topic in resources(deployed(), "KafkaTopic"):
        assert int(topic["spec"]["config"]["min.insync.replicas"]) < topic["spec"]["replicas"] == copies
    assert kafka["spec"]["kafka"]["config"]["min.insync.replicas"] < copies
    assert kafka["spec"]["kafka"]["template"]["podDisruptionBudget"]["maxUnavailable"] == 1


def test_names_are_unique_and_belong_to_the_named_cluster() -> None:
    found = written("ours", prefix="acme-")
    every = [one for kind in GENERATED for one in resources(found, kind)]
    names = [(one["kind"], one["metadata"]["name"]) for one in every]
    assert len(set(names)) == len(names)
    assert {one["metadata"]["labels"]["strimzi.io/cluster"] for one in every} == {"ours"}


@pytest.mark.parametrize("prefix", ["Acme-", "acme_", "-"])
def test_a_prefix_that_kubernetes_does_not_take_is_refused_in_one_line(prefix: str) -> None:
    with pytest.raises(UnusableName, match="GARANT_KAFKA_PREFIX") as refused:
        written(prefix=prefix)
    assert "\n" not in str(refused.value)


def test_the_command_writes_and_checks_by_the_settings(tmp_path: Path) -> None:
    assert run({}, "platform", "strimzi", "--check").errors == []
    more, ours = {"GARANT_KAFKA_ACCOUNT_PARTITIONS": "24"}, ("--folder", str(tmp_path), "--cluster", "ours")
    assert run(more, "platform", "strimzi", *ours).errors == []
    assert run(more, "platform", "strimzi", *ours, "--check").errors == []
    found = list(yaml.safe_load_all((tmp_path / "topics.yaml").read_text()))
    assert {one["spec"]["partitions"] for one in found} == {12, 24, 1}
    assert {one["spec"]["replicas"] for one in found} == {3}
    (refused,) = run(more, "platform", "strimzi", "--check").errors
    assert re.search(r"\(topics.yaml\)\. Run `garant platform strimzi`", refused)


def test_an_overlay_has_every_file_with_a_resource() -> None:
    found = deployed()
    (base,) = found.pop("kustomization.yaml")
    assert sorted(base["resources"]) == sorted(found)


def test_the_sync_copies_the_cluster_s_authority_and_can_read_nothing_else() -> None:
    sync = {
        one["kind"]: one for one in yaml.safe_load_all((STRIMZI.parent / "strimzi-ca-sync.yaml").read_text())
    }
    (cluster,) = resources(deployed(), "Kafka")
    secret = f"{cluster['metadata']['name']}-cluster-ca-cert"

    assert mistakes("1.34", sync["ExternalSecret"]) == []
    assert [one["remoteRef"]["key"] for one in sync["ExternalSecret"]["spec"]["data"]] == [secret]
    assert [(rule["resourceNames"], rule["verbs"]) for rule in sync["Role"]["rules"]] == [([secret], ["get"])]
