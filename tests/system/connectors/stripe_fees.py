"""What Stripe charges for a subscription's billing period, by its pages on tiers, quantities and coupons.

Two rules are assumed: an amount off is split among the items by their amounts, and an item's discount does
not displace the customer's.
"""

from fractions import Fraction
from math import ceil, floor

from tests.system.connectors.stripe_books import rounded


def _in_currency(priced, currency):
    return priced if priced["currency"] == currency else priced | priced["currency_options"][currency]


def _charge(price, quantity):
    if package := price["transform_quantity"]:
        quantity = {"up": ceil, "down": floor}[package["round"]](Fraction(quantity, package["divide_by"]))
    total = below = 0
    for tier in price.get("tiers") or [price]:
        unit, flat = (Fraction(tier.get(f"{name}_amount_decimal") or 0) for name in ("unit", "flat"))
        reached = min(quantity, tier.get("up_to") or quantity)
        if price["tiers_mode"] == "volume":
            total = below = 0
        total, below = total + flat + unit * (reached - below), reached
        if reached == quantity:
            break
    return rounded(total)


def _left(line):
    return line["amount"] - sum(one["amount"] for one in line["discount_amounts"])


def _deduct(discount, lines, currency):
    coupon = discount["source"]["coupon"]
    if only := coupon.get("applies_to"):
        lines = [one for one in lines if one["pricing"]["price_details"]["product"] in only["products"]]
    if not (total := sum(map(_left, lines))):
        return
    if coupon["percent_off"]:
        off = rounded(total * Fraction(str(coupon["percent_off"])) / 100)
    else:
        off = min(total, _in_currency(coupon, currency)["amount_off"])
    for line in filter(_left, lines):
        share = rounded(Fraction(off * _left(line), total))
        off, total = off - share, total - _left(line)
        line["discount_amounts"].append({"amount": share, "discount": discount})
        line["discount"] = 1 - Fraction(_left(line), line["amount"])


def compute_fee_lines(subscription, discounts, number):
    """The lines of invoice `number`, with `discounts` deducted after the items' own. Metered use is zero."""
    lines, currency = [], subscription["currency"]
    for item in subscription["items"]["data"]:
        price, quantity = _in_currency(item["price"], currency), item.get("quantity", 0)
        of = {"subscription": subscription["id"], "subscription_item": item["id"], "proration": False}
        line = {
            "id": f"il_{number}_{len(lines)}",
            "object": "line_item",
            "amount": 0 if subscription["status"] == "trialing" else _charge(price, quantity),
            "quantity": quantity,
            "discounts": list(item["discounts"]),
            "discount_amounts": [],
            "tax_rates": item["tax_rates"],
            "tax_code": price["product"]["tax_code"],
            "tax_behavior": price["tax_behavior"],
            "parent": {"type": "subscription_item_details", "subscription_item_details": of},
            "period": {"start": item["current_period_start"], "end": item["current_period_end"]},
            "pricing": {"price_details": {"price": price["id"], "product": price["product"]["id"]}},
        }
        lines.append(line)
        for discount in item["discounts"]:
            _deduct(discount, [line], currency)
    for discount in discounts:
        _deduct(discount, lines, currency)
    return lines
