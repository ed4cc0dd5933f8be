"""Billing's endpoints and response models for invoices, invoice drafts, invoice emails and credit notes."""

from __future__ import annotations

from datetime import date
from types import NoneType

from garant.client.answer import Answer, Field
from garant.client.billing.credits import LedgerEntryResponse
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText


class InvoiceLineResponse(Answer):
    kind: str
    amount: MoneyText
    credit: str | None
    cause: str | None
    period: str | None
    vat_percent: str | None = Field(description="null where the line is not subject to VAT")


class VatResponse(Answer):
    percent: str
    net: MoneyText
    vat: MoneyText


class DraftResponse(Answer):
    subscription: str
    term_start: date
    term_end: date = Field(description="The first date after the term")
    is_final: bool = Field(
        default=False,
        description="Whether it is a final invoice, for a price rise that no other invoice follows. It has "
        "no fee, and both dates of its term are the subscription's `ends_on`",
    )
    currency: str
    lines: list[InvoiceLineResponse] = Field(description="Without VAT")
    vat: list[VatResponse] = Field(description="The VAT of each rate. Lines and VAT add up to the total")
    total: MoneyText
    carried_over: MoneyText = Field(description="Credit that is left for the next invoice")
    held: MoneyText = Field(description="Credit on hold: not deducted until it is released")


class InvoiceResponse(DraftResponse):
    number: str
    account: str
    issued_on: date
    issued_at: TimeText
    due_on: date | None = Field(description="null where there was no seller's file; see has_pdf")
    has_pdf: bool = Field(description="Whether customers can pay it as it is, with the PDF that they get")
    language: str
    author: str | None = Field(description="Who had it issued (a staff id); null: nobody had to")
    voided_at: TimeText | None
    void_reason: str | None
    voided_by: str | None
    replaced_by: str | None = Field(description="The number of the invoice that replaces this one")
    credit_note: str | None = Field(description="What the customer got because it was voided")
    emailed_at: TimeText | None = Field(
        description="When support got the email with it, to send it; null again if that did not arrive"
    )
    email_problem: str | None = Field(
        description="Why there is no email: no-address, no-pdf (a character cannot be printed), "
        "forgotten (the customer was), `refused: ...` (by support), bounced, undeliverable (the mail server "
        "refused it for good), or cancelled (staff gave it up)"
    )


class PendingInvoiceResponse(DraftResponse):
    account: str
    uninvoiced_terms: int = Field(description="How many terms have begun and are not invoiced yet")
    needs_approval: bool = Field(
        description="Whether it is issued only on request, because there are more than two, or because "
        "it is a final invoice that was voided before"
    )
    waits_for_month: str | None = Field(description="The month before, whose credits are not known yet")
    issue_at: TimeText = Field(description="When it is issued without waiting for that month")
    not_before: TimeText | None = Field(
        default=None, description="Until when a final invoice waits, so that it can be waived"
    )
    quiet_until: TimeText | None = Field(
        default=None, description="Until when it waits, because the subscription or a credit has just changed"
    )
    blocked_by: str | None = Field(description="What somebody must complete first, such as an address")
    needs_void: bool = Field(
        default=False, description="Whether a final invoice waits for another one to be voided"
    )
    needs_invoice_from: bool = Field(
        description="Whether somebody must say from when it is invoiced: it was restored from Kafka"
    )


class UnsettledCreditResponse(Answer):
    account: str
    subscription: str
    credit: str
    amount: MoneyText
    currency: str
    reason: str


class UnsettledResponse(Answer):
    """The items that staff must settle by hand: credits that no future invoice will deduct, and invoices for
    billing periods that will not begin because the subscription was cancelled."""

    credits: list[UnsettledCreditResponse]
    invoices_after_end: list[InvoiceResponse]


class IssuedResponse(Answer):
    """The result of a request to issue invoices.

    `issued` has the numbers of the new invoices. `waiting` has the subscriptions that need approval because
    more than two billing periods are uninvoiced. To approve such a subscription, name it in the request.
    `blocked` says which data is missing for other invoices, such as a customer's address.
    """

    issued: list[str]
    waiting: list[str]
    blocked: list[str]


class WaivedResponse(Answer):
    waived: MoneyText = Field(description="Without VAT; 0.00 where it was waived before")


class VoidedResponse(Answer):
    """The number of the voided invoice, and the number of its replacement invoice, if there is a
    replacement."""

    voided: str
    replaced_by: str | None


class CreditNoteResponse(Answer):
    number: str
    subscription: str
    account: str
    invoice: str | None = Field(description="The voided invoice; null: for what was left at the end")
    issued_on: date
    currency: str
    total: MoneyText = Field(description="What the customer gets, with VAT")


class UndeliveredResponse(Answer):
    kind: str = Field(description="invoice or credit-note")
    number: str
    account: str
    issued_on: date
    currency: str
    total: MoneyText
    problem: str = Field(
        description="bounced, undeliverable (the mail server refused it for good), or `refused: ...` (the "
        "support service did)"
    )


class ResentResponse(Answer):
    number: str
    to: str = Field(description="The address that the customer has now")


class InvoiceHold(Answer):
    last_number: str = Field(description="The highest that billing knows, without a prefix; may be empty")


LIST_INVOICES = Endpoint("GET", "/invoices", list[InvoiceResponse])
GET_INVOICE = Endpoint("GET", "/invoices/{number}", InvoiceResponse)
ISSUE_INVOICES = Endpoint("POST", "/invoices", IssuedResponse)
VOID_INVOICE = Endpoint("POST", "/invoices/{number}/void", VoidedResponse)
LIST_DRAFTS = Endpoint("GET", "/drafts", list[PendingInvoiceResponse])
GET_NEXT_INVOICE = Endpoint[DraftResponse | None](
    "GET", "/subscriptions/{subscription}/next-invoice", DraftResponse
)
ISSUE_FINAL_INVOICE = Endpoint("POST", "/subscriptions/{subscription}/final-invoice", InvoiceResponse)
WAIVE_PRICE_RISES = Endpoint("POST", "/subscriptions/{subscription}/waivers", WaivedResponse)
LIST_WAIVERS = Endpoint("GET", "/subscriptions/{subscription}/waivers", list[LedgerEntryResponse])
LIST_CREDIT_NOTES = Endpoint("GET", "/credit-notes", list[CreditNoteResponse])
LIST_UNSETTLED = Endpoint("GET", "/unsettled", UnsettledResponse)
LIST_UNDELIVERED = Endpoint("GET", "/undelivered-invoices", list[UndeliveredResponse])
RESEND_INVOICE = Endpoint("POST", "/invoices/{number}/resend", ResentResponse)
ENTER_LOST_INVOICE = Endpoint("POST", "/lost-invoices", InvoiceResponse)
ENTER_LOST_VOID = Endpoint("POST", "/lost-voids", InvoiceResponse)
GET_HOLD = Endpoint[InvoiceHold | None]("GET", "/invoice-hold", InvoiceHold)
RESUME_INVOICING = Endpoint("POST", "/invoice-hold/release", NoneType)
