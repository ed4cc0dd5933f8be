"""Names from earlier releases, kept for compatibility. The status service itself does not use them."""

from __future__ import annotations

from collections.abc import Iterator

from services.sla.figures.budget_book import BudgetBook
from services.sla.figures.budgets import BudgetGroup
from services.status.figures.budget_api import select_groups
from shared.requests.status.budgets import BudgetPage


def budget_page_select(self: BudgetPage, book: BudgetBook) -> Iterator[BudgetGroup]:
    return select_groups(self, book)
