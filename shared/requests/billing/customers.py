"""The bodies and queries of requests about customers."""

from __future__ import annotations

from typing import Literal

from pydantic import Field, field_validator

from garant.client.billing.customers import Customer
from shared.requests.request_body import RequestBody
from shared.user_input.countries import check_real_country
from shared.web.api import AnyId, Text
from shared.web.paging import PageById


class CustomerQuery(PageById):
    """The customers to list."""

    account: list[AnyId] = Field(default=[], max_length=1_000, description="May be repeated; all if left out")
    search: Text = Field(default="", description="A part of the name")


class CustomerSearch(RequestBody):
    """The customers to sort, and the page to show."""

    accounts: list[AnyId] = Field(description="All that are listed, including any that billing does not know")
    sort: Literal["name", "-name", "plan", "-plan", "price", "-price"] = "name"
    ranks: list[list[str]] = Field(
        default=[],
        description="Groups of accounts in the order in which to list them, for a column that another "
        "service owns. Names decide within a group, and other accounts come last. Only for a sort by name",
    )
    after: str = Field(default="", description="The last account of the previous page")
    limit: int = Field(default=100, ge=1, le=1_000)


class PutCustomer(Customer):
    """Billing details to store. The country code must be real, though older records may have any code."""

    @field_validator("country")
    @classmethod
    def _check_is_country(cls, code: str) -> str:
        return check_real_country(code)
