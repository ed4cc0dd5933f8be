"""Finds the invoice line with which Tryton charged a subscription.

A credit takes back a part of that charge, so it gets the same company, revenue account and taxes. The line's
taxes already reflect the customer's tax rule in Tryton.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from datetime import date, timedelta
from decimal import Decimal

from msgspec import Struct

from services.billing.transfers.connectors.connector import CreditLine, CreditWaits
from services.billing.transfers.connectors.tryton.client import (
    Record,
    TrytonClient,
    decode_amount,
    decode_date,
)

LINE = "account.invoice.line"
_NEARBY = timedelta(days=400)
"""How far apart the invoices of a yearly subscription can be."""


class Charge(Struct, frozen=True):
    """Where and how Tryton charged a subscription, as Tryton ids and a tax date. A credit reuses these."""

    invoice: int
    company: int
    currency: int
    account: int
    taxes: tuple[int, ...]
    taxes_date: date


def find_charge(
    client: TrytonClient, credit: CreditLine, invoices: Sequence[Record], products: Collection[str]
) -> Charge:
    """Finds the subscription's charge in `invoices` that is nearest to the credit's service date. Raises
    CreditWaits if there is none, or if the candidate lines have different taxes."""
    nearest = {one["id"]: one for one in _sort_nearest(invoices, credit.service_date)}
    rank = {invoice: index for index, invoice in enumerate(nearest)}
    fields = ["invoice", "company", "currency", "account", "taxes", "taxes_date", "product", "product.code"]
    lines = client.search(
        LINE,
        [["invoice", "in", list(nearest)], ["type", "=", "line"], ["quantity", ">", 0]],
        [*fields, "quantity", "unit_price", "description", "note"],
    )
    lines = sorted((one for one in lines if line_amount(one) > 0), key=lambda one: rank[one["invoice"]])
    lines, is_recognised = _recognise(lines, credit, nearest, products)
    if not lines:
        what = " with a product of GARANT_BILLING_TRYTON_PRODUCTS" if products else ""
        raise CreditWaits(
            f"Tryton has no invoice of {credit.account} in {credit.currency}{what} to learn taxes from; "
            f"check the party's code and the currency, and that the user {client.user} has the company"
        )
    taxes = _read_taxes(client, lines)
    items: dict[object, list[Record]] = defaultdict(list)
    for line in lines:
        # Lines without a product are the same item if they were recognised, or have the same description.
        text = line["description"] or line["id"]
        item = line["product"] or (("account", line["account"]) if is_recognised else ("text", text))
        items[line["company"], item].append(line)
    charges = [
        _to_charge(line, nearest[line["invoice"]], taxes, credit.service_date)
        for of_item in items.values()
        for line in _of_nearest_invoice(of_item, credit, taxes)
    ]
    if len({(one.company, one.taxes) for one in charges}) > 1:
        raise CreditWaits(
            f"the invoices of {credit.account} have lines with different taxes; in Tryton, write "
            f"{credit.subscription} into the note of the one line that charges this subscription, or name "
            "your subscriptions' products in GARANT_BILLING_TRYTON_PRODUCTS"
        )
    return charges[0]


def line_amount(line: Record) -> Decimal:
    """Returns the line's amount in hundredths, before Tryton rounds it to the currency's precision."""
    return Decimal(str(line["quantity"])) * decode_amount(line["unit_price"])


def booking_date(invoice: Record) -> date:
    """Returns the date by which Tryton books and taxes an invoice, or `date.max` for an undated draft."""
    return decode_date(invoice["accounting_date"] or invoice["invoice_date"], date.max)


def _sort_nearest(invoices: Sequence[Record], day: date) -> list[Record]:
    """Sorts invoices by preference: those up to `day`, latest first, then later ones, earliest first. Each of
    the two groups is limited to about a year."""
    dated = sorted((booking_date(one), one["id"], one) for one in invoices)
    before = [one for one in dated if one[0] <= day][::-1]
    after = [one for one in dated if one[0] > day]
    return [
        invoice
        for side in (before, after)
        for invoice_date, _, invoice in side
        if abs(invoice_date - side[0][0]) <= _NEARBY or invoice_date == date.max
    ]


def _recognise(
    lines: list[Record], credit: CreditLine, invoices: dict[int, Record], products: Collection[str]
) -> tuple[list[Record], bool]:
    """Returns (lines that may be the subscription's fee, whether they clearly match by its id or price)."""
    if noted := _list_named(lines, "note", credit.subscription):
        return _add_alike(noted, lines), True
    if products:
        lines = [one for one in lines if one["product"] and one["product."]["code"] in products]
    described = _add_alike(_list_named(lines, "description", credit.subscription), lines)
    lines = [one for one in lines if invoices[one["invoice"]]["reference"] == credit.subscription] or lines
    priced = [one for one in lines if _has_price(one, credit)]
    if not described:
        return priced or lines, bool(priced)
    if priced and not any(_has_price(one, credit) for one in described):
        return [*priced, *described], False  # a line like "Training for S-7" also names the subscription
    return described, True


def _has_price(line: Record, credit: CreditLine) -> bool:
    """Whether the line has the subscription's price. False for a price of 0: a free line's tax may differ."""
    return bool(credit.price) and credit.price in (line_amount(line), decode_amount(line["unit_price"]))


def _add_alike(named: list[Record], lines: list[Record]) -> list[Record]:
    """Returns the `named` lines and all other `lines` with the same product. Lines without a product are
    compared by description."""
    kinds = {one["product"] or one["description"] for one in named} - {None, ""}
    return [one for one in lines if one in named or (one["product"] or one["description"]) in kinds]


def _list_named(lines: list[Record], field: str, subscription: str) -> list[Record]:
    """The lines that have the subscription's id in that field."""
    if subscription.isdigit():  # a number in a text may be anything
        return [
            one
            for one in lines
            if field == "note" and subscription in (one[field] or "").strip().splitlines()
        ]
    word = rf"(?<![\w-]){re.escape(subscription)}(?![\w-]|[./]\w)"
    return [one for one in lines if re.search(word, one[field] or "")]


def _of_nearest_invoice(lines: list[Record], credit: CreditLine, taxes: dict[int, Record]) -> list[Record]:
    """Returns the candidate lines of the nearest invoice. It prefers an invoice whose taxes are valid on the
    service date, because an expired tax would add nothing to the credit."""
    lines = [one for one in lines if _is_taxed_on(one, credit.service_date, taxes)] or lines
    lines = [one for one in lines if one["invoice"] == lines[0]["invoice"]]
    return (
        _list_named(lines, "note", credit.subscription)
        or _list_named(lines, "description", credit.subscription)
        or lines
    )


def _read_taxes(client: TrytonClient, lines: list[Record]) -> dict[int, Record]:
    used = sorted({tax for line in lines for tax in line["taxes"]})
    fields = ["type", "parent", "start_date", "end_date"]
    found = client.search("account.tax", [["parent", "child_of", used]], fields) if used else []
    return {tax["id"]: tax for tax in found}


def _is_taxed_on(line: Record, day: date, taxes: dict[int, Record]) -> bool:
    """Whether the line's taxes, if it has any, have a rate on that day."""

    def has_rate(tax: Record) -> bool:
        parts = [one for one in taxes.values() if one["parent"] == tax["id"]]
        is_valid = decode_date(tax["start_date"], date.min) <= day <= decode_date(tax["end_date"], date.max)
        return is_valid and (tax["type"] != "none" or not parts or any(map(has_rate, parts)))

    return not line["taxes"] or any(has_rate(taxes[one]) for one in line["taxes"])


def _to_charge(line: Record, invoice: Record, taxes: dict[int, Record], day: date) -> Charge:
    if not _is_taxed_on(line, day, taxes):  # the customer gets back the rate that was charged
        for charged_on in (invoice["invoice_date"], invoice["accounting_date"], line["taxes_date"]):
            day = decode_date(charged_on, day)
    # Leave out fixed taxes per unit, because they do not depend on the price.
    on_price = tuple(sorted(one for one in line["taxes"] if taxes[one]["type"] != "fixed"))
    return Charge(line["invoice"], line["company"], line["currency"], line["account"], on_price, day)
