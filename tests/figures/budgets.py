"""The routes with error budgets, about a story."""

from __future__ import annotations

from msgspec.structs import replace

from garant.errors import NotFound, Unavailable
from services.sla.figures.budget_book import BudgetBook
from services.status.figures.budget_api import account_budget_routes, budget_routes
from shared.web.api import answer_errors, new_api
from tests.figures.replicas import replica_of
from tests.sla.story import Story, observed, started, state


def tight_november():
    """At noon on the 20th, "app" has used 203 of November's 216 minutes, and "db" has been down for 10."""
    story = Story().at("2026-11-01 00:00")
    story.record(
        started("S-1", "A-1", ["app"]),
        started("S-2", "A-2", ["app"], price="2400.00"),
        replace(started("S-3", "A-2", ["app"]), currency="EUR"),
        started("S-4", "A-3", ["db"]),
        started("S-5", "A-4", ["mail"]),
        started("S-6", "A-5", []),
    )
    story.observe("2026-11-01 00:00", "2026-11-20 12:00", ("2026-11-03 10:00", "2026-11-03 13:23"))
    story.record(*(state("2026-11-01 00:00", "up", target) for target in ("db", "mail")))
    story.record(state("2026-11-20 11:50", "down", "db"), observed("2026-11-20 12:00", "mail"))
    return story


class ServedBudgets:
    def __init__(self, story):
        self.story, self.replica, self.api = story, replica_of(story), new_api("figures")
        self.book = BudgetBook(self.replica)
        self.book.update(story.now)
        self.api.include_router(budget_routes(self.book, lambda target: {"db": "Database"}.get(target, "")))
        self.api.include_router(account_budget_routes(self.replica, lambda: story.now))
        answer_errors(self.api, {NotFound: 404, Unavailable: 503})

    def catch_up(self):
        """Brings the budgets to the story's end."""
        for offset, entry in enumerate(self.story.entries):
            self.replica.apply(0, offset, entry)
        self.book.update(self.story.now)


def mistyped_target():
    """S-1 depends on "app", which was down for two minutes, and on "apq", which nobody measures."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(targets=["app", "apq"]))
    story.observe("2026-11-01 00:00", "2026-11-20 12:00", ("2026-11-03 10:00", "2026-11-03 10:02"))
    return story
