"""Billing's endpoints and response models for importing customers, and for approving the invoices of billing
periods that began before the import."""

from __future__ import annotations

from datetime import date
from types import NoneType
from typing import Any, Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText


class RowResponse(Answer):
    """The result of importing one row of a customer sheet. If the row has any `problems`, no part of it is
    imported."""

    subscription: str
    account: str
    is_new: bool
    changes: list[dict[str, Any]] = Field(description="Each with column, before and after")
    problems: list[dict[str, Any]] = Field(description="Each with code, column and values")
    warnings: list[dict[str, Any]] = Field(description="What is not applied; like problems")
    price: dict[str, str] | None = Field(
        default=None, description="The amount, currency and term after the import; null if it is refused"
    )


class CheckedResponse(Answer):
    rows: list[RowResponse]


class PreviewResponse(CheckedResponse):
    invoices: list[dict[str, Any]] = Field(description="The invoices and credit notes that would follow")
    events: list[str] = Field(description="What would be published, as JSON")


class ImportedResponse(CheckedResponse):
    handover: str | None = Field(
        description="Billing hands `contacts` to support within a minute, unless the caller does that and "
        "deletes /contact-handovers/HANDOVER"
    )
    contacts: list[dict[str, str]]


class WaitingResponse(Answer):
    """The billing periods of a subscription that began before the subscription was imported. Billing does not
    invoice them until staff approve."""

    subscription: str
    account: str
    imported_on: date
    terms: int = Field(description="How many; each would get an invoice")
    term_start: date
    term_end: date = Field(description="The first date after the last of them")
    currency: str
    total: MoneyText = Field(description="The sum of their invoices, with VAT and before credits")


class CurrencyTotal(Answer):
    currency: str
    total: MoneyText


class TermCountResponse(Answer):
    subscriptions: int
    terms: int


class WaitingSummaryResponse(TermCountResponse):
    totals: list[CurrencyTotal]


class ColumnMapping(Answer):
    """The column mapping that a person chose for an import. It is saved for later spreadsheets that have the
    same `headers`."""

    headers: list[str]
    columns: dict[str, str] = Field(description='The field by header, where it is not guessed; "" ignores it')
    price_per: str = Field(description='"seat", "subscription", or "" if nobody has said')
    values: dict[str, dict[str, str]] = Field(default={}, description="By field, what a typed value means")
    date_order: Literal["day-first", "month-first"] | None = None


class ImportSettingsResponse(Answer):
    zone: str = Field(description="The time zone in which timestamps become dates")
    mappings: list[ColumnMapping]


GET_IMPORT_SETTINGS = Endpoint("GET", "/import-settings", ImportSettingsResponse)
PUT_COLUMN_MAPPING = Endpoint("PUT", "/column-mappings", NoneType)
CHECK_IMPORT = Endpoint("POST", "/imports/check", CheckedResponse)
PREVIEW_IMPORT = Endpoint("POST", "/imports/preview", PreviewResponse)
APPLY_IMPORT = Endpoint("POST", "/imports", ImportedResponse)
FINISH_HANDOVER = Endpoint("DELETE", "/contact-handovers/{handover}", NoneType)
LIST_WAITING_INVOICES = Endpoint("GET", "/waiting-invoices", list[WaitingResponse])
GET_WAITING_SUMMARY = Endpoint("GET", "/waiting-invoices/summary", WaitingSummaryResponse)
RELEASE_WAITING = Endpoint("POST", "/waiting-invoices/release", TermCountResponse)
MARK_INVOICED_ELSEWHERE = Endpoint("POST", "/waiting-invoices/invoiced-elsewhere", TermCountResponse)
