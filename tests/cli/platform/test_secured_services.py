"""A real broker with permissions: each service can do its own work there, and nothing of the others'."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest
from aiokafka.errors import TopicAuthorizationFailedError
from kafka import KafkaAdminClient
from kafka.admin import (
    ACL,
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ACLResourcePatternType,
    ConfigResource,
    ConfigResourceType,
    NewTopic,
    ResourcePattern,
    ResourcePatternFilter,
    ResourceType,
)
from kafka.errors import ClusterAuthorizationFailedError
from structlog.testing import CapturingLogger

from cli.platform.check import check_watched
from cli.platform.permissions import all_grants, apply_grants
from garant.errors import OperatorError
from garant.events import (
    CheckOutcome,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    ProbeResult,
    TargetDeclared,
    TermsPublished,
)
from garant.events.codec import encode
from garant.time import HOUR, Instant
from services.audit.evidence.replay_file import fetch_evidence
from services.audit.explanations.quick_explanation import explain_progressively
from services.probe.checks.check_result import SlotResults
from services.probe.results.publisher import Publisher
from services.probe.results.records import encode_record
from shared.kafka.blocking_reader import BrokerUnreachable, read_topic
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.permissions import ACCESS, ACCESSES, Access, user
from shared.kafka.publish import send_record, service_broker
from shared.kafka.security import blocking_arguments, watch_connection
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings
from shared.topics import (
    CREDITS,
    DEAD_LETTERS,
    JOURNAL,
    SLA_STATE,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    TOPICS,
    UPTIME_CHANGES,
    Topic,
)
from tests.cli.kit.allowed_operations import GROUPS, readable, refused, usable_groups, writable
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import PLAIN_PASSWORD, PLAIN_USER, SecureKafka
from tests.cli.kit.secure_services import SecuredServices
from tests.kit.waiting import eventually, until
from tests.services.billing.kit.basics import credit
from tests.services.status.kit.service import StatusPage
from tests.system.faults.two_outages import OUTAGE, events

PASSWORD = "swordfish"  # noqa: S105
EVERY_ACL = ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.ANY)


def create_users(secure: SecureKafka, prefix: str) -> str:
    """Creates every user of an installation with its permissions."""
    for access in ACCESSES:
        secure.create_user(access.service, prefix, f"{PASSWORD}-{access.service}")
    secure.grant_permissions(prefix)
    return prefix


@pytest.fixture(scope="module")
def idle(secure: SecureKafka) -> str:
    """The prefix of an installation with topics and users in which no service runs."""
    ensure_topics(secure.super_user("idle-"))
    return create_users(secure, "idle-")


@pytest.mark.parametrize("access", ACCESSES, ids=lambda access: access.service)
def test_a_user_may_do_what_the_table_says_and_nothing_else(
    secure: SecureKafka, idle: str, access: Access
) -> None:
    settings = secure.settings(access.service, idle)
    name = settings.topic
    assert asyncio.run(readable(settings)) == {
        name(topic): topic in access.reads + access.watches for topic in TOPICS
    }
    assert asyncio.run(writable(settings)) == {name(topic): topic in access.writes for topic in TOPICS}
    assert asyncio.run(usable_groups(settings)) == {group: group in access.groups for group in GROUPS}
    admin = KafkaAdminClient(**blocking_arguments(settings))
    topic = settings.topic(CREDITS)
    journal = ResourcePattern(ResourceType.TOPIC, settings.topic(JOURNAL))
    acl = ACL(f"User:{settings.username}", "*", ACLOperation.READ, ACLPermissionType.ALLOW, journal)
    try:
        is_refused = refused(lambda: admin.create_topics([NewTopic(topic, 3, 1)]))
        assert is_refused == (access.service != "admin")
        assert refused(lambda: admin.create_topics([NewTopic(f"{idle}another", 1, 1)]))
        assert refused(lambda: admin.delete_topics([topic]))
        assert admin.create_acls([acl])["failed"] == [(acl, ClusterAuthorizationFailedError)]
        retention = ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "1000"})
        assert admin.alter_configs([retention]).resources[0][0] == TopicAuthorizationFailedError.errno
    finally:
        admin.close()


async def test_an_agent_learns_that_it_may_not_count_requests_before_any_fails(secure, idle):
    refused, allowed = (Publisher(secure.settings(one, idle), "geneva") for one in ("probe", "requests"))
    with pytest.raises(OperatorError, match="run it as the Kafka user idle-garant-requests"):
        await refused.send_counts([])
    await allowed.send_counts([])
    await allowed.stop()


def allow_terms(secure: SecureKafka, prefix: str, name: str) -> None:
    """Lets a user read and write the terms."""
    admin = KafkaAdminClient(bootstrap_servers=secure.plain)
    pattern = ResourcePattern(ResourceType.TOPIC, prefix + TERMS_EVENTS.name)
    for operation in (ACLOperation.READ, ACLOperation.WRITE):
        admin.create_acls([ACL(f"User:{name}", "*", operation, ACLPermissionType.ALLOW, pattern)])
    admin.close()


async def publish(settings: KafkaSettings, topic: str, data: bytes) -> None:
    broker = service_broker(settings, "test")
    await broker.start()
    try:
        await (await send_record(broker, topic, data, key=b"A-1", headers={"ce_id": "1"}))
    finally:
        await broker.stop()


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate"])
def test_both_client_libraries_can_log_in_in_every_way(
    secure: SecureKafka, idle: str, mechanism: str
) -> None:
    name = f"somebody-{mechanism.lower()}"
    login: dict[str, Any] = {"security_protocol": "SASL_SSL", "sasl_mechanism": mechanism}
    if mechanism == "certificate":
        login = {"security_protocol": "SSL", "cert_file": secure.certificate(name)}
    elif mechanism == "PLAIN":
        name = PLAIN_USER
        login |= {"username": name, "password": PLAIN_PASSWORD}
    else:
        secure.set_password(name, PASSWORD, mechanism)
        login |= {"username": name, "password": PASSWORD}
    allow_terms(secure, idle, name)
    address = secure.mutual if mechanism == "certificate" else secure.sasl
    settings = KafkaSettings(prefix=idle, bootstrap=address, ca_file=secure.ca, wait_s=10.0, **login)
    wait_for_broker(settings)
    before = len(list(read_topic(settings, TERMS_EVENTS)))
    asyncio.run(publish(settings, settings.topic(TERMS_EVENTS), b"{}"))
    assert len(list(read_topic(settings, TERMS_EVENTS))) == before + 1


def test_a_wrong_password_authority_host_or_listener_is_one_line(secure: SecureKafka, idle: str) -> None:
    good = secure.settings("sla", idle, wait_s=0.0).model_dump()

    def error(**wrong: Any) -> str:
        with pytest.raises((BrokerRefused, BrokerUnreachable)) as caught:
            wait_for_broker(KafkaSettings(**{**good, **wrong}))
        text = str(caught.value)
        assert PASSWORD not in text
        assert "\n" not in text
        return text

    port = secure.sasl.rpartition(":")[2]
    text = error(password=f"{PASSWORD}-wrong", password_file=None)
    assert f"does not know user {idle}garant-sla with this password (SCRAM-SHA-512)" in text
    assert "GARANT_KAFKA_PASSWORD_FILE" in text
    assert "does not know user nobody" in error(username="nobody")
    assert "GARANT_KAFKA_CA_FILE" in error(ca_file=secure.strange_ca)
    assert "checked against the certificates of this system" in error(ca_file=None)
    assert "names another host" in error(bootstrap=f"localhost:{port}")
    assert "closes the connection" in error(bootstrap=secure.plain)
    plain = {"security_protocol": "PLAINTEXT", "username": "", "password_file": None, "ca_file": None}
    assert "No Kafka broker answered" in error(**plain)
    ssl = {**plain, "security_protocol": "SSL", "ca_file": secure.ca}
    assert "accepts our certificate if it asks for one" in error(**ssl, bootstrap=secure.mutual)
    unchecked = {**good, "check_hostname": False, "bootstrap": f"localhost:{port}"}
    wait_for_broker(KafkaSettings(**unchecked))


def test_a_command_without_permission_ends_with_one_line(
    secure: SecureKafka, idle: str, tmp_path: Path
) -> None:
    event = MaintenanceAnnounced("shop", "M-1", OUTAGE, Instant(OUTAGE + HOUR), OUTAGE)
    file = tmp_path / "events.jsonl"
    file.write_bytes(encode(event) + b"\n")

    def error(service: str, *command: str) -> str:
        (line,) = run(secure.environment(service, idle), *command).errors
        assert "operations/kafka.md" in line
        return line

    may_not = f"does not allow user {idle}garant"
    assert f"{may_not}-auditor to write to any topic" in error("auditor", "publish", str(file))
    assert f"{may_not}-operator to read {idle}sla.journal" in error("operator", "replay", "--kafka")
    assert f"{may_not}-admin to alter the cluster" in error("admin", "platform", "permissions", "--apply")


@pytest.mark.parametrize("service", ["billing", "support"])
def test_a_database_is_resynchronised_with_the_permissions_of_its_service(
    secure: SecureKafka, idle: str, tmp_path: Path, service: str
) -> None:
    environment = secure.environment(service, idle) | {"GARANT_HOME": str(tmp_path)}
    aligned = run(environment, "archive", "align", service)
    assert aligned.errors == []
    assert "0 events to be published again" in aligned.output


def test_permissions_are_granted_once_and_surplus_ones_are_shown_with_how_to_remove_them(
    secure: SecureKafka,
) -> None:
    settings = secure.super_user("twice-")
    assert set(apply_grants(settings, dry_run=True).new) == set(all_grants(settings))
    assert set(apply_grants(settings).new) == set(all_grants(settings))
    eventually(lambda: apply_grants(settings).new == ())
    allow_terms(secure, "twice-", user(settings, "probe"))
    read, write = eventually(lambda: apply_grants(settings).surplus)
    assert "--remove --allow-principal User:twice-garant-probe --operation Read" in read
    assert "--topic twice-terms.events" in write


def test_a_broker_without_permissions_says_so(kafka_settings: KafkaSettings) -> None:
    (line,) = run({}, "platform", "permissions", "--apply").errors
    assert "has no ACLs" in line


@pytest.fixture(scope="module")
def installation(secure: SecureKafka, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredServices]:
    """SLA service, billing and support at work, on topics that the user `admin` has created."""
    prefix = create_users(secure, "working-")
    created = run(secure.environment("admin", prefix), "platform", "topics", "apply")
    assert f"{len(TOPICS)} topics created" in created.output
    working = SecuredServices(secure, prefix, tmp_path_factory.mktemp("installation"))
    try:
        for service in working.ports:
            working.start(service)
        for service in working.ports:
            eventually(lambda service=service: working.is_ready(service))
        working.request("billing", "POST", "/subscriptions", subscription("S-1", "shop"))
        yield working
    finally:
        working.stop()
    for service in working.ports:
        assert PASSWORD not in working.log(service).read_text()


def subscription(name: str, target: str) -> dict[str, Any]:
    return {
        "account": "A-1",
        "subscription": name,
        "deployment": "cloud",
        "targets": [target],
        "price": "1200.00",
        "term": "year",
        "starts_on": "2026-10-01",
        "language": "fr",
    }


def test_with_its_permissions_every_service_does_its_work_from_a_probe_result_to_a_credit(
    secure: SecureKafka, installation: SecuredServices, tmp_path: Path
) -> None:
    prefix = installation.prefix
    terms = next(event for event in events() if isinstance(event, TermsPublished))
    declared = [encode_record(event) for event in events() if isinstance(event, TargetDeclared)]
    results = [
        encode_record(
            SlotResults(one.slot, (CheckOutcome(one.target, one.check, one.outcome, one.rtt_us, one.error),))
        )
        for one in events()
        if isinstance(one, ProbeResult)
    ]

    async def probe() -> None:
        publisher = Publisher(secure.settings("probe", prefix), "zurich")
        await publisher.send([*declared, *results])
        await publisher.stop()

    asyncio.run(publish(secure.settings("operator", prefix), f"{prefix}{TERMS_EVENTS.name}", encode(terms)))
    asyncio.run(probe())
    ticket = {"account": "A-1", "subscription": "S-1", "severity": "serious"}
    opened = installation.request("support", "POST", "/tickets", ticket)["ticket"]
    (name, *_) = eventually(lambda: [name for name in installation.credits() if "/outage/" in name])
    eventually(lambda: installation.request("support", "GET", f"/tickets/{opened}")["deadline_revision"] > 0)
    explained = run(secure.environment("auditor", prefix), "explain", name)
    assert "replay agrees" in explained.output
    *_, for_customer = explain_progressively(secure.settings("status", prefix), name)
    assert for_customer.replay_agrees
    assert for_customer.evidence
    assert fetch_evidence(secure.settings("status", prefix), "A-1")
    archived = run(secure.environment("auditor", prefix), "archive", "write", str(tmp_path / "archive"))
    assert not archived.errors
    consumed = {
        "uptime": {"probe.results"},
        "sla": {"sla.journal"},
        "billing": {"sla.credits"},
        "support": {"subscription.events", "ticket.events", "sla.deadlines"},
    }
    for group, topics in consumed.items():
        eventually(lambda group=group, topics=topics: topics <= installation.consumed_topics(group))
    assert list(read_topic(secure.settings("auditor", prefix), DEAD_LETTERS)) == []


def test_a_service_that_loses_its_permissions_ends_and_continues_once_it_has_them_again(
    secure: SecureKafka, installation: SecuredServices
) -> None:
    prefix, billing = installation.prefix, installation.processes["billing"]
    name = user(secure.super_user(prefix), "billing")
    auditor = secure.settings("auditor", prefix)
    admin = KafkaAdminClient(bootstrap_servers=secure.plain)
    admin.delete_acls([ACLFilter(f"User:{name}", None, ACLOperation.ANY, ACLPermissionType.ANY, EVERY_ACL)])
    admin.close()
    with suppress(httpx.HTTPError):  # it may have ended already
        installation.request("billing", "POST", "/subscriptions", subscription("S-9", "other"))
    granted = encode(credit("5.00", period="2026-10", at=(0, 10**9, 0)))
    asyncio.run(publish(secure.settings("sla", prefix), f"{prefix}{CREDITS.name}", granted))
    assert billing.wait(150) == 1
    line = installation.log("billing").read_text().splitlines()[-1]
    assert line.startswith(f"error: The broker at {secure.sasl} does not allow user {name} to ")
    assert "garant platform permissions --apply" in line
    secure.grant_permissions(prefix)
    installation.start("billing")
    eventually(lambda: installation.is_ready("billing"))
    installation.request("billing", "POST", "/subscriptions", subscription("S-9", "other"))
    eventually(lambda: "S-1/uptime/2026-10" in installation.credits())
    published = eventually(
        lambda: [r for r in read_topic(auditor, SUBSCRIPTION_EVENTS) if b"S-9" in (r.value or b"")]
    )
    assert len(published) == 1
    assert list(read_topic(auditor, DEAD_LETTERS)) == []


def stop_and_take_watched_topics(secure: SecureKafka, installation: SecuredServices, service: str) -> None:
    installation.processes[service].terminate()
    installation.processes[service].wait(60)
    take_watched_topics(secure, installation, service)


def take_watched_topics(secure: SecureKafka, installation: SecuredServices, service: str) -> None:
    take_topics(secure, installation, service, *ACCESS[service].watches)


def take_topics(secure: SecureKafka, installation: SecuredServices, service: str, *topics: Topic) -> None:
    settings = secure.super_user(installation.prefix)
    admin = KafkaAdminClient(bootstrap_servers=secure.plain)
    for topic in topics:
        named = ResourcePatternFilter(
            ResourceType.TOPIC, settings.topic(topic), ACLResourcePatternType.LITERAL
        )
        principal = f"User:{user(settings, service)}"
        admin.delete_acls([ACLFilter(principal, None, ACLOperation.READ, ACLPermissionType.ANY, named)])
    admin.close()


def test_support_works_with_the_permissions_of_before_an_upgrade_and_lists_rejections_with_the_new_ones(
    secure: SecureKafka, installation: SecuredServices
) -> None:
    settings = secure.super_user(installation.prefix)
    stop_and_take_watched_topics(secure, installation, "support")
    cancelled = encode(MaintenanceCancelled("shop", "M-404", OUTAGE))
    asyncio.run(
        publish(secure.settings("operator", installation.prefix), settings.topic(UPTIME_CHANGES), cancelled)
    )
    installation.start("support")
    eventually(lambda: "garant platform permissions --apply" in installation.log("support").read_text())
    eventually(lambda: installation.is_ready("support"))
    secure.grant_permissions(installation.prefix)
    eventually(lambda: "M-404" in str(installation.request("support", "GET", "/rejections")))


def test_billing_works_with_the_permissions_of_before_an_upgrade_and_reads_the_terms_with_the_new_ones(
    secure: SecureKafka, installation: SecuredServices
) -> None:
    stop_and_take_watched_topics(secure, installation, "billing")
    installation.start("billing")
    eventually(lambda: "garant platform permissions --apply" in installation.log("billing").read_text())
    eventually(lambda: installation.is_ready("billing"))
    installation.request("billing", "POST", "/invoices", {"through": "2026-01-01"})
    as_billing = secure.settings("billing", installation.prefix)
    assert f"to read {installation.prefix}terms.events" in str(check_watched("billing", as_billing))
    secure.grant_permissions(installation.prefix)
    eventually(lambda: "billing.terms.read" in installation.log("billing").read_text())
    assert check_watched("billing", as_billing) is None


def test_status_has_figures_with_the_permissions_of_before_an_upgrade_and_says_once_what_it_lacks(
    secure: SecureKafka, installation: SecuredServices, tmp_path: Path
) -> None:
    take_watched_topics(secure, installation, "status")
    as_status = secure.settings("status", installation.prefix)
    eventually(lambda: f"{installation.prefix}{SLA_STATE.name}" in str(check_watched("status", as_status)))
    page = StatusPage(tmp_path, **secure.environment("status", installation.prefix))
    page.start()
    try:
        eventually(lambda: page.ask("GET", "/accounts/A-1/months/current").status_code == 200)
    finally:
        page.stop()
        secure.grant_permissions(installation.prefix)
    (line,) = [line for line in page.log.read_text().splitlines() if SLA_STATE.name in line]
    assert "garant platform permissions --apply" in line
    assert "status.kafka.away" not in page.log.read_text()


def test_status_serves_its_page_without_a_topic_of_the_live_updates_and_says_once_which_it_lacks(
    secure: SecureKafka, installation: SecuredServices, tmp_path: Path
) -> None:
    page = StatusPage(tmp_path, **secure.environment("status", installation.prefix))
    lacking = f"to read {installation.prefix}{TICKET_EVENTS.name}"
    try:
        page.start()
        page.wait_until_ready()
        page.stop()
        take_topics(secure, installation, "status", TICKET_EVENTS)
        as_status = secure.settings("status", installation.prefix)
        eventually(lambda: not asyncio.run(readable(as_status))[as_status.topic(TICKET_EVENTS)])
        page.start()
        page.wait_until_ready()
        eventually(lambda: lacking in page.ask("GET", "/changes").text)
        secure.grant_permissions(installation.prefix)
        eventually(lambda: page.ask("GET", "/changes").status_code == 200)
    finally:
        page.stop()
        secure.grant_permissions(installation.prefix)
    (line,) = [line for line in page.log.read_text().splitlines() if lacking in line]
    assert "garant platform permissions --apply" in line


async def test_a_service_that_is_refused_for_a_while_logs_when_it_began_and_ended(
    secure: SecureKafka, idle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    log = CapturingLogger()
    monkeypatch.setattr("shared.kafka.security.log", log)
    settings = secure.settings("support", idle, check_every_s=0.05)
    watching = asyncio.create_task(watch_connection(settings))
    await asyncio.to_thread(secure.create_user, "support", idle, f"{PASSWORD}-other")
    await until(lambda: [call.args for call in log.calls] == [("kafka.refused",)])
    await asyncio.to_thread(secure.create_user, "support", idle, f"{PASSWORD}-support")
    await until(lambda: [call.args for call in log.calls] == [("kafka.refused",), ("kafka.allowed",)])
    watching.cancel()
    assert PASSWORD not in str(log.calls)
