"""An upgrade on a broker with users, where nobody has created restore.leavers and its permissions."""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.platform import permissions
from shared.kafka.blocking_reader import read_topic
from shared.kafka.permissions import grants
from shared.kafka.topic_admin import create_topics
from shared.topics import LEAVERS, TOPICS
from tests.cli.kit.running import run
from tests.cli.kit.secure_billing import secure_billing
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import CREDIT, credit

PREFIX = "leavers-"
TOPIC = PREFIX + LEAVERS.name


@pytest.mark.slow
def test_a_service_works_without_the_topic_and_says_what_is_missing(
    secure: SecureKafka, tmp_path: Path
) -> None:
    create_topics(secure.super_user(PREFIX), [topic for topic in TOPICS if topic is not LEAVERS])
    secure.create_user("admin", PREFIX, "swordfish-admin")
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(permissions, "grants", lambda *of: [one for one in grants(*of) if one.name != TOPIC])
        secure.grant_permissions(PREFIX)
    assert "warning" in run(secure.environment("admin", PREFIX), "platform", "topics", "apply").output

    with secure_billing(secure, PREFIX, tmp_path, "api") as billing:

        def is_reported() -> bool:
            return "leavers_unprotected" in {one["name"] for one in billing.call("/conditions")}

        billing.grant(credit("33.27"))
        billing.call("/address-erasures", {"addresses": ["eva@example.ch"]})
        eventually(lambda: billing.read_open() == {CREDIT: "33.27"})
        eventually(is_reported)

        secure.grant_permissions(PREFIX)
        run(secure.environment("admin", PREFIX), "platform", "topics", "apply")
        eventually(lambda: not is_reported())
    keys = [one.key or b"" for one in read_topic(secure.super_user(PREFIX), LEAVERS)]
    assert any(key.startswith(b"billing/leaver/") for key in keys)
