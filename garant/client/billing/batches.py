"""Billing's endpoints and models for batches of credits that another system imports as credit notes."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Final, Literal

from garant.client.answer import Answer, ConfigDict, Field, StringConstraints
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText

FILE_FORMATS: Final = ("xero", "quickbooks", "csv")
NOTATIONS: Final = ("dmy", "mdy", "dmy-comma")

_Name = Annotated[str, StringConstraints(strip_whitespace=True, max_length=100, pattern=r"^[^\x00-\x1f]*$")]
_RESTORED = "The time of a recent restore. The other system may have batches that the restore has lost"


class ImportOptions(Answer):
    """The format of a batch's file, and the values that the accounting system needs to import it."""

    model_config = ConfigDict(extra="forbid")

    format: Literal["xero", "quickbooks", "csv"] = "csv"
    notation: Literal["", "dmy", "mdy", "dmy-comma"] = Field(
        default="",
        description="How the file writes dates and amounts. dmy: 31/12/2026 and 1200.50. mdy: 12/31/2026 and "
        "1200.50. dmy-comma: 31/12/2026 and 1200,50",
    )
    account_code: _Name = Field(default="", description="The code of the ledger account in Xero")
    tax: _Name = Field(default="", description="The name of the tax rate or code")
    item: _Name = Field(default="", description="The product or service in QuickBooks")


class DownloadOptions(ImportOptions):
    """The options for downloading a batch. Unlike the others, `taxes` is remembered for each country."""

    taxes: dict[Annotated[str, StringConstraints(pattern="^[A-Z]{2}$")], _Name] | None = Field(
        default=None,
        description="The names of tax rates by country, which are remembered. If this is given, even as {}, "
        "each customer gets the rate of its country, and `tax` is for customers without a known country. "
        "Otherwise all get `tax`",
    )


class _Amount(Answer):
    credit: str
    account: str
    subscription: str
    amount: MoneyText
    currency: str
    country: str = Field(description="The code of the customer's country; empty without billing details")


class CreditToBatch(_Amount):
    caution: str | None = Field(
        description="Why the credit should wait. quiet: it is in a quiet period. sent: a connector has sent "
        "it to a system. lapses: it is about to be written off. incomplete: revisions are missing. "
        "declined: it was declined, but a credit note or a correction has lifted the decline"
    )
    awaits_usage: bool = Field(
        default=False, description="Whether the credit should wait, because a usage fee may still raise it"
    )

    @property
    def reason_to_wait(self) -> str | None:
        """Why the credit should not go into a batch yet, or None. The reason is the credit's `caution`, or
        else "usage" if a usage fee may still raise the credit."""
        return self.caution or ("usage" if self.awaits_usage else None)


class CreditsToBatch(Answer):
    is_available: bool = Field(
        description="Whether batches can be made. False if Garant issues the invoices, or a connector is set"
    )
    waits_for: str | None = Field(
        description="Why the list is not up to date. start: billing has yet to compare its database with "
        "Kafka, and lists nothing. clock: the clock has jumped"
    )
    credits: list[CreditToBatch]
    count: int
    totals: dict[str, MoneyText] = Field(description="The sum of all matching credits in each currency")
    currencies: list[str] = Field(description="The currencies of all credits to deduct, ignoring the filter")
    countries: list[str] = Field(description="The countries of all credits to deduct, ignoring the filter")
    more_after: int | None = Field(description="Pass this as `after` for the next page; null on the last")
    restored_at: TimeText | None = Field(description=_RESTORED)


class BatchLine(_Amount):
    number: str = Field(description="The number of the credit note")
    state: str
    due: MoneyText | None = Field(
        description="The amount due now, if the line is open and less than its `amount` is due"
    )


class BatchResponse(Answer):
    batch: str
    state: str = Field(description="open, settled or cancelled")
    author: str | None
    made_at: TimeText
    count: int
    totals: dict[str, MoneyText] = Field(
        description="The sum in each currency. Cancelled lines count only if all lines are cancelled"
    )


class BatchDetails(BatchResponse):
    lines: list[BatchLine]
    warnings: dict[str, list[str]] = Field(
        description="What to check before the import. fallen: the credit notes that exceed what is due now. "
        "countries: the customers' countries if there are several, as one tax rate may not fit all. "
        "apostrophe: the customer names that look like formulas, and so get a leading apostrophe in the file"
    )
    options: ImportOptions = Field(
        description="The download options last used. `tax` comes only from a batch in the same currency"
    )
    taxes: dict[str, str] = Field(description="The tax rates that staff have named, by country")
    document_date: date | None = Field(default=None, description="The date of the batch's credit notes")
    restored_at: TimeText | None = Field(description=_RESTORED)

    @property
    def file_countries(self) -> list[str]:
        """The countries of the customers in the file, with "" for customers without a known country."""
        return sorted({one.country for one in self.lines if one.state != "cancelled"})


LIST_CREDITS_TO_BATCH = Endpoint("GET", "/credit-batches/next", CreditsToBatch)
LIST_BATCHES = Endpoint("GET", "/credit-batches", list[BatchResponse])
MAKE_BATCH = Endpoint("POST", "/credit-batches", BatchDetails)
GET_BATCH = Endpoint("GET", "/credit-batches/{batch}", BatchDetails)
SETTLE_BATCH = Endpoint("POST", "/credit-batches/{batch}/settlement", BatchDetails)
CANCEL_BATCH = Endpoint("POST", "/credit-batches/{batch}/cancellation", BatchDetails)
