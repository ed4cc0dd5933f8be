"""The emails that billing asks support to send to an account's contacts: `POST /statement-emails`, `POST
/statement-corrections` and `POST /credit-emails`. Also the customer names that billing sends."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Literal

from pydantic import Base64Bytes, BaseModel, Field

from garant.choices import LANGUAGES, DocumentKind, Language
from shared.requests.support.invoice_email import MAX_PDF_BYTES
from shared.web.api import AnyId, ShortText

MOST_CREDITS = 100
"""The maximum number of credits in one email."""

_Hundredths = Annotated[int, Field(ge=0, lt=2**63)]
CreditOutcome = Literal["open", "ending", "forfeits", "settled", "to-take-back"]
Tax = Literal["vat", "gst", "none"]


class StatementEmail(BaseModel):
    """A monthly statement for the account's contacts who read `language`. Each contact gets it only once."""

    account: AnyId
    month: date = Field(description="Its first day")
    language: Language
    pdf: Base64Bytes = Field(max_length=MAX_PDF_BYTES)


class StatementCorrection(StatementEmail):
    """A statement that replaces an earlier one. Each contact gets it once for each `requested_at` (ms)."""

    earlier_sent_on: date
    requested_at: int = Field(ge=0, lt=2**63)


class AnnouncedCredit(BaseModel):
    """The current state of a credit, for an email to the customer. Amounts are in hundredths."""

    credit: Annotated[AnyId, Field(max_length=500)]
    subscription: AnyId
    revision: int = Field(ge=1, lt=2**31)
    names: dict[Language, str] = Field(
        min_length=len(LANGUAGES), description="What it is for, in each language"
    )
    currency: str = Field(pattern="^[A-Z]{3}$")
    total: _Hundredths | None = Field(description="Null while the credit or its claim is under review")
    approved_before: _Hundredths = 0
    must_be_claimed: bool = False
    claim_until: date | None = None
    outcome: CreditOutcome = Field(
        description="ending: the subscription has an end, so that no invoice may follow. forfeits: the same, "
        "and then the credit is lost"
    )
    offset: _Hundredths = Field(default=0, description="The part of `total` that covered an earlier excess")
    documents: list[tuple[DocumentKind, str]] = Field(
        default=[], description="The kind and number of each document that has settled some of `total`"
    )
    declined: _Hundredths = Field(default=0, description="It is not part of `total`")
    decline_reason: str | None = None
    decided_at: int | None = Field(default=None, description="Set if a decline or its withdrawal is the news")
    only_if_told: bool = Field(default=False, description="Leave it out unless an earlier email had it")


class CreditEmail(BaseModel):
    """An account's changed credits. The email leaves out changes that its contacts were already told of."""

    account: AnyId
    credits: list[AnnouncedCredit] = Field(max_length=MOST_CREDITS)
    tax: Tax = Field(default="vat", description="The tax that the amounts do not include")
    products: dict[str, str] = Field(default={}, description="The product names of subscriptions, by id")


class CustomerNames(BaseModel):
    """One page of the list of all customers' names."""

    names: dict[AnyId, ShortText] = Field(description="The names by account")
    is_first: bool = Field(description="Whether all names that were sent before this page are forgotten")
