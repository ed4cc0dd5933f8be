"""The routes with error budgets, about a story."""

from __future__ import annotations

from msgspec.structs import replace

from garant.errors import NotFound, Unavailable
from garant.events import UsageCharged
from garant.money import parse_amount
from services.audit.budgets.api import account_budget_routes, budget_routes
from services.audit.budgets.budget_book import BudgetBook
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import has_window
from services.sla.projections.promises.worst_target import target_views
from shared.terms.credit_periods import read_period
from shared.web.api import answer_errors, new_api
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import Story, instant, observed, started, state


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


def charged(month, amount, at, subscription="S-1"):
    return UsageCharged("A-1", subscription, month, parse_amount(amount), instant(at))


def closed_by_target(story, budget):
    """The figures with which the projection has closed the budget's period, for each target by itself."""
    history, months, found = story.projection.history, read_period(budget.period).months, {}
    view = SubscriptionView(history.subscriptions[budget.subscription], history.targets, history.terms)
    for name, own in target_views(view, months[0]).items():
        last = max(month for month in months if has_window(own, month))
        figures, _ = findings_since(own, 0, story.now)[2].of_month(own, last)
        found[name] = figures.longer or figures
    return found


def mistyped_target():
    """S-1 depends on "app", which was down for two minutes, and on "apq", which nobody measures."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(targets=["app", "apq"]))
    story.observe("2026-11-01 00:00", "2026-11-20 12:00", ("2026-11-03 10:00", "2026-11-03 10:02"))
    return story


def budgets(served):
    return {each.subscription: each for group in served.book.groups() for each in group.budgets()}
