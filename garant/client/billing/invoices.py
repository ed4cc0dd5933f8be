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
    vat_percent: str | None = Field(
        description="The VAT rate in percent, or null if the line is not subject to VAT"
    )
    predecessor: str | None = Field(
        default=None, description="The earlier subscription whose billing period a price settlement is for"
    )


class VatResponse(Answer):
    percent: str
    net: MoneyText
    vat: MoneyText


class DraftResponse(Answer):
    subscription: str
    term_start: date
    term_end: date = Field(description="The first date after the billing period")
    is_final: bool = Field(
        default=False,
        description="Whether this is a final invoice, which charges a price rise that no later invoice "
        "would charge. A final invoice has no fee, and its `term_start` and `term_end` both equal the "
        "subscription's `ends_on`",
    )
    currency: str
    lines: list[InvoiceLineResponse] = Field(
        description="The lines of the invoice, with amounts that exclude VAT"
    )
    vat: list[VatResponse] = Field(description="The VAT of each rate. Lines and VAT add up to the total")
    total: MoneyText
    carried_over: MoneyText = Field(description="Credit that is left for the next invoice")
    held: MoneyText = Field(
        description="The amount of credit that is on hold, and is not deducted until staff release it"
    )


class InvoiceResponse(DraftResponse):
    number: str
    account: str
    issued_on: date
    issued_at: TimeText
    due_on: date | None = Field(
        description="The date on which payment is due, or null if the invoice was issued without the "
        "seller's details and therefore has no PDF"
    )
    has_pdf: bool = Field(description="Whether the invoice has a PDF that the customer can pay from")
    language: str
    author: str | None = Field(
        description="The staff id of the person who requested the invoice, or null if billing issued it "
        "automatically"
    )
    voided_at: TimeText | None
    void_reason: str | None
    voided_by: str | None
    replaced_by: str | None = Field(description="The number of the invoice that replaces this one")
    credit_note: str | None = Field(
        description="The number of the credit note that the customer got when this invoice was voided"
    )
    emailed_at: TimeText | None = Field(
        description="When the mail relay accepted the invoice's latest email. Null while that email waits, "
        "and if it could not be delivered"
    )
    email_problem: str | None = Field(
        description="Why the invoice was not emailed: no-address, no-pdf (a character cannot be printed), "
        "forgotten (the customer's details were erased), `refused: ...` (the support service rejected the "
        "email), bounced, undeliverable (the mail server rejected it permanently), cancelled (staff gave up "
        "sending it), or lost (a restore of the support service lost it, so it may or may not have left)"
    )


class PendingInvoiceResponse(DraftResponse):
    account: str
    uninvoiced_terms: int = Field(
        description="The number of billing periods that have begun and are not invoiced yet"
    )
    needs_approval: bool = Field(
        description="Whether staff must approve the invoice, because more than two billing periods are "
        "uninvoiced, or because it is a final invoice and an earlier final invoice was voided"
    )
    waits_for_month: str | None = Field(
        description="The month, such as 2027-01, that must close first so that the invoice can deduct its "
        "credits. Null if the invoice waits for no month"
    )
    issue_at: TimeText = Field(
        description="The time at which the invoice stops waiting for the month in `waits_for_month`"
    )
    not_before: TimeText | None = Field(
        default=None,
        description="The earliest time at which a final invoice is issued. The delay lets staff waive the "
        "charge",
    )
    quiet_until: TimeText | None = Field(
        default=None,
        description="The invoice is delayed until this time, because its subscription or a credit has just "
        "changed",
    )
    blocked_by: str | None = Field(
        description="What staff must complete before the invoice can be issued, such as the customer's "
        "address"
    )
    blocked_code: str | None = Field(default=None, description="A code for `blocked_by`; new ones may appear")
    needs_void: bool = Field(
        default=False,
        description="Whether this is a final invoice that cannot be issued until staff void another invoice",
    )
    needs_invoice_from: bool = Field(
        description="Whether staff must set the date from which the subscription is invoiced, because it "
        "may have invoices that a restore has lost"
    )


class UnsettledCreditResponse(Answer):
    account: str
    subscription: str
    credit: str
    amount: MoneyText
    currency: str
    reason: str


class UnsettledResponse(Answer):
    """The items that staff must settle by hand. `credits` has the credits that no future invoice will deduct.
    `invoices_after_end` has the invoices for billing periods after a cancelled subscription's end."""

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
    waived: MoneyText = Field(
        description="The amount that this request waived, without VAT. It is 0.00 if the price rises were "
        "already waived"
    )


class VoidedResponse(Answer):
    """The number of the voided invoice, and the number of its replacement invoice, if there is a
    replacement."""

    voided: str
    replaced_by: str | None


class CreditNoteResponse(Answer):
    number: str
    subscription: str
    account: str
    invoice: str | None = Field(
        description="The number of the voided invoice, or null if the credit note is for credit that was "
        "left when the subscription ended"
    )
    issued_on: date
    currency: str
    total: MoneyText = Field(description="The amount that the customer gets, with VAT")


class UndeliveredResponse(Answer):
    kind: str = Field(description="invoice or credit-note")
    number: str
    account: str
    issued_on: date
    currency: str
    total: MoneyText
    problem: str = Field(
        description="Why the email was not delivered: bounced, undeliverable (the mail server rejected it "
        "permanently), `refused: ...` (the support service rejected it), or lost (in a restore of support)"
    )


class ResentResponse(Answer):
    number: str
    to: str = Field(description="The customer's current email address, to which the document is sent")


class InvoiceHold(Answer):
    last_number: str = Field(
        description="The highest invoice number that billing has on record as used, without the seller's "
        "prefix. Empty if there is none"
    )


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
