"""Billing's endpoints and response models for open items: the amounts that staff must settle by hand."""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText

OpenItemKind = Literal[
    "invoice-after-end",
    "refund",
    "refund-if-paid",
    "not-invoiced",
    "charged-twice",
    "invoiced-elsewhere",
    "price-changed",
    "credit",
]
"""Why an amount must be settled by hand. The first three kinds include VAT, and the others do not.

- invoice-after-end: the invoice `document` is for a billing period after the subscription's end, and is still
  payable. Staff void it, or waive the item if it is to stand.
- refund: the credit note `document` promises to refund the credit that was left at the end.
- refund-if-paid: the invoice `document` is void, and the customer may have paid it. If the `reason` is
  "replaced", the amount is what exceeds the replacement.
- not-invoiced: the invoice `document` is void and has no replacement, so its days are uncharged. If the
  `reason` is "switched", Garant cannot invoice them since a switch of issuer, and there may be no invoice.
- charged-twice: the subscription's successor charges days for which the customer has already paid.
- invoiced-elsewhere: the price changed in billing periods that another system had invoiced.
- price-changed: an invoice from Garant would have settled this, but another system issues the invoices now.
- credit: no invoice will settle the credit with the item's id, for the `reason` that `GET /unsettled` gives.
  It is settled like any credit, and not as an item.
"""
KINDS_WITH_VAT: tuple[OpenItemKind, ...] = ("invoice-after-end", "refund", "refund-if-paid")


class OpenItem(Answer):
    """An amount that no invoice will settle, until staff record that they have dealt with it."""

    item: str = Field(description="The item's id, which starts with its subscription's id")
    kind: OpenItemKind
    account: str
    subscription: str
    amount: MoneyText = Field(description="Positive if the customer gets it, negative if they owe it")
    currency: str
    document: str | None = Field(default=None, description="The number of the invoice or credit note")
    first_day: date | None = Field(default=None, description="The first date that the amount is for")
    end: date | None = Field(default=None, description="The first date after those that the amount is for")
    reason: str | None = Field(default=None, description="A code that refines the `kind`")
    settled: MoneyText = Field(
        description="What staff have recorded as done so far. If it is not zero, the item has changed since, "
        "and `amount` is the difference"
    )


class ItemSettlement(Answer):
    """The record that staff have dealt with an open item."""

    number: int
    item: str
    kind: OpenItemKind
    subscription: str
    amount: MoneyText
    currency: str
    document: str | None
    outcome: Literal["done", "waived"]
    reason: str
    author: str
    recorded_at: TimeText
    undone_by: str | None
    undone_at: TimeText | None


LIST_OPEN_ITEMS = Endpoint("GET", "/open-items", list[OpenItem])
SETTLE_OPEN_ITEMS = Endpoint("POST", "/item-settlements", list[ItemSettlement])
LIST_ITEM_SETTLEMENTS = Endpoint("GET", "/item-settlements", list[ItemSettlement])
UNDO_ITEM_SETTLEMENT = Endpoint("POST", "/item-settlements/{number}/undo", ItemSettlement)
