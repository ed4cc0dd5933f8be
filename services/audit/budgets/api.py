"""The routes with error budgets, and the task that keeps them current."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Annotated

import structlog
from fastapi import APIRouter, Query

from garant.client.status.budgets import Budget, BudgetCause, CurrentUptime
from garant.errors import Unavailable
from services.audit.budgets.budget_book import BudgetBook
from services.audit.budgets.budget_causes import group_by_cause, sum_up
from services.audit.budgets.budgets import BudgetGroup, read_account_budgets
from services.audit.replay.replica import JournalReplica
from shared.clock import Clock
from shared.figures.customer_rows import find_worst_uptimes
from shared.requests.status.budgets import AccountBudgetPage, BudgetPage
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage

log = structlog.get_logger()

_UPDATE_EVERY_S = 2.0
_UNTIL_READY_S = 0.25
_AFTER_FAILURE_S = 60.0


def select_groups(page: BudgetPage, book: BudgetBook) -> Iterator[BudgetGroup]:
    groups = book.groups().list_tight(page.used_percent, or_down=page.or_down)
    if (cause := page.cause) is not None:
        groups = [one for one in groups if (one.cause or "") == cause]
    if (target := page.target) is not None:
        groups = [
            one for one in groups if target in one.states or (one.used_by and target in dict(one.used_by))
        ]
    return iter(groups)


def budget_routes(book: BudgetBook, name_of: Callable[[str], str] = lambda _: "") -> APIRouter:
    """The routes for all customers' budgets. `name_of` returns a target's name, or "" if it has none."""
    routes = APIRouter(tags=["figures"])

    @routes.get("/budgets", responses=PAGED)
    def list_budgets(page: Annotated[AccountBudgetPage, Query()], cut: CutPage) -> list[Budget]:
        """The error budgets of the open periods, the tightest first. Their order can change between pages."""
        found = (
            (group, payer)
            for group in select_groups(page, book)
            for payer in group.payers
            if page.account in (None, payer.account)
        )
        end = page.after + page.limit
        shown = cut(list(islice(found, page.after, end + 1)), page, lambda _: end)
        return [group.budget(payer) for group, payer in shown]

    @routes.get("/budget-causes", responses=PAGED)
    def list_causes(page: Annotated[BudgetPage, Query()], cut: CutPage) -> list[BudgetCause]:
        """The error budgets, summed up by the target whose downtime consumes them, most urgent first."""
        end = page.after + page.limit
        is_all = not page.used_percent and page.cause is None and page.target is None
        causes = book.groups().causes if is_all else group_by_cause(select_groups(page, book))
        shown = cut(causes[page.after : end + 1], page, lambda _: end)
        return [
            one.model_copy(update={"target_name": name_of(one.target) or None}) if one.target else one
            for one in map(sum_up, shown)
        ]

    @routes.get("/uptimes")
    def list_uptimes(account: Annotated[list[AnyId] | None, Query()] = None) -> list[CurrentUptime]:
        """The uptime so far in the open periods of all customers, or of some, in one answer."""
        wanted, sharing = set(account or ()), book.groups().accounts
        if wanted:
            sharing = {one: some for one, accounts in sharing.items() if (some := accounts & wanted)}
        found = (one.uptime_until(book.as_of, sorted(accounts)) for one, accounts in sharing.items())
        return [one for one in found if one]

    @routes.get("/uptime-ranks")
    def rank_uptimes() -> list[list[str]]:
        """Ranks accounts by their worst current uptime, lowest first. Tied accounts share a list."""
        ranks = defaultdict(list)
        for account, uptime in find_worst_uptimes(list_uptimes()).items():
            ranks[uptime.uptime_percent].append(account)
        return [ranks[percent] for percent in sorted(ranks, key=float)]

    return routes


def account_budget_routes(replica: JournalReplica, clock: Clock) -> APIRouter:
    """The route for one customer's budgets. The customer may see all of it, so the portal uses it too."""
    routes = APIRouter(tags=["figures"])

    @routes.get("/accounts/{account}/budgets")
    def list_account_budgets(account: AnyId) -> list[Budget]:
        """The error budgets of a customer's subscriptions that have an uptime promise, the tightest first."""
        return read_account_budgets(replica, account, clock())

    return routes


async def keep_budgets(book: BudgetBook, replica: JournalReplica, clock: Clock) -> None:
    """Keeps the budgets up to date until cancelled. A failure is logged and does not stop the service."""
    while True:
        if replica.problem is not None:
            await asyncio.sleep(_UNTIL_READY_S)
            continue
        began = time.monotonic()
        try:
            with suppress(Unavailable):
                await asyncio.to_thread(book.update, clock())
        except Exception as error:
            log.error("status.budgets.failed", error=str(error), exc_info=error)
            await asyncio.sleep(_AFTER_FAILURE_S)
            continue
        await asyncio.sleep(_rest_s(time.monotonic() - began))


def _rest_s(took_s: float) -> float:
    """How long to pause after an update that took `took_s`. While a target is down, there is always more to
    update, so updates get only a tenth of the time. They get up to half if budgets would otherwise be more
    than 15 s old."""
    return max(_UPDATE_EVERY_S, took_s, min(9 * took_s, 15 - took_s))
