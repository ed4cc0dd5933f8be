"""Topics on a broker that refuses or ignores some settings, as managed ones do."""

from __future__ import annotations

import pytest
from kafka import KafkaAdminClient
from kafka.errors import PolicyViolationError

from cli.platform import topics as command
from shared.kafka import topic_admin
from shared.kafka.topic_admin import change_topic_settings, describe_layout, ensure_topics, topic_config
from shared.kafka.topic_policy import COMPACTION_SETTINGS, TopicsRefused
from shared.topics import JOURNAL, SLA_STATE, TOPICS, UPTIME_STATE
from tests.cli.kit.running import run
from tests.cli.kit.topics import config_of, create, empty  # noqa: F401
from tests.kit.waiting import eventually

APPLY = ("platform", "topics", "apply")


@pytest.fixture
def few(empty, monkeypatch):  # noqa: F811
    """An installation with two topics."""
    for module in (command, topic_admin):
        monkeypatch.setattr(module, "TOPICS", (JOURNAL, SLA_STATE))
    return empty


def test_compacted_topics_have_segments_that_providers_allow():
    for topic in TOPICS:
        config = topic_config(topic)
        assert all((name in config) == topic.compacted for name in COMPACTION_SETTINGS)
    assert topic_config(UPTIME_STATE)["segment.bytes"] == "52428800"
    assert topic_config(UPTIME_STATE)["segment.ms"] == "86400000"


def test_a_segment_size_that_the_broker_refuses_is_left_out_and_told(few, monkeypatch):
    monkeypatch.setattr(topic_admin, "SEGMENT_BYTES", 1)
    for _ in ("creating", "changing"):
        applied = run({}, *APPLY)
        assert applied.errors == []
        assert f"warning: {few.topic(SLA_STATE)} segment.bytes is " in applied.output
        assert "0 settings changed" in applied.output
        config = config_of(few, SLA_STATE)
        assert (config["cleanup.policy"], config["segment.ms"]) == ("compact", "86400000")


def test_smaller_segments_stay(few):
    create(few, SLA_STATE, segment_bytes="2097152")
    assert f"unchanged: {few.topic(SLA_STATE)} segment.bytes is 2097152" in run({}, *APPLY).output


def test_a_setting_that_garant_needs_is_named_with_the_broker_s_reason(few, monkeypatch):
    monkeypatch.setattr(topic_admin, "MAX_RECORD_BYTES", -5)
    refused, nothing = run({}, *APPLY).errors
    assert refused.startswith("The broker refuses max.message.bytes=-5 (InvalidConfigurationError, Invalid")
    assert "have your provider allow it" in refused
    assert nothing == "Nothing was changed."
    with pytest.raises(TopicsRefused, match=r"max\.message\.bytes"):
        ensure_topics(few)
    assert describe_layout(few).topics == {}


def test_a_policy_on_replicas_names_the_setting(few, monkeypatch):
    def refuse(*_, **__):
        raise PolicyViolationError("error_code=44, error_message='Topic replication factor must be 3')")

    monkeypatch.setattr(KafkaAdminClient, "create_topics", refuse)
    assert "must be 3). Set GARANT_KAFKA_REPLICATION" in run({}, *APPLY).errors[0]


def test_a_retention_that_the_broker_shortens_in_silence_is_an_error(few, monkeypatch):
    create_topics = KafkaAdminClient.create_topics

    def shorten(admin, requests, **options):
        for request in requests:
            request.topic_configs["retention.ms"] = "7776000000"
        return create_topics(admin, requests, **options)

    monkeypatch.setattr(KafkaAdminClient, "create_topics", shorten)
    assert f"keeps retention.ms of {few.topic(JOURNAL)} at 7776000000, not -1" in run({}, *APPLY).errors[0]


@pytest.mark.slow
def test_an_upgrade_s_hook_passes_without_the_segment_size_and_a_super_user_adds_it(secure):
    secure.create_user("admin", "old-", "swordfish")
    secure.grant_permissions("old-")
    super_user = secure.super_user("old-")
    ensure_topics(super_user)
    released = {name: one for name, one in topic_config(SLA_STATE).items() if not name.startswith("segment.")}
    eventually(lambda: len(describe_layout(super_user).topics) == len(TOPICS))
    change_topic_settings(super_user, {super_user.topic(SLA_STATE): released})
    eventually(lambda: config_of(super_user, SLA_STATE)["segment.bytes"] != "52428800")
    hook = run(secure.environment("admin", "old-"), *APPLY)
    assert hook.errors == []
    assert "warning: old-sla.projection.state segment.bytes is 134217728, not 52428800" in hook.output
    assert "as a super user" in hook.output
    command.apply_plan(super_user, command.prepare_plan(super_user))
    eventually(lambda: config_of(super_user, SLA_STATE).items() >= topic_config(SLA_STATE).items())
