"""An upgrade on a broker that has the permissions of 0.6.0, where the console and the portal read Kafka."""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.platform import permissions
from shared.kafka.permissions import ACCESS, Access
from shared.kafka.topic_admin import create_topics, describe_layout
from shared.topics import (
    CREDITS,
    DEADLINES,
    JOURNAL,
    MONTHS,
    QUOTA,
    REJECTED,
    SUBSCRIPTION_EVENTS,
    TICKET_EVENTS,
    TOPICS,
)
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import SecureKafka

PREFIX = "replays-"
NEEDED = (SUBSCRIPTION_EVENTS, TICKET_EVENTS, MONTHS, CREDITS, DEADLINES, QUOTA)


@pytest.mark.slow
def test_the_check_stops_it_until_status_may_read_and_the_old_console_keeps_its_permissions(
    secure: SecureKafka, tmp_path: Path
) -> None:
    create_topics(secure.super_user(PREFIX), TOPICS)
    for service in ("status", "console"):
        secure.create_user(service, PREFIX, f"swordfish-{service}")
    new, grants = {PREFIX + topic.name for topic in (*NEEDED, REJECTED)}, permissions.grants
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setitem(ACCESS, "console", Access("console", "replays", reads=(JOURNAL,)))
        earlier.setattr(
            permissions, "grants", lambda *of: [one for one in grants(*of) if one.name not in new]
        )
        secure.grant_permissions(PREFIX)
    as_status = secure.environment("status", PREFIX) | {"GARANT_HOME": str(tmp_path)}

    for options in ((), ("--topics-follow",)):
        (line,) = run(as_status, "platform", "check", "status", *options).errors
        assert f"garant-status to use {', '.join(sorted(PREFIX + topic.name for topic in NEEDED))}. " in line
        assert "`garant platform permissions --apply`" in line

    secure.grant_permissions(PREFIX)
    checked = run(as_status, "platform", "check", "status", "console")
    assert (checked.errors, checked.output) == ([], "ok: status\nok: console\n")
    assert list(describe_layout(secure.settings("console", PREFIX)).topics) == [PREFIX + JOURNAL.name]
    for principals in (None, {"console": f"{PREFIX}garant-console"}):
        (removal,) = permissions.apply_grants(secure.super_user(PREFIX), principals=principals).surplus
        assert f"--remove --allow-principal User:{PREFIX}garant-console --operation Read" in removal
