"""An import brings subscriptions and quotas for every customer at once."""

from __future__ import annotations

from datetime import date

from sqlalchemy import select

from garant import events
from services.support.tables import quotas, subscriptions
from shared.database import read_transaction
from tests.kit.databases import recorded_statements
from tests.services.billing.kit.basics import started
from tests.services.support.kit.notifications import Support

YEAR, END = date(2025, 1, 1), date(2027, 1, 1)


def position(offset):
    return events.JournalPosition(0, offset, 0, "00")


def test_a_hundred_subscriptions_with_their_quotas_take_as_many_statements_as_two(engine):
    support = Support(engine)

    def count_statements(numbers):
        opened = [
            events.QuotaOpened("A-1", f"S-{n}", YEAR, 60, 0, "2023-02-02", position(n)) for n in numbers
        ]
        with recorded_statements(engine) as statements:
            support.consume(*(started(f"S-{n}") for n in numbers), *opened)
        return len(statements)

    assert count_statements(range(2)) == count_statements(range(2, 102))
    with read_transaction(engine) as connection:
        assert [len(connection.execute(select(one)).all()) for one in (subscriptions, quotas)] == [102, 102]


def test_events_that_come_together_count_in_their_order(engine):
    Support(engine).consume(
        started("S-1"),
        started("S-1", language="de"),
        events.SubscriptionCancelled("A-1", "S-1", END),
        events.SubscriptionCancelled("A-1", "S-2", END),
        started("S-2"),
        events.QuotaWarned("A-1", "S-1", YEAR, 75, 55, 60, position(1)),
        events.QuotaWarned("A-1", "S-1", YEAR, 90, 55, 60, position(2)),
        events.QuotaRestored("A-1", "S-1", YEAR, 90, 50, 60, position(3)),
    )
    with read_transaction(engine) as connection:
        c = subscriptions.c
        found = connection.execute(select(c.language, c.ends_on).order_by(c.subscription)).all()
        assert found == [("fr", END), ("fr", None)]
        assert connection.execute(select(quotas.c.used_minutes, quotas.c.warned)).all() == [(50, "75")]
