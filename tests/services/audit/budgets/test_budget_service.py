"""The status service keeps budgets current from a real journal."""

from __future__ import annotations

from garant.time import DAY, HOUR
from shared.database import wall_clock
from tests.kit.waiting import eventually
from tests.services.audit.kit.example_journal import write_journal
from tests.services.sla.kit.story import Story, observed, started, state
from tests.services.status.kit.service import StatusPage


def test_a_budget_follows_an_outage_without_further_events(topics, tmp_path):
    story = Story().at(wall_clock())
    story.record(state(story.now - 40 * DAY, "up"), observed(story.now), started(starts_on="2024-01-01"))
    write_journal(topics, story.entries)
    page = StatusPage(tmp_path, garant_kafka_bootstrap=topics.bootstrap, garant_kafka_prefix=topics.prefix)

    def outages():
        answer = page.ask("GET", "/budgets")
        return [each["outage"] for each in answer.json()] if answer.status_code == 200 else None

    page.start()
    try:
        eventually(lambda: outages() == [None])
        story.record(state(story.now - HOUR, "down"))
        write_journal(topics, story.entries[-1:])
        eventually(lambda: outages() != [None])
        first_ms = outages()[0]["down_ms"]
        eventually(lambda: outages()[0]["down_ms"] > first_ms >= HOUR)
    finally:
        page.stop()
