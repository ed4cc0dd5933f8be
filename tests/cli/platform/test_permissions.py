"""The table of permissions: it is what the services' code uses, and nobody may do another's work."""

from __future__ import annotations

import ast
import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.platform.permissions import acl_commands, all_grants, permissions
from shared import topics
from shared.kafka.permissions import ACCESS, ACCESSES, Access, Grant, grants
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, JOURNAL, SLA_STATE, TOPICS, UPTIME_STATE, Topic

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs" / "operations" / "kafka.md"


def imported_topics(service: str) -> set[str]:
    """The names of the topics that the service's code imports from the registry."""
    names: set[str] = set()
    folders = (service, "audit") if service == "status" else (service,)  # its process serves the audit
    for path in (path for folder in folders for path in (ROOT / "services" / folder).rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.ImportFrom) and node.module == "shared.topics":
                found = [getattr(topics, alias.name) for alias in node.names]
                names |= {topic.name for topic in found if isinstance(topic, Topic)}
            elif isinstance(node, ast.Attribute) and ast.unparse(node.value) == "topics":
                names |= {one.name for one in TOPICS if one is getattr(topics, node.attr, None)}
            elif isinstance(node, ast.ImportFrom) and node.module == "shared.terms.follower":
                names.add(topics.TERMS_EVENTS.name)
            elif isinstance(node, ast.ImportFrom) and node.module == "shared.locations.heard":
                names.add(topics.PROBE_LOCATIONS.name)
            elif isinstance(node, ast.ImportFrom) and node.module == "shared.restore.watch":
                names.add(topics.LEAVERS.name)
    return names


@pytest.mark.slow
@pytest.mark.parametrize("service", ["billing", "support", "status"])
def test_a_service_may_use_exactly_the_topics_that_its_code_names(service: str) -> None:
    access = ACCESS[service]
    allowed = {topic.name for topic in access.topics + access.watches + access.can_lack}
    assert imported_topics(service) | {DEAD_LETTERS.name} == allowed | {DEAD_LETTERS.name}


def test_only_the_sla_service_writes_the_journal_and_the_projections_states() -> None:
    """Auditors read them for the archive, the status service for the proof of a credit, the verdict on terms
    and customers' figures, and support for what was rejected."""
    readers = {topic: [a.service for a in ACCESSES if topic in a.reads + a.watches] for topic in TOPICS}
    for topic in (JOURNAL, UPTIME_STATE, SLA_STATE):
        assert [access.service for access in ACCESSES if topic in access.writes] == ["sla"]
        replaying = {
            JOURNAL: ["status", "support"],
            SLA_STATE: ["status"],
            UPTIME_STATE: [],
        }[topic]
        assert sorted(readers[topic]) == sorted(["sla", "auditor", *replaying])


def test_only_these_topics_have_several_writers() -> None:
    writers = {topic.name: [a.service for a in ACCESSES if topic in a.writes] for topic in TOPICS}
    assert {name: services for name, services in writers.items() if len(services) != 1} == {
        "uptime.changes": ["requests", "sla", "status", "operator"],
        "probe.results": ["probe", "requests", "receiver"],
        "terms.events": ["status", "operator"],
        "dead.letters": ["sla", "billing", "support"],
        "restore.leavers": ["billing", "support", "status"],
    }


def test_an_auditor_writes_no_topic_and_an_admin_reads_nothing() -> None:
    assert (ACCESS["auditor"].writes, ACCESS["auditor"].groups) == ((), ("archive",))
    assert (ACCESS["admin"].writes, ACCESS["admin"].reads, ACCESS["admin"].creates) == ((), (), TOPICS)


def test_the_console_and_the_portal_get_no_permission_even_if_a_script_still_names_them() -> None:
    assert not {"console", "portal"} & ACCESS.keys()
    listing = ("--json", "--principal", "console=sa-1", "--principal", "portal=sa-2")
    for more, users in (((), set()), (("--principal", "probe=sa-3"), {"sa-3"})):
        listed = CliRunner().invoke(permissions, [*listing, *more])
        assert {row["user"] for row in json.loads(listed.stdout)} == users


def test_every_name_has_the_prefix_of_the_installation() -> None:
    settings = KafkaSettings(prefix="acme-")
    every = all_grants(settings)
    assert {grant.user for grant in every} == {f"acme-garant-{access.service}" for access in ACCESSES}
    assert all(grant.name.startswith("acme-") for grant in every)
    assert len(every) == len(set(every))
    assert set(grants(settings, "probe")) == {
        Grant("acme-garant-probe", "topic", "acme-probe.results", "Write"),
        Grant("acme-garant-probe", "topic", "acme-probe.targets", "Read"),
    }


def test_the_commands_grant_every_permission_once() -> None:
    settings = KafkaSettings(prefix="acme-", bootstrap="kafka.example:9092")
    granted = set()
    for line in acl_commands(settings):
        words = line.split()
        assert words[:3] == ["kafka-acls.sh", "--bootstrap-server", "kafka.example:9092"]
        principal = words[words.index("--allow-principal") + 1].removeprefix("User:")
        for number, word in enumerate(words):
            if word == "--operation":
                granted.add((principal, words[-2].removeprefix("--"), words[-1], words[number + 1]))
    assert granted == {(each.user, each.resource, each.name, each.operation) for each in all_grants(settings)}


@pytest.mark.parametrize("access", ACCESSES, ids=lambda access: access.service)
def test_the_documentation_has_each_user_as_the_table_does(access: Access) -> None:
    (row,) = re.findall(rf"^\| `garant-{access.service}` \|(.*)\|$", PAGE.read_text(), re.M)
    _used_by, reads, writes, groups = row.split("|")
    assert re.findall(r"`([\w.]+)`", reads) == [topic.name for topic in access.reads + access.watches]
    assert re.findall(r"`([\w.]+)`", writes) == [topic.name for topic in access.writes]
    assert re.findall(r"`([\w.-]+)`", groups) == [f"garant-{group}" for group in access.groups]


CLIENTS = {"KafkaConsumer", "KafkaProducer", "KafkaAdminClient", "KafkaBroker", "create_conn"} | {
    f"AIOKafka{kind}" for kind in ("Consumer", "Producer", "AdminClient", "Client")
}


@pytest.mark.slow
def test_every_client_gets_the_settings_security() -> None:
    clients = 0
    for path in [*(ROOT / "services").rglob("*.py"), *(ROOT / "shared").rglob("*.py")]:
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and getattr(node.func, "id", None) in CLIENTS:
                clients += 1
                text = ast.unparse(node)
                assert re.search(r"\*\*(blocking_|aiokafka_)?arguments\b|security=", text), f"{path}: {text}"
    assert clients >= 6, "the clients have other names now"
