"""The bodies and queries of requests about invoices and credit notes."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AwareDatetime, Field, StringConstraints

from garant.client.fields import Id
from shared.requests.billing.fields import Day, Line, Money, Reason, SignedMoney
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId, Text
from shared.web.paging import PageById, PageByNumber

Number = Annotated[str, StringConstraints(pattern=r"^[A-Z0-9-]{0,8}[0-9]{4}-[0-9]{6,7}$")]


class InvoiceQuery(PageById):
    """Filters for the list of invoices. An invoice must match all of them. Both dates are inclusive."""

    account: AnyId | None = None
    subscription: AnyId | None = None
    issued_from: Day | None = None
    issued_through: Day | None = None
    voided: bool | None = Field(default=None, description="true: only void invoices; false: only valid ones")
    total: Money | None = Field(default=None, description='The total to pay, for example "1200.00"')
    search: Text | None = Field(
        default=None, description="A part of the invoice's number, account, subscription or customer's name"
    )
    newest_first: bool = Field(default=False, description="Then `after` is the number before which to go on")


class ExportQuery(RequestBody):
    first: Day | None = Field(
        default=None, alias="from", description="By default the first of the end's month"
    )
    through: Day | None = Field(default=None, description="With `from`, it is today by default")
    csv_format: Literal["comma", "semicolon", "decimal-comma"] = "comma"


class DraftQuery(PageById):
    """Lists draft invoices for billing periods that begin by the local date `through`, by default today."""

    through: Day | None = None
    account: AnyId | None = None
    only_final: bool = Field(default=False, description="Only final invoices, which can be waived")


class CreditNoteQuery(PageById):
    """The credit notes to list."""

    account: AnyId | None = None
    newest_first: bool = Field(default=False, description="Then `after` is the number before which to go on")


class IssueInvoices(RequestBody):
    """Issues the invoices of all billing periods that begin by the local date `through`, up to two years
    ahead. With a `subscription`, only its invoices are issued. A subscription with more than two periods due
    needs approval, and is invoiced only if you name it. A final invoice has a waiting period, in which staff
    can waive it, and is issued only if that period ends by `through`."""

    through: Day
    subscription: Id | None = None


class VoidInvoice(RequestBody):
    """Voids an invoice for a `reason`. With `replace`, its billing period is invoiced again at once."""

    reason: Reason
    replace: bool = False
    after_end: bool = Field(
        default=False, description="Void it only if the subscription ends before its billing period begins"
    )


class WaiveRise(RequestBody):
    """Waives the price rises that a final invoice would charge, and records the `author` and `reason`. If you
    give an `amount`, it must equal the current total of the rises (without VAT, before credits), or nothing
    is waived."""

    author: Line
    reason: Reason
    amount: Money | None = None


class OpenItemQuery(PageById):
    """Lists the open items of all customers, or of one `account`."""

    account: AnyId | None = None


class ItemSettlementQuery(PageByNumber):
    """Lists the records of settled items of all customers, or of one `account`."""

    account: AnyId | None = None


class SettleOpenItems(RequestBody):
    """Records that staff have dealt with open items. If any item is not open with the given amount, nothing
    is recorded."""

    items: dict[Text, SignedMoney] = Field(
        min_length=1, max_length=500, description="The amount of each item as it was listed, by its id"
    )
    outcome: Literal["done", "waived"] = Field(
        description="done: the amount was refunded or charged. waived: no money needs to move"
    )
    reason: Reason = Field(description="What was done, such as the number of the payment or invoice")
    key: Line = Field(description="Your id for this request. Repeating it changes nothing")
    author: Line


class UndoItemSettlement(RequestBody):
    """Takes back the record that an item was settled, so that the item is open again."""

    author: Line


class EnterLostInvoice(RequestBody):
    """Re-enters an invoice that a restore lost, from the customer's copy. The request has no field for the
    credits that the invoice deducted, because billing works them out."""

    number: Number
    subscription: AnyId
    issued_on: Day
    term_start: Day = Field(description="On a final invoice: the date on which the subscription ended")
    fee: Money | None = Field(default=None, description="Without VAT; null on a final invoice")
    price_settlements: dict[Day, SignedMoney] = Field(
        default={},
        max_length=1_000,
        description="Without VAT, by the first date of the term in which the price changed",
    )
    total: Money
    accept_total: bool = Field(default=False, description="Record it even if no credits explain the total")


class EnterLostVoid(RequestBody):
    """Voids an invoice again, because a restore of the database has lost the original void."""

    number: Number
    voided_at: AwareDatetime
    reopen_credits: bool = Field(default=False, description="Open its credits, if Kafka lost the void too")


class ResumeInvoicing(RequestBody):
    last_number: str = Field(max_length=100, description="The highest that went out; empty if none ever did")
