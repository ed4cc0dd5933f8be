"""`garant platform topics` on a real broker: it creates and corrects what it may. Where a person has to
decide, it changes nothing at all."""

from __future__ import annotations

import pytest
from kafka import KafkaAdminClient
from kafka.admin import ConfigResource, ConfigResourceType, NewTopic

from shared.kafka import topic_admin
from shared.kafka.permissions import ACCESS
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import (
    TooFewBrokers,
    TopicMismatch,
    describe_layout,
    ensure_topics,
    topic_config,
)
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, MONTHS, PROBE_RESULTS, TOPICS, Topic
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import SecureKafka
from tests.cli.kit.topics import config_of, create, empty
from tests.kit.waiting import eventually

__all__ = ["empty"]

PASSWORD = "swordfish"  # noqa: S105


def test_missing_topics_are_listed_then_created_and_then_nothing_is_left_to_do(empty: KafkaSettings) -> None:
    assert run({}, "platform", "topics").output.count("missing") == len(TOPICS)
    assert run({}, "platform", "topics", "apply", "--dry-run").output.count("would be created: ") == len(
        TOPICS
    )
    assert describe_layout(empty).topics == {}
    created = run({}, "platform", "topics", "apply")
    assert created.output.count("\ncreated: ") == len(TOPICS) - 1, created
    assert ensure_topics(empty) == []
    for topic in TOPICS:
        assert config_of(empty, topic).items() >= topic_config(topic).items()
    again = run({}, "platform", "topics", "apply")
    assert again.output.startswith(f"0 topics created, 0 settings changed, {len(TOPICS)} topics in total"), (
        again
    )
    assert "missing" not in run({}, "platform", "topics").output


def test_settings_that_differ_are_corrected_and_a_topic_s_other_settings_stay(empty: KafkaSettings) -> None:
    create(empty, JOURNAL, retention_ms="1000000000", segment_bytes="1048576", max_message_bytes="99999999")
    create(empty, MONTHS, message_timestamp_type="LogAppendTime", cleanup_policy="compact")
    dry = run({}, "platform", "topics", "apply", "--dry-run")
    assert f"would be changed: {empty.topic(JOURNAL)} retention.ms 1000000000 -> -1" in dry.output
    assert config_of(empty, JOURNAL)["retention.ms"] == "1000000000"
    applied = run({}, "platform", "topics", "apply")
    assert f"unchanged: {empty.topic(JOURNAL)} max.message.bytes is 99999999" in applied.output
    journal = eventually(lambda: (config := config_of(empty, JOURNAL))["retention.ms"] == "-1" and config)
    assert (journal["segment.bytes"], journal["max.message.bytes"]) == ("1048576", "99999999")
    months = config_of(empty, MONTHS)
    assert (months["message.timestamp.type"], months["cleanup.policy"]) == ("CreateTime", "delete")


def test_where_a_person_has_to_decide_every_reason_is_a_line_and_nothing_changes(
    empty: KafkaSettings,
) -> None:
    create(empty, CREDITS, partitions=7)
    create(empty, PROBE_RESULTS, retention_ms="-1")
    create(empty, JOURNAL, retention_ms="1000000000")
    refused = run({}, "platform", "topics", "apply")
    assert refused.output == ""
    partitions, retention, nothing = refused.errors
    assert f"Topic {empty.topic(CREDITS)} has 7 partitions, the settings ask for 3. Set GARANT" in partitions
    assert (
        f"Topic {empty.topic(PROBE_RESULTS)} has retention.ms -1, but the registry has 3024000000"
        in retention
    )
    assert f"--entity-name {empty.topic(PROBE_RESULTS)} --add-config retention.ms=3024000000" in retention
    assert nothing == "Nothing was changed."
    assert len(describe_layout(empty).topics) == 3
    assert config_of(empty, JOURNAL)["retention.ms"] == "1000000000"


def test_too_few_brokers_are_one_error_before_anything_is_created(empty: KafkaSettings) -> None:
    refused = run({"GARANT_KAFKA_REPLICATION": "3"}, "platform", "topics", "apply")
    assert "GARANT_KAFKA_REPLICATION is 3" in refused.errors[0]
    assert f"the Kafka at {empty.bootstrap} has 1 broker. Start more brokers" in refused.errors[0]
    with pytest.raises(TooFewBrokers, match=r"at most\. No topic was created"):
        ensure_topics(empty.model_copy(update={"replication": 2}), ACCESS["billing"])
    assert describe_layout(empty).topics == {}


@pytest.mark.slow
def test_an_admin_creates_topics_and_a_super_user_changes_their_settings(secure: SecureKafka) -> None:
    secure.create_user("admin", "own-", PASSWORD)
    secure.grant_permissions("own-")
    admin, super_user = secure.environment("admin", "own-"), secure.super_user("own-")
    assert f"{len(TOPICS)} topics created" in run(admin, "platform", "topics", "apply").output
    assert "0 topics created, 0 settings changed" in run(admin, "platform", "topics", "apply").output
    client = KafkaAdminClient(**blocking_arguments(super_user))
    journal = ConfigResource(
        ConfigResourceType.TOPIC, super_user.topic(JOURNAL), topic_config(JOURNAL) | {"retention.ms": "1000"}
    )
    client.alter_configs([journal])
    client.close()
    eventually(lambda: config_of(super_user, JOURNAL)["retention.ms"] == "1000")
    (refused,) = run(admin, "platform", "topics", "apply").errors
    assert "does not allow user own-garant-admin to change settings of topics" in refused
    assert "own-sla.journal retention.ms 1000 -> -1" in refused
    assert "as a super user" in refused
    environment = {"GARANT_KAFKA_BOOTSTRAP": secure.plain, "GARANT_KAFKA_PREFIX": "own-"}
    environment |= {"GARANT_KAFKA_TARGET_PARTITIONS": "2", "GARANT_KAFKA_ACCOUNT_PARTITIONS": "1"}
    assert run(environment, "platform", "topics", "apply").errors == []
    eventually(lambda: config_of(super_user, JOURNAL)["retention.ms"] == "-1")


@pytest.mark.slow
@pytest.mark.parametrize("service", ["billing", "auditor"])
def test_a_user_who_may_not_create_topics_is_told_who_may(secure: SecureKafka, service: str) -> None:
    prefix = f"no-{service}-"
    secure.create_user(service, prefix, PASSWORD)
    secure.grant_permissions(prefix)
    (refused,) = run(secure.environment(service, prefix), "platform", "topics", "apply").errors
    assert f"user {prefix}garant-{service} may not create them" in refused
    assert describe_layout(secure.super_user(prefix)).topics == {}


def test_partitions_are_checked_also_where_another_instance_creates_the_topics_at_the_same_time(
    empty: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    new_topic, others = topic_admin.new_topic, [CREDITS]

    def create_late(settings: KafkaSettings, topic: Topic) -> NewTopic:
        if others:  # this instance has looked already, and found none
            create(empty, others.pop(), 7)
        return new_topic(settings, topic)

    monkeypatch.setattr(topic_admin, "new_topic", create_late)
    with pytest.raises(TopicMismatch, match="has 7 partitions"):
        ensure_topics(empty)
