"""An upgrade on a broker with users, where nobody has created billing.deductions and its permissions."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.main import app
from cli.platform import permissions
from garant.events.codec import decode_deduction
from shared.kafka.blocking_reader import read_topic
from shared.kafka.permissions import grants
from shared.kafka.topic_admin import create_topics
from shared.topics import DEDUCTIONS, TOPICS
from tests.cli.kit.running import run
from tests.cli.kit.secure_billing import secure_billing
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import CREDIT, credit

PREFIX = "upgraded-"
TOPIC = PREFIX + DEDUCTIONS.name
ADVICE = "an administrator runs `garant platform topics apply` and `garant platform permissions --apply`"


@pytest.mark.slow
def test_billing_works_without_them_and_its_connector_waits_for_the_administrator(
    secure: SecureKafka, tmp_path: Path
) -> None:
    create_topics(secure.super_user(PREFIX), [topic for topic in TOPICS if topic is not DEDUCTIONS])
    for service in ("admin", "invoicing"):
        secure.create_user(service, PREFIX, f"swordfish-{service}")
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(permissions, "grants", lambda *of: [one for one in grants(*of) if one.name != TOPIC])
        secure.grant_permissions(PREFIX)

    def check(invoiced_by: str) -> list[str]:
        settings = {"GARANT_HOME": str(tmp_path), "GARANT_BILLING_INVOICED_BY": invoiced_by}
        runner = CliRunner(env=secure.environment("billing", PREFIX) | settings)
        checked = runner.invoke(app, ["platform", "check", "billing"], catch_exceptions=False)
        assert checked.exit_code == 0, checked.output
        return [line for line in checked.output.splitlines() if TOPIC in line]

    with secure_billing(secure, PREFIX, tmp_path, "api") as billing:
        billing.grant(credit("33.27"))
        eventually(lambda: billing.read_open() == {CREDIT: "33.27"})
        assert check("api") == []

        billing.restart("kafka")
        (transfer,) = eventually(lambda: billing.call("/transfers?only_problems=true"))
        assert TOPIC in transfer["problem"]
        assert transfer["problem"].endswith(ADVICE)
        assert check("kafka") == [
            f"warning: billing: Kafka connector: billing cannot see the topic {TOPIC}: {ADVICE}."
        ]
        billing.grant(credit("6.73", total="40.00", revision=2))
        eventually(lambda: billing.read_open() == {CREDIT: "40.00"})
        assert billing.is_ready("billing")

        secure.grant_permissions(PREFIX)
        applied = run(secure.environment("admin", PREFIX), "platform", "topics", "apply")
        assert "1 topics created" in applied.output

        def is_transferred() -> bool:
            billing.call("/transfers/retry", {})
            return not billing.call("/transfers?only_problems=true")

        eventually(is_transferred)
        assert check("kafka") == [f"ok: billing: Kafka connector: credits go to the topic {TOPIC}"]
    *_, record = read_topic(secure.settings("invoicing", PREFIX), DEDUCTIONS)
    line = decode_deduction(record.value or b"")
    assert (record.key, line.amount) == (f"{CREDIT}#1".encode(), 40_00)
