"""Reads the items and discounts of a subscription from Stripe's objects."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from decimal import Decimal
from fractions import Fraction
from math import ceil, floor
from urllib.parse import quote

from msgspec.structs import replace

from garant.choices import TERM_MONTHS
from garant.money import round_half_up
from services.billing.stripe_sync.account import Account
from services.billing.stripe_sync.history import Discount, Invoiced, Item
from services.billing.transfers.connectors.stripe.client import Json
from services.billing.transfers.connectors.stripe.invoices import has_stripe_tax

_COUPON_FIELDS = ("applies_to", "currency_options")
_SAME_CHANGE_S = 300
"""An invoice created this soon after a period's start opens the period. A later one is a proration. Stripe
invoices a change at once if it begins a billing period."""
_INVOICING_S = 3_600
"""The time from the start of a billing period until Stripe finalizes its invoice."""


def read_item(account: Account, subscription: Json, item: Json, taxes: Mapping[str, Decimal]) -> Item:
    """Reads a subscription's item and its price. `taxes` maps each product to the tax percentage that its
    price was last known to include."""
    price, currency = item["price"], subscription["currency"]
    recurring = price["recurring"]
    months = {"month": 1, "year": 12}.get(recurring["interval"], 0) * recurring["interval_count"]
    found = Item(item["id"], price["product"], months)
    if recurring["usage_type"] != "licensed":
        return replace(found, unpriced="usage")
    path, is_tiered = f"prices/{quote(price['id'], safe='')}", price["billing_scheme"] == "tiered"
    if price["currency"] != currency:
        field = f"currency_options.{currency}.tiers" if is_tiered else "currency_options"
        price = price | account.retrieve(path, field)["currency_options"][currency]
    elif is_tiered:
        price = account.retrieve(path, "tiers")
    tax = _read_included_tax(account, subscription, item, price)
    tax = taxes.get(found.product) if tax is None else tax
    return replace(
        found,
        amount=int(round_half_up(_price_seats(price, item["quantity"]))),
        tax_percent=tax or Decimal(0),
        unpriced="interval" if months not in TERM_MONTHS.values() else "tax" if tax is None else None,
    )


def _price_seats(price: Json, seats: int) -> Fraction:
    if packs := price.get("transform_quantity"):
        seats = (ceil if packs["round"] == "up" else floor)(Fraction(seats, packs["divide_by"]))
    if price["billing_scheme"] == "per_unit":
        return seats * Fraction(price["unit_amount_decimal"])
    total, below = Fraction(0), 0
    for tier in price["tiers"]:
        unit, flat = (Fraction(tier.get(f"{name}_amount_decimal") or 0) for name in ("unit", "flat"))
        reached = min(seats, tier["up_to"] or seats)
        total += flat + unit * (reached - below)
        if reached == seats:
            return total if price["tiers_mode"] == "graduated" else flat + unit * seats
        below = reached
    raise ValueError("no tier has room for the seats")


def _read_included_tax(account: Account, subscription: Json, item: Json, price: Json) -> Decimal | None:
    """Returns the percentage of tax that the price includes, or None if Stripe's data does not show it."""
    if not has_stripe_tax(subscription):
        rates = item.get("tax_rates") or subscription.get("default_tax_rates") or ()
        return Decimal(sum(Decimal(str(one["percentage"])) for one in rates if one["inclusive"]))
    if price.get("tax_behavior") == "exclusive":
        return Decimal(0)
    if not (invoice := subscription.get("latest_invoice")):  # only invoices name the rates of Stripe Tax
        return None
    lines = invoice["lines"]
    for line in account.list_all(f"invoices/{invoice['id']}/lines") if lines["has_more"] else lines["data"]:
        product = ((line.get("pricing") or {}).get("price_details") or {}).get("product")
        if product == price["product"] and line["amount"] > sum(
            one["amount"] for one in line["discount_amounts"] or ()
        ):
            included = [
                one for one in line["taxes"] or () if one["tax_behavior"] == "inclusive" and one["amount"]
            ]
            rates = (account.retrieve(f"tax_rates/{one['tax_rate_details']['tax_rate']}") for one in included)
            return Decimal(
                sum(Decimal(str(one.get("effective_percentage") or one["percentage"])) for one in rates)
            )
    may_include = any(
        one.get("tax_behavior") == "inclusive" for one in (price, *(invoice["total_taxes"] or ()))
    )
    return None if may_include else Decimal(0)


def read_discounts(
    account: Account, subscription: Json, known: Mapping[str, Discount], now: int
) -> dict[str, Discount]:
    """Returns the `known` discounts and any new ones, by id. Known discounts are kept, because Stripe shows
    an ended discount only on its invoices."""
    invoice, currency = subscription.get("latest_invoice") or {}, subscription["currency"]
    amounts = invoice.get("total_discount_amounts") or ()
    attached = {one["id"]: (one, path) for one, path in _list_attached(subscription)}
    invoiced = {
        one["id"]: (one, f"invoices/{invoice['id']}")
        for one in (line["discount"] for line in amounts)
        if not one.get("invoice") and not one.get("invoice_item")
    }
    discounts = dict(known)
    for id, (found, path) in (invoiced | attached).items():
        deducted = sum(one["amount"] for one in amounts if one["discount"]["id"] == id and id not in attached)
        discounts[id] = known.get(id) or _read_discount(account, found, path, currency, deducted)
    began, ends = read_period(subscription)
    for id, one in discounts.items():
        if id not in attached:
            discounts[id] = replace(one, end=min(one.end or now, now))
        elif one.is_once:
            discounts[id] = replace(one, end=(began if id in invoiced else ends) + _INVOICING_S)
    return discounts


def read_period(subscription: Json) -> tuple[int, int]:
    """When the current billing period begins and ends."""
    item = subscription["items"]["data"][0]
    return item["current_period_start"], item["current_period_end"]


def read_invoiced(subscription: Json, months: int, known: Mapping[int, Invoiced]) -> dict[int, Invoiced]:
    """Returns the `known` invoiced periods, plus the current period if the latest invoice was its first."""
    invoice, (began, ends) = subscription.get("latest_invoice") or {}, read_period(subscription)
    ids = frozenset(one["discount"]["id"] for one in invoice.get("total_discount_amounts") or ())
    seen, reason = Invoiced(ends, months, ids), invoice.get("billing_reason")
    after_s = invoice.get("created", 0) - began
    if subscription["status"] == "trialing" or after_s < -_SAME_CHANGE_S:
        return dict(known)
    if reason in ("subscription_create", "subscription_cycle"):
        return {**known, began if reason == "subscription_cycle" else subscription["start_date"]: seen}
    return {began: seen, **known} if after_s <= _SAME_CHANGE_S else dict(known)


def _list_attached(subscription: Json) -> Iterator[tuple[Json, str]]:
    """Yields the discounts of the items, subscription and customer, each with its owner's API path."""
    for item in subscription["items"]["data"]:
        yield from ((one, f"subscription_items/{item['id']}") for one in item["discounts"])
    yield from ((one, f"subscriptions/{subscription['id']}") for one in subscription["discounts"])
    if discount := subscription["customer"].get("discount"):
        yield discount, f"customers/{subscription['customer']['id']}"


def _read_discount(account: Account, discount: Json, path: str, currency: str, deducted: int) -> Discount:
    """Reads a discount. If its coupon is not found, uses the amount that the invoice `deducted`, if any."""
    coupon = _read_coupon(account, discount, path) or {"currency": currency, "amount_off": deducted or None}
    options = coupon.get("currency_options") or {}
    in_currency = coupon if coupon.get("currency") == currency else options.get(currency, {})
    return Discount(
        discount.get("subscription_item") or ("subscription" if discount["subscription"] else "customer"),
        discount["start"],
        discount.get("end"),  # a used-up or removed discount is a `deleted_discount`, which has no end
        percent=Decimal(str(coupon["percent_off"])) if coupon.get("percent_off") else None,
        amount=in_currency.get("amount_off"),
        products=tuple((coupon.get("applies_to") or {}).get("products", ())),
        is_once=coupon.get("duration") == "once",
    )


def _read_coupon(account: Account, discount: Json, path: str) -> Json:
    """Returns the discount's coupon, or {} if none is found. A deleted coupon still applies, but can be read
    only through its discount, and a newer coupon may have reused its id."""
    if not (id := discount["source"].get("coupon")):
        return {}
    coupon = account.retrieve(f"coupons/{quote(id, safe='')}", *_COUPON_FIELDS)
    if coupon and coupon["created"] <= discount["start"]:
        return coupon
    field = "discount" if path.startswith("customers/") else "discounts"
    found = account.retrieve(path, *(f"{field}.source.coupon.{one}" for one in _COUPON_FIELDS))[field]
    listed = found if isinstance(found, list) else [found]
    return next((one["source"]["coupon"] for one in listed if one and one["id"] == discount["id"]), {})
