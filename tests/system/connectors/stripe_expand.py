"""Turns an entry of the books into what Stripe's API sends: see https://docs.stripe.com/expand."""

from copy import deepcopy

from tests.system.connectors.stripe_books import Refusal
from tests.system.connectors.stripe_openapi import expansions_below

_MAX_DEPTH = 4
_EMBEDDED = 10
_ON_REQUEST = {
    "amount_paid_off_stripe",
    "invoice_credit_balance",
    "tax_ids",
    "tiers",
    "currency_options",
    "applies_to",
}
_NEVER_SENT = {
    "invoiceitem": {"subscription", "tax_behavior", "tax_code"},
    "line_item": {"customer", "discount", "tax_behavior", "tax_code", "tax_rates"},
}
_LINKS = {"coupon", "customer", "discount", "discounts", "invoice", "latest_invoice", "product"}
"""The fields in which the books hold an object and the API sends its id, unless it is expanded."""


def check_depth(expand):
    for path in expand:
        if len(path.split(".")) > _MAX_DEPTH:
            raise Refusal(f"{path} has more than {_MAX_DEPTH} levels", code="property_expansion_max_depth")


def present(found, expand=frozenset(), forbidden=(), is_link=False):
    """A copy of `found`. An invoice comes with its first lines only, a subscription with its first items."""
    if isinstance(found, list):
        return [present(one, expand, forbidden, is_link) for one in found]
    if not isinstance(found, dict):
        return found
    kind, shown = found.get("object"), {}
    if kind == "event":
        return deepcopy(found)
    if is_link and not expand:
        return found["id"]
    if is_link and f"{kind}s" in forbidden:
        raise Refusal(f"the key rk_live_***123 has no permission for {kind}s", 403)
    for name, value in found.items():
        below = expand and expansions_below(name, expand)
        if name in _NEVER_SENT.get(kind, ()) or (name in _ON_REQUEST and not below):
            continue
        shown[name] = present(value, below, forbidden, name in _LINKS and kind != "customer")
        if (kind, name) in (("invoice", "lines"), ("subscription", "items")):
            data = shown[name]["data"]
            has_more = len(data) > _EMBEDDED
            shown[name] |= {"object": "list", "data": data[:_EMBEDDED], "has_more": has_more}
    return shown
