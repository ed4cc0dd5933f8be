"""`garant rejection` against support's API."""

from __future__ import annotations

import pytest

from garant.events import Source
from services.support.api import build_api
from services.support.installation.rejections.rejection import describe_rejection
from services.support.installation.rejections.store import store_rejections
from services.support.settings import SupportSettings
from shared.database import wall_clock
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.services.support.kit.basics import support_database

FLOOD = 1_200


@pytest.fixture(autouse=True)
def support(tmp_path):
    """A rejected ticket, and more unreadable probe results than fit on a page."""
    event = b'{"type":"TicketClosed","account":"A-1","ticket":"T-9"}'
    found = [describe_rejection("rejected", event, Source("ticket.events", 2, 7), "never opened\x1b[2J", 0)]
    found += [
        describe_rejection("unreadable", b"", Source("probe.results", 0, n), "empty", 1) for n in range(FLOOD)
    ]
    with support_database("sqlite", tmp_path) as engine:
        store_rejections(engine, found, {})
        with serve_api(build_api(engine, SupportSettings(), TOKEN, wall_clock, list, list), "support"):
            yield


def test_the_list_says_what_was_rejected_when_and_why() -> None:
    _, row = garant("rejection list --topic ticket.events").splitlines()
    assert " ".join(row.split()) == (
        "1 1970-01-01T00:00:00.000Z rejected TicketClosed account A-1, ticket T-9 ticket.events/2/7 "
        "never opened [2J"
    )
    assert len(garant_json("rejection list")) == FLOOD + 1


def test_a_flood_is_resolved_at_once_and_the_others_one_by_one() -> None:
    assert garant("rejection resolve --all --topic probe.results") == f"{FLOOD} resolved\n"
    assert [row["ticket"] for row in garant_json("rejection list")] == ["T-9"]
    garant("rejection resolve 1 --by olga")
    assert garant_json("rejection list") == []
    assert "olga" in garant("rejection list --resolved --topic ticket.events")


def test_a_mistake_resolves_nothing() -> None:
    assert "There is no rejection 5000" in refusal("rejection resolve 1 5000")
    for arguments in ("", "1 --all", "1 --topic probe.results"):
        assert run(f"rejection resolve {arguments}").exit_code == 2
    assert garant_json("rejection list --resolved") == []
