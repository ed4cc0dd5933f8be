"""`garant platform check` on a real broker with users, and with a real PostgreSQL."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from kafka import KafkaAdminClient
from kafka.admin import NewTopic

from cli.platform.check_settings import SERVICE_KINDS
from shared.kafka.permissions import ACCESS
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import describe_layout, ensure_topics
from shared.settings import KafkaSettings
from shared.topics import CREDITS, TOPICS
from tests.cli.kit.running import Run, run
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.databases import empty_url
from tests.kit.waiting import eventually

PASSWORD = "swordfish"  # noqa: S105
SERVICES = tuple(name for name in SERVICE_KINDS if name != "receiver")


class PreparedPlatform:
    """What a platform team prepares for an installation: users with permissions, databases and secrets."""

    def __init__(self, secure: SecureKafka, prefix: str, folder: Path, urls: dict[str, str]) -> None:
        self.secure, self.prefix, self.folder = secure, prefix, folder
        self.super_user = secure.super_user(prefix)
        for service, kind in SERVICE_KINDS.items():
            if service in ACCESS:
                secure.create_user(service, prefix, f"{PASSWORD}-{service}")
                self.put_secret(service, "kafka-password", f"{PASSWORD}-{service}")
            if kind.database is not None:
                self.put_secret(service, "database-url", urls[service])
            if kind.token is not None:
                self.put_secret(service, "token", f"{PASSWORD}-token")
        secure.grant_permissions(prefix)

    def put_secret(self, service: str, key: str, value: str) -> None:
        (self.folder / service).mkdir(parents=True, exist_ok=True)
        (self.folder / service / key).write_text(value + "\n")

    def check(self, *arguments: str, **more: str) -> Run:
        """Runs the command with the environment that all services have in common."""
        environment = self.secure.environment("sla", self.prefix, **more)
        for own in ("USERNAME", "PASSWORD_FILE"):
            del environment[f"GARANT_KAFKA_{own}"]
        environment["GARANT_HOME"] = str(self.folder / "home")
        result = run(environment, "platform", "check", "--secrets", str(self.folder), *arguments)
        assert PASSWORD not in str(result)
        assert not (self.folder / "home").exists()
        return result

    def topics(self) -> set[str]:
        return set(describe_layout(self.super_user).topics)


@pytest.fixture
def prepared(
    secure: SecureKafka, tmp_path: Path, request: pytest.FixtureRequest
) -> Iterator[PreparedPlatform]:
    with ExitStack() as stack:
        stored = [name for name, kind in SERVICE_KINDS.items() if kind.database is not None]
        urls = {name: stack.enter_context(empty_url("postgresql", tmp_path)) for name in stored}
        prefix = f"{request.node.originalname.replace('_', '-')[:40]}-"
        yield PreparedPlatform(secure, prefix, tmp_path / "secrets", urls)


@pytest.mark.slow
def test_before_the_first_install_only_the_topics_are_missing(prepared: PreparedPlatform) -> None:
    found = prepared.check("--several", "--topics-follow")
    assert (found.errors, found.output.split()) == ([], [word for name in SERVICES for word in ("ok:", name)])
    (missing,) = prepared.check("--several").errors
    assert missing.startswith(f"kafka: Topics are missing: {prepared.prefix}probe.results, ")
    assert "`garant platform topics apply` as an administrator" in missing
    assert prepared.topics() == set(), "a check creates nothing"
    ensure_topics(prepared.super_user)
    eventually(lambda: prepared.check("--several").errors == [])


@pytest.mark.slow
def test_each_mistake_of_each_service_is_a_line_and_the_others_are_fine(prepared: PreparedPlatform) -> None:
    ensure_topics(prepared.super_user)
    prepared.put_secret("billing", "kafka-password", f"{PASSWORD}-of-yesterday")
    (prepared.folder / "support" / "token").unlink()
    found = prepared.check("--several", "--topics-follow")
    billing, support = found.errors
    assert billing.startswith("billing: The broker at ")
    assert f"does not know user {prepared.prefix}garant-billing with this password" in billing
    assert support.startswith("support: no token for its callers: put it under the key token into")
    assert found.output.splitlines() == ["ok: sla", "ok: status", "ok: console", "ok: portal", "ok: probe"]


@pytest.mark.slow
def test_what_is_wrong_with_kafka_itself_is_reported_once(prepared: PreparedPlatform) -> None:
    (few,) = prepared.check("sla", "--topics-follow", REPLICATION="3").errors
    assert "GARANT_KAFKA_REPLICATION is 3, but the Kafka at" in few
    admin = KafkaAdminClient(**blocking_arguments(prepared.super_user))
    admin.create_topics([NewTopic(prepared.super_user.topic(CREDITS), 4, 1)])
    admin.close()
    ensure_topics(prepared.super_user.model_copy(update={"account_partitions": 4}))
    eventually(lambda: len(prepared.topics()) == len(TOPICS))
    errors = prepared.check("billing", "sla", "--topics-follow").errors
    assert len(set(errors)) == len(errors)
    assert all(line.startswith("kafka: Topic ") for line in errors)
    assert any(
        f"{prepared.super_user.topic(CREDITS)} has 4 partitions, the settings" in line for line in errors
    )


def test_without_users_everything_is_checked_and_missing_topics_are_no_mistake(
    kafka_settings: KafkaSettings, tmp_path: Path
) -> None:
    home = {"GARANT_HOME": str(tmp_path / "home")}
    assert run(home, "platform", "check").errors == []
    assert len(run({**home, "GARANT_KAFKA_REPLICATION": "2"}, "platform", "check").errors) == 1
    assert describe_layout(kafka_settings).topics == {}
    assert not (tmp_path / "home").exists()
