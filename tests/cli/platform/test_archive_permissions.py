"""`garant archive write` on a broker with users, before and after the auditor may use its consumer group."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

import pytest
from click.testing import CliRunner
from kafka import KafkaProducer

from cli.main import app
from cli.platform import permissions
from shared.kafka.permissions import grants
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import ensure_topics
from shared.topics import TICKET_EVENTS
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.waiting import eventually

PREFIX = "archiving-"


@pytest.mark.slow
def test_without_its_group_the_archive_is_written_and_with_it_guarded(
    secure: SecureKafka, tmp_path: Path
) -> None:
    ensure_topics(secure.super_user(PREFIX))
    with closing(KafkaProducer(**blocking_arguments(secure.super_user(PREFIX)))) as producer:
        producer.send(PREFIX + TICKET_EVENTS.name, b"{}").get(60)
    secure.create_user("auditor", PREFIX, "swordfish-auditor")
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(
            permissions, "grants", lambda *of: [it for it in grants(*of) if it.resource != "group"]
        )
        secure.grant_permissions(PREFIX)
    environment = secure.environment("auditor", PREFIX) | {"GARANT_HOME": str(tmp_path)}
    write = ("archive", "write", str(tmp_path / "archive"))

    unguarded = CliRunner(env=environment).invoke(app, write)
    assert "1 new records" in unguarded.stdout
    assert f"to use the group {PREFIX}garant-archive" in unguarded.stderr
    assert "garant platform permissions --apply" in unguarded.stderr

    secure.grant_permissions(PREFIX)
    eventually(lambda: "note:" not in CliRunner(env=environment).invoke(app, write).stderr)
    shutil.rmtree(tmp_path / "archive")
    (refusal,) = run(environment, *write).errors
    assert "is empty, or older" in refusal
