"""Billing's endpoint and models for the roll-forward report. The report shows how much credit the vendor owed
at the start of a date range, what changed, and how much it owed at the end."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Literal, get_args

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText

RollForwardFigure = Literal[
    "opening",
    "granted",
    "goodwill",
    "revised",
    "deducted",
    "paid_out",
    "declined",
    "expired",
    "written_off",
    "closing",
    "open",
    "held",
    "unclaimed",
    "booked_later",
    "expected",
]
ROLL_FORWARD_FIGURES: tuple[RollForwardFigure, ...] = get_args(RollForwardFigure)
ExtendedFigure = Literal[
    "owed", "overpaid", "dated_outside", "booked_outside", "open_batches", "documents", "closing_by_documents"
]
"""The report's extra figures. `owed` and `overpaid` split the closing balance. The others explain why
`deducted`, a sum by booking date, differs from the sum by the dates on invoices and credit notes."""
EXTENDED_FIGURES: tuple[ExtendedFigure, ...] = get_args(ExtendedFigure)
AnyFigure = Literal[RollForwardFigure, ExtendedFigure]
ALL_FIGURES: tuple[AnyFigure, ...] = get_args(AnyFigure)
SETTLED_WITHIN = timedelta(days=31)
"""The assumed longest delay between another system's invoice and the booking of its deduction in Garant. An
undated invoice that is booked up to this long after a report's last day may still belong to the report."""
RollForwardKind = Literal["paid_before", "offset"]


class RollForwardRowResponse(Answer):
    figure: AnyFigure
    day: date | None = Field(
        description="The date of the booking or expiry. For a balance, the date of the credit's first "
        "booking. Null for an amount that is not booked yet"
    )
    account: str
    name: str | None
    subscription: str
    credit: str
    currency: str
    amount: MoneyText
    document: str | None = Field(description="The number of the invoice or credit note with the deduction")
    kind: RollForwardKind | None = Field(description="Why a settlement has no document, if Garant knows")
    document_date: date | None = Field(default=None, description="The date on `document`, if it is known")


class RestoreResponse(Answer):
    day: date
    intact_until: date = Field(description="The day up to which the restored database had its own records")


class RollForward(Answer):
    first_day: date
    last_day: date
    zone: str
    is_provisional: bool = Field(description="Whether the range has not ended, so the figures can change")
    restores: list[RestoreResponse] = Field(description="The restores that may have changed the figures")
    currencies: dict[str, dict[str, MoneyText | None]] = Field(
        description="The figures by currency and name. A positive amount raises what you owe, so `opening` "
        "and the eight movements add up to `closing`, as do `open`, `held` and `unclaimed`, and `owed` and "
        "`overpaid`. `booked_later` and `expected` are for the accrual. `deducted`, `dated_outside`, "
        "`booked_outside` and `open_batches` add up to `documents`, the credits on the documents that are "
        "dated in the range. `closing_by_documents` is what `closing` would be if each deduction counted on "
        "its document's date. The accrual and this reconciliation can change later"
    )
    expected_problem: str | None = Field(description="Why the figure `expected` is unknown, and so null")
    row_count: int = Field(description="The number of rows that match the request, on all pages together")
    rows: list[RollForwardRowResponse]
    missing_usage: int = Field(
        default=0, description="The number of usage fees up to `last_day` that credits still need"
    )
    undated: int = Field(
        default=0,
        description="The number of deductions whose document has no known date, among those booked in the "
        "range or in the 31 days after it",
    )


GET_ROLL_FORWARD = Endpoint("GET", "/roll-forward", RollForward)
