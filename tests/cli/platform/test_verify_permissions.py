"""`garant verify` on a broker that checks permissions."""

from __future__ import annotations

from pathlib import Path

import pytest
from kafka import KafkaAdminClient
from kafka.admin import ACL, ACLOperation, ACLPermissionType, ResourcePattern, ResourceType

from cli.audit.snapshot_proof import EMITTED_TOPICS
from services.billing.tables import BILLING_DATABASE
from shared.kafka.permissions import user
from shared.kafka.topic_admin import ensure_topics
from shared.topics import JOURNAL
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.databases import migrated_database
from tests.kit.waiting import eventually

PREFIX = "verify-"


@pytest.mark.slow
def test_it_says_what_a_user_may_not_read_and_compares_the_rest(secure: SecureKafka, tmp_path: Path) -> None:
    settings = secure.super_user(PREFIX)
    ensure_topics(settings)
    for service in ("auditor", "operator"):
        secure.create_user(service, PREFIX, f"swordfish-{service}")
    admin = KafkaAdminClient(bootstrap_servers=secure.plain)
    name, allow = f"User:{user(settings, 'operator')}", (ACLOperation.READ, ACLPermissionType.ALLOW)
    topics = [settings.topic(topic) for topic in (JOURNAL, *EMITTED_TOPICS)]
    admin.create_acls([ACL(name, "*", *allow, ResourcePattern(ResourceType.TOPIC, one)) for one in topics])
    admin.close()
    secure.grant_permissions(PREFIX)

    def verify(service: str) -> str:
        return run(secure.environment(service, PREFIX) | {"GARANT_HOME": str(tmp_path)}, "verify").output

    with migrated_database("sqlite", tmp_path, BILLING_DATABASE):
        assert eventually(lambda: verify("auditor")).startswith("Everything agrees.")
        _, *left_out, _, verdict = verify("operator").splitlines()
    assert [line.partition(": The broker at")[0].strip() for line in left_out] == [
        "The input topics with the journal",
        "Changes of state with the probe results",
        "billing.credits with the ledger",
        "Billing's subscriptions with their topic",
    ]
    assert verdict.startswith("No differences, but not everything was compared.")
