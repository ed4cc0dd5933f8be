"""After a change of subscription, new tickets and the quota of open ones are the successor's."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace
from sqlalchemy import insert

from garant.client.support.contacts import Contact
from garant.terms import BUILT_IN, Plan
from services.support.consumer import read_positions
from services.support.subscriptions.successors import find_current_subscription
from services.support.tables import SUPPORT_DATABASE, positions
from shared.database import migrate, open_engine
from shared.database.schema import apply_migrations
from tests.databases import KINDS, empty_url
from tests.sla.story import cancelled, changed, started
from tests.stored_terms import store_terms
from tests.support.helper import ANNA, Inbox, add_quota, email, open_ticket
from tests.support.notifications.test_notifications import Support

CHANGE = "2026-11-05"
FIRST = started(starts_on="2025-01-01")
NAMED = replace(cancelled(CHANGE), successor="S-2"), started("S-2", targets=("new",), starts_on=CHANGE)
TWO_STEPS = started("S-2", starts_on=CHANGE), cancelled(CHANGE)
UNRELATED = started("S-2", targets=("other",), starts_on=CHANGE), cancelled(CHANGE)


@pytest.mark.parametrize(
    ("published", "day", "expected"),
    [
        (NAMED, CHANGE, "S-2"),
        (NAMED, "2026-11-04", "S-1"),
        ((*NAMED, cancelled(None)), CHANGE, "S-1"),
        ((*NAMED, cancelled(CHANGE)), CHANGE, "S-1"),
        (TWO_STEPS, CHANGE, "S-2"),
        ((started("S-2", starts_on="2026-11-04"), cancelled(CHANGE)), CHANGE, "S-2"),
        ((started("S-2", "B-1", starts_on=CHANGE), cancelled(CHANGE)), CHANGE, "S-1"),
        (UNRELATED, CHANGE, "S-1"),
        ((*UNRELATED, changed("2026-03-01", targets=("other",))), CHANGE, "S-2"),
        ((*TWO_STEPS, cancelled("2026-12-01", "S-2"), started("S-3", starts_on="2026-12-01")), CHANGE, "S-2"),
        (
            (*TWO_STEPS, cancelled("2026-11-09", "S-2"), started("S-3", starts_on="2026-11-09")),
            "2026-11-09",
            "S-3",
        ),
    ],
)
def test_support_follows_the_successors_of_the_sla_service(engine, published, day, expected):
    Support(engine).consume(FIRST, *published)
    with engine.connect() as connection:
        assert find_current_subscription(connection, "S-1", date.fromisoformat(day)) == expected


@pytest.mark.parametrize(("preferred", "other_starts_on"), [("S-1", "2024-01-01"), (None, "2026-01-01")])
def test_an_email_gets_the_successor_and_not_another_subscription(engine, clock, preferred, other_starts_on):
    support = Support(engine, Contact("C-1", "A-1", (ANNA,), "Anna", "it", subscription=preferred))
    support.consume(FIRST, started("S-0", targets=("other",), starts_on=other_starts_on), *NAMED)
    inbox = Inbox(engine, clock)
    inbox.receive_one(email())
    assert inbox.events()[0].subscription == "S-2"


def test_a_request_that_names_the_old_subscription_gets_the_one_of_its_day(engine, http):
    Support(engine).consume(FIRST, *NAMED)
    opened = open_ticket(http), open_ticket(http, received_at="2026-11-04T12:00:00.000Z")
    assert [http.get(f"/tickets/{one}").json()["subscription"] for one in opened] == ["S-2", "S-1"]


def test_an_open_ticket_shows_and_uses_the_quota_of_the_successor(engine, http):
    store_terms(engine, replace(BUILT_IN, plans={"free": Plan(quota=None)}))
    support = Support(engine)
    support.consume(replace(FIRST, plan="free"))
    ticket = open_ticket(http, kind="unclassified")
    support.consume(*TWO_STEPS)
    add_quota(engine, "S-2", used=20, included=120)
    assert http.get(f"/tickets/{ticket}").json()["quota"]["subscription"] == "S-2"
    assert http.post(f"/tickets/{ticket}/work", json={"minutes": 20}).json()["has_quota"]
    assert [one["ticket"] for one in http.get("/worklist").json()["unclassified"]] == [ticket]


@pytest.mark.parametrize("kind", KINDS)
def test_the_upgrade_has_the_subscriptions_read_again_for_their_targets(kind, tmp_path):
    with empty_url(kind, tmp_path) as url:
        engine = open_engine(url, SUPPORT_DATABASE)
        with engine.begin() as connection:
            apply_migrations(connection, SUPPORT_DATABASE, "20270118_shared_files")
            names = "subscription.events/0", "ticket.events/0"
            connection.execute(insert(positions), [{"partition": name, "offset": 7} for name in names])
        migrate(engine, SUPPORT_DATABASE)
        assert read_positions(engine) == {"ticket.events/0": 7}
        engine.dispose()
