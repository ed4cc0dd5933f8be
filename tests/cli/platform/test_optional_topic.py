"""An upgrade on a broker with users, where nobody has created the topic and the user of the receiver."""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.platform import permissions
from services.billing.tables import BILLING_DATABASE
from shared.kafka.permissions import grants
from shared.kafka.topic_admin import create_topics, describe_layout, ensure_topics
from shared.topics import PROBE_LOCATIONS, TOPICS
from tests.cli.kit.running import Run, run
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.databases import migrated_database
from tests.kit.waiting import eventually

PREFIX = "earlier-"
TOPIC = PREFIX + PROBE_LOCATIONS.name


@pytest.mark.slow
def test_all_but_the_receiver_works_without_them(secure: SecureKafka, tmp_path: Path) -> None:
    super_user = secure.super_user(PREFIX)
    create_topics(super_user, [topic for topic in TOPICS if topic is not PROBE_LOCATIONS])
    for service in ("admin", "auditor", "status", "receiver"):
        secure.create_user(service, PREFIX, f"swordfish-{service}")
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(permissions, "grants", lambda *of: [one for one in grants(*of) if one.name != TOPIC])
        secure.grant_permissions(PREFIX)

    def garant(service: str, *arguments: str) -> Run:
        return run(secure.environment(service, PREFIX) | {"GARANT_HOME": str(tmp_path)}, *arguments)

    applied = garant("admin", "platform", "topics", "apply")
    assert applied.errors == []
    assert f"may not create them: {TOPIC}. " in applied.output
    assert "0 topics created" in applied.output
    assert ensure_topics(secure.settings("admin", PREFIX)) == []  # as under `garant up`
    assert garant("status", "platform", "check", "status").errors == []
    assert garant("auditor", "archive", "write", str(tmp_path / "archive")).errors == []
    with migrated_database("sqlite", tmp_path, BILLING_DATABASE):
        assert garant("auditor", "verify").output.startswith("Everything agrees.")
    (missing,) = garant("receiver", "platform", "check", "receiver").errors
    assert f"garant-receiver to use {TOPIC}. " in missing

    secure.grant_permissions(PREFIX)
    (missing,) = garant("receiver", "platform", "check", "receiver").errors
    assert f"Topics are missing: {TOPIC}. " in missing
    assert "1 topics created" in garant("admin", "platform", "topics", "apply").output
    eventually(lambda: TOPIC in describe_layout(super_user).topics)
    assert garant("receiver", "platform", "check", "receiver").errors == []
