"""`garant platform strimzi`: writes Garant's Kafka topics and users as resources for Strimzi."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import click
import yaml
from msgspec import Struct

from cli.platform.generated_files import REPOSITORY, write_or_check
from cli.platform.permissions import group_by_resource
from garant.errors import OperatorError
from shared.kafka.permissions import ACCESSES, Access, grants, user
from shared.kafka.topic_admin import topic_config
from shared.settings import KafkaSettings
from shared.topics import TOPICS, Topic

STRIMZI = REPOSITORY / "deploy" / "kafka" / "strimzi"
_HEAD = """\
# Written by `garant platform strimzi` from shared/topics.py, shared/kafka/permissions.py and the settings.
# Do not edit it (docs/operations/kafka.md).
"""
_MIB = 1024 * 1024
_LABEL = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


class UnusableName(OperatorError):
    """A topic's or user's name is not valid as the name of a Kubernetes resource."""


class ClientQuota(Struct, frozen=True):
    """A Kafka user's limits at each broker, for all its clients together: MiB written and read per second,
    and percent of one broker thread. The broker throttles clients that exceed them, and nothing is lost."""

    produce_mib: int
    consume_mib: int
    percent: int


QUOTAS = {
    "probe": ClientQuota(8, 1, 100),
    "requests": ClientQuota(8, 1, 100),
    "receiver": ClientQuota(8, 8, 100),
    "sla": ClientQuota(64, 128, 300),  # without a snapshot it reads its topics from the beginning
    "billing": ClientQuota(8, 32, 100),
    "support": ClientQuota(8, 32, 100),
    "status": ClientQuota(1, 48, 200),  # reads every change at its first start, and replays the journal
    "invoicing": ClientQuota(1, 8, 50),
    "operator": ClientQuota(8, 1, 50),
    "auditor": ClientQuota(1, 64, 100),
    "admin": ClientQuota(1, 1, 50),
}
"""The Kafka quota of each user. They are far above normal use, but keep a runaway service, or someone with a
stolen password, from overloading the broker."""
_TOPICS_A_SECOND = 10.0
"""How many partitions a Kafka user may create or delete per second. It applies to users who create topics."""


@click.command()
@click.option("--check", is_flag=True, help="Fail unless the files are up to date.")
@click.option(
    "--folder",
    type=click.Path(path_type=Path),
    default=STRIMZI,
    help="The folder of the files; deploy/kafka/strimzi if left out.",
)
@click.option("--cluster", default="garant", show_default=True, help="The name of the Kafka resource.")
def strimzi(check: bool, folder: Path, cluster: str) -> None:
    """Write topics and users for Strimzi.

    The files follow your settings for the topic prefix (GARANT_KAFKA_PREFIX), the partitions and the replicas
    (GARANT_KAFKA_REPLICATION, or 3 if that is not set).
    """
    settings = KafkaSettings()
    if "replication" not in settings.model_fields_set:
        settings = settings.model_copy(update={"replication": 3})
    files = {"topics.yaml": topics(settings, cluster), "users.yaml": users(settings, cluster)}
    texts = {name: _HEAD + _as_yaml(resources) for name, resources in files.items()}
    write_or_check(folder, texts, "garant platform strimzi", check=check)


def _as_yaml(resources: list[dict[str, Any]]) -> str:
    return yaml.safe_dump_all(resources, sort_keys=False, width=110, allow_unicode=True, explicit_start=True)


def topics(settings: KafkaSettings, cluster: str) -> list[dict[str, Any]]:
    """Returns KafkaTopic resources that match `garant platform topics apply`. Raises UnusableName."""
    return [_topic(settings, cluster, topic) for topic in TOPICS]


def _topic(settings: KafkaSettings, cluster: str, topic: Topic) -> dict[str, Any]:
    return _resource(
        "KafkaTopic",
        settings.group(topic.name.replace(".", "-")),  # named like the users: PREFIXgarant-...
        cluster,
        {
            "topicName": settings.topic(topic),
            "partitions": settings.partitions(topic),
            "replicas": settings.replication,
            "config": topic_config(topic, settings.replication),
        },
        {"garant.ch/what": topic.what, "garant.ch/key": topic.key or "none"},
    )


def users(settings: KafkaSettings, cluster: str) -> list[dict[str, Any]]:
    """Each user as a KafkaUser with permissions and quotas. Strimzi creates the passwords. Raises
    UnusableName."""
    return [_user(settings, cluster, access) for access in ACCESSES]


def _user(settings: KafkaSettings, cluster: str, access: Access) -> dict[str, Any]:
    quota = QUOTAS[access.service]
    quotas: dict[str, Any] = {
        "producerByteRate": quota.produce_mib * _MIB,
        "consumerByteRate": quota.consume_mib * _MIB,
        "requestPercentage": quota.percent,
    }
    if access.creates:
        quotas["controllerMutationRate"] = _TOPICS_A_SECOND
    return _resource(
        "KafkaUser",
        user(settings, access.service),
        cluster,
        {
            "authentication": {"type": "scram-sha-512"},
            "authorization": {"type": "simple", "acls": _acls(settings, access)},
            "quotas": quotas,
        },
        {"garant.ch/what": access.what},
    )


def _acls(settings: KafkaSettings, access: Access) -> list[dict[str, Any]]:
    return [
        {
            "type": "allow",
            "resource": {"type": grant.resource, "name": grant.name, "patternType": "literal"},
            "operations": operations,
            "host": "*",
        }
        for grant, operations in group_by_resource(list(grants(settings, access.service)))
    ]


def _resource(
    kind: str, name: str, cluster: str, spec: dict[str, Any], about: dict[str, str]
) -> dict[str, Any]:
    """Returns a Strimzi resource for the Kafka `cluster`, with `about` as its annotations."""
    if len(name) > 253 or not all(_LABEL.fullmatch(part) for part in name.split(".")):
        raise UnusableName(
            f"{kind} {name!r} is not a valid name in Kubernetes. Use only lower-case letters, digits, '-' "
            "and '.' in GARANT_KAFKA_PREFIX."
        )
    labels = {"strimzi.io/cluster": cluster, "app.kubernetes.io/part-of": "garant"}
    metadata = {"name": name, "labels": labels, "annotations": about}
    return {"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": metadata, "spec": spec}
