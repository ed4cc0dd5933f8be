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
    changes: list[dict[str, Any]] = Field(
        description="The values that the import changes. Each entry has `column`, `before` and `after`"
    )
    problems: list[dict[str, Any]] = Field(
        description="The errors that prevent importing the row. Each entry has `code`, `column` and `values`"
    )
    warnings: list[dict[str, Any]] = Field(
        description="Findings that do not prevent importing the row, such as a value that is not applied. "
        "The entries have the same form as in `problems`"
    )
    price: dict[str, str] | None = Field(
        default=None,
        description="The subscription's `amount`, `currency` and billing period (`term`) after the import, "
        "or null if the row is rejected",
    )


class CheckedResponse(Answer):
    rows: list[RowResponse]


class PreviewResponse(CheckedResponse):
    invoices: list[dict[str, Any]] = Field(
        description="The invoices and credit notes that billing would issue after the import"
    )
    events: list[str] = Field(description="The JSON of each event that the import would publish")


class ImportedResponse(CheckedResponse):
    handover: str | None = Field(
        description="Null once billing has sent `contacts` to the support service. Otherwise their id in "
        "billing's queue, from which billing sends them as soon as support answers"
    )
    contacts: list[dict[str, str]]


class WaitingResponse(Answer):
    """An imported subscription's billing periods that had already begun at the time of the import. Billing
    does not invoice these periods until staff approve."""

    subscription: str
    account: str
    imported_on: date
    terms: int = Field(
        description="The number of billing periods that wait for approval. Each would get its own invoice"
    )
    term_start: date
    term_end: date = Field(description="The first date after the last waiting billing period")
    currency: str
    total: MoneyText = Field(
        description="The sum of the invoices for the waiting billing periods, with VAT and before credits"
    )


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
    columns: dict[str, str] = Field(
        description='Maps a column header to the field that the person chose in place of Garant\'s guess. "" '
        "means that the column is ignored"
    )
    price_per: str = Field(
        description='Whether the sheet\'s prices are per "seat" or per "subscription", or "" if nobody has '
        "chosen yet"
    )
    values: dict[str, dict[str, str]] = Field(
        default={},
        description="For each field, maps a value as it is written in the sheet to the value that is "
        "imported",
    )
    date_order: Literal["day-first", "month-first"] | None = None
    separator: Literal["thousands", "decimal"] | None = Field(
        default=None,
        description="Whether the separator in an ambiguous amount like 8,000 or 8.000 marks thousands or "
        "decimals",
    )


class ImportSettingsResponse(Answer):
    zone: str = Field(description="The time zone in which timestamps become dates")
    mappings: list[ColumnMapping]
    country: str = Field(default="", description="The vendor's country, used to interpret amounts like 8,000")
    currency: str = Field(default="", description="The vendor's currency")
    id_key: str = Field(description="The key with which new customers' IDs are generated. It never changes")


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
