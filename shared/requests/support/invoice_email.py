"""The bodies and queries with which billing asks support to email an invoice or a credit note (`POST
/invoice-emails`), and checks the delivery (`GET /invoice-emails`).

`to` is personal data: it is never logged.
"""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator, Base64Bytes, BaseModel, ConfigDict, Field

from garant.choices import Language
from garant.email_address import normalize_address
from shared.web.api import ShortText
from shared.web.paging import PageById

MAX_PDF_BYTES = 1_000_000
NUMBER = r"^[A-Z0-9-]{1,20}$"


class InvoiceEmail(BaseModel):
    """An email with an invoice or a credit note. Each document is sent once, however often it is requested.

    Amounts and dates are already formatted in the customer's language. `due_on` is empty if nothing is to be
    paid, and `credited` is empty if no credit was deducted. `resent_at` (ms) is when somebody asked to resend
    the document. The resent email is also sent only once, and replaces the earlier ones.

    `voided` has the void invoices that the document replaces or cancels, oldest first. Their emails are
    cancelled unless they have been sent. A credit note's email with an empty `pdf` only announces the void.
    """

    model_config = ConfigDict(extra="forbid", frozen=True)

    kind: Literal["invoice", "credit-note"]
    number: str = Field(pattern=NUMBER)
    account: ShortText
    to: Annotated[str, AfterValidator(normalize_address)]
    language: Language
    total: str = Field(max_length=100)
    due_on: str = Field(default="", max_length=100)
    credited: str = Field(default="", max_length=100)
    pdf: Base64Bytes = Field(max_length=MAX_PDF_BYTES)
    resent_at: int | None = Field(default=None, ge=0, lt=2**63)
    payment_instructions: str | None = Field(default=None, max_length=500)
    voided: list[Annotated[str, Field(pattern=NUMBER)]] = Field(
        default=[], exclude_if=lambda voided: not voided
    )


class DeliveryQuery(PageById):
    """Selects the emails of the invoice or credit note `number`, or else those that did not arrive."""

    number: str | None = Field(default=None, pattern=NUMBER, description="All emails with this document")
    waiting: bool = Field(default=False, description="Also the emails that wait for the mail relay")
