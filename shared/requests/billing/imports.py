"""The bodies and queries of requests about imports of customers."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field, StringConstraints, field_validator, model_validator

from garant.choices import Language, Term
from garant.client.fields import Id
from shared.imports.customers.columns import ADDRESS_COLUMNS, FIELDS, Confirmation
from shared.requests.billing.fields import Day, Money, PlanName, ProductName, Targets
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId, Text
from shared.web.paging import PageById

_MAX_ROWS = 500
_Currency = Annotated[str, StringConstraints(pattern=r"^[A-Z]{3}$")]


class ImportedContact(RequestBody):
    address: Annotated[str, StringConstraints(max_length=254, pattern=r"^[!-~]+@[!-~]+$")]
    name: Annotated[Text, StringConstraints(max_length=300)] = ""
    current_name: Annotated[Text, StringConstraints(max_length=1000)] | None = Field(
        default=None,
        exclude=True,
        description="The name that support has now. Without it, a name that has changed since the last "
        "import replaces support's",
    )
    is_missing: bool = Field(
        default=False,
        exclude=True,
        description="Support lacks the contact: pass it on even if it is a repeat",
    )


class ImportRow(RequestBody):
    """The desired state of one subscription. An omitted field keeps its value, or gets its default. A
    field that is the same as in the last import keeps the value that it has been given in Garant since."""

    subscription: Id
    account: Id | None = None
    price: Money | None = None
    currency: _Currency | None = None
    term: Term | None = None
    starts_on: Day | None = None
    ends_on: Day | None = None
    continues: bool = Field(default=False, description="Without `ends_on`: withdraw the cancellation")
    deployment: Literal["cloud", "on-premises"] | None = None
    targets: Targets | None = None
    language: Language | None = None
    product: ProductName | None = Field(default=None, description="The name that the customer sees")
    plan: PlanName | None = Field(
        default=None, description='A plan of the terms, in any case and spacing; "" for their base'
    )
    invoice_from: Day | None = Field(
        default=None, description="Without it, terms of a new subscription that have begun wait for a person"
    )
    customer: dict[str, Text] = Field(
        default={}, description="Billing details, as in PUT /customers/ID; an empty one stays as it is"
    )
    contacts: list[ImportedContact] = Field(default=[], max_length=100, description="For support")
    default_currency: _Currency | None = Field(default=None, description="For a new subscription without one")
    confirmed: list[Confirmation] = Field(
        default=[],
        description="Accepts what would otherwise stop the row: a `quota` whose amount seems meant for "
        "another currency, `no-targets` under a promise of uptime, or `new-subscriptions` that have the "
        "account and start of one whose ID Garant chose",
    )
    default_targets: Targets = Field(default=[], description="For a cloud subscription that would have none")
    targets_from_start: bool = Field(
        default=False, description="First targets apply from the start even if that changes a past month"
    )
    targets_from: Day | None = Field(
        default=None, description="The date for first targets that would change a past month from the start"
    )
    price_from_start: bool = Field(
        default=False, description="A price that has never changed is corrected from the start, not today"
    )
    on_conflict: Literal["sheet", "garant"] | None = Field(
        default=None,
        description="Whose value counts where both this row and Garant have changed since the last import, "
        "or where no import is on record. Without it, such a row is refused",
    )

    @field_validator("customer")
    @classmethod
    def _check_fields(cls, customer: dict[str, str]) -> dict[str, str]:
        if not customer.keys() <= set(ADDRESS_COLUMNS):
            raise ValueError(f"its fields are {', '.join(ADDRESS_COLUMNS)}")
        return customer


class ImportRows(RequestBody):
    """Rows of an import, one per subscription. Send all rows of an account in the same request."""

    rows: list[ImportRow] = Field(max_length=_MAX_ROWS)

    @model_validator(mode="after")
    def _check_distinct(self) -> ImportRows:
        if len({row.subscription for row in self.rows}) != len(self.rows):
            raise ValueError("a subscription is named twice")
        return self


class PutColumnMapping(RequestBody):
    """Saves how to read sheets with these `headers`. `columns` maps a header to a field, or to "" to ignore
    it. The other headers are guessed."""

    headers: list[str] = Field(min_length=1, max_length=256)
    columns: dict[str, str]
    price_per: Literal["", "seat", "subscription"] = ""
    values: dict[str, dict[str, str]] = Field(default={}, description="By field, what a typed value means")
    date_order: Literal["day-first", "month-first"] | None = None
    separator: Literal["thousands", "decimal"] | None = None

    @model_validator(mode="after")
    def _check_columns(self) -> PutColumnMapping:
        if self.columns.keys() - self.headers or set(self.columns.values()) - {"", *FIELDS}:
            raise ValueError(f"columns maps headers to these fields: {', '.join(FIELDS)}")
        return self


class WaitingQuery(PageById):
    """Selects the imported subscriptions whose earlier billing periods await a decision on invoicing."""

    account: AnyId | None = None


class DecideWaiting(RequestBody):
    """Selects imported billing periods to invoice or mark as invoiced: of one `subscription`, or `all`."""

    subscription: Id | None = None
    all: bool = False
    terms: int | None = Field(default=None, description="How many you saw; another number by now is a 409")

    @model_validator(mode="after")
    def _check_choice(self) -> DecideWaiting:
        if self.all == (self.subscription is not None):
            raise ValueError("give either a subscription or all")
        return self
