"""The query parameters for filtering and paging lists of error budgets."""

from __future__ import annotations

from pydantic import Field

from shared.web.api import Text
from shared.web.paging import PageByNumber


class BudgetPage(PageByNumber):
    after: int = Field(default=0, ge=0, le=10**9, description="Leave out so many of the first")
    target: Text | None = Field(default=None, description="Only budgets that it has used, or can use now")
    cause: Text | None = Field(
        default=None, description="Only those that it is using, or has used most of; empty: unused ones"
    )
    used_percent: int = Field(default=0, ge=0, description="Only those of which at least so much is used")
    or_down: bool = Field(
        default=False, description="With `used_percent`: also those that are being used now"
    )


class AccountBudgetPage(BudgetPage):
    account: Text | None = None
