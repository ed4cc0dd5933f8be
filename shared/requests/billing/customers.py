"""The bodies and queries of requests about customers."""

from __future__ import annotations

from pydantic import Field, field_validator

from garant.client.billing.customers import Customer
from shared.user_input.countries import check_real_country
from shared.web.api import AnyId, Text
from shared.web.paging import PageById


class CustomerQuery(PageById):
    """The customers to list."""

    account: list[AnyId] = Field(default=[], max_length=1_000, description="May be repeated; all if left out")
    search: Text = Field(default="", description="A part of the name")


class PutCustomer(Customer):
    """Billing details to store. Those that were stored earlier may have any two letters as their country."""

    @field_validator("country")
    @classmethod
    def _check_is_country(cls, code: str) -> str:
        return check_real_country(code)
