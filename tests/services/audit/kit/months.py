"""Stories with outages, and a customer's month in them."""

from __future__ import annotations

import json
from datetime import date

from msgspec.structs import replace

from garant.events import terms_event
from garant.terms import BUILT_IN
from garant.time import MINUTE, parse_instant
from services.audit.figures.account_month import read_account_month
from tests.services.audit.kit.budgets import ServedBudgets
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.other_terms import promise, subscribed, tiers, uptime
from tests.services.sla.kit.story import Story, close_month, instant, observed, started, state
from tests.services.sla.kit.support_story import opened


def read(story, month="2026-11", account="A-1", now=None):
    first_day = month and date.fromisoformat(f"{month}-01")
    return read_account_month(replica_of(story), account, first_day, instant(now or story.now))


def story_of(lines):
    story = Story()
    for line in lines:
        story.at(parse_instant(line["recorded_at"])).record(json.dumps(line["event"]).encode())
    return story


NOVEMBER, DECEMBER = date(2026, 11, 1), date(2026, 12, 1)


def moved_in(applied, effective_on=DECEMBER):
    """November has an outage and an unanswered ticket. Then the first terms come, without a quota."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(starts_on="2026-11-01", price="15000.00"))
    story.at("2026-11-02 09:00").record(opened("2026-11-02 09:00"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-10 10:00", "2026-11-10 16:00"))
    close_month(story)
    story.record(terms_event("own", effective_on, False, replace(BUILT_IN, quota=None), applied))
    return story


APP_FELL, NOW = instant("2026-11-03 10:00"), instant("2026-11-20 12:00")
TIERS = tiers(("99.9", "10"), ("99", "25"))


def two_outages(app_minutes, db_minutes, credit=TIERS, price="3000.00", **sections):
    """The outage of "app" is over, and "db" is still down."""
    terms = promise(uptime(targets="worst", credit=credit), **sections)
    story = subscribed(terms, targets=("app", "db"), price=price)
    story.record(state(story.now, "up", "db"))
    story.observe(story.now, NOW, (APP_FELL, APP_FELL + app_minutes * MINUTE))
    story.record(state(NOW - db_minutes * MINUTE, "down", "db"), observed(NOW, "db"))
    return ServedBudgets(story)


def close(served):
    served.story.record(state(NOW, "up", "db"))
    served.story.at(end := "2026-12-01 00:00").record(observed(end), observed(end, "db"))
    served.story.pass_time("2026-12-01 06:00")
    served.catch_up()
