"""Derives a subscription's SLA from its Stripe products and metadata. It reads no clock and no database."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from fractions import Fraction
from functools import partial
from typing import Any, get_args

from msgspec import Struct

from garant.choices import TERM_MONTHS, Term
from garant.client.billing.stripe_sync import ProductSla
from garant.client.fields import ID
from garant.events import Deployment
from garant.events.subscriptions import MAX_PRICE
from garant.money import Amount, round_half_up
from services.billing.stripe_sync.history import Charge, Phase
from services.billing.transfers.connectors.stripe.amounts import from_stripe
from shared.imports.customers.findings import finding
from shared.user_input.errors import UnreadableValue
from shared.user_input.numbers import read_amount
from shared.user_input.words import read_choice

_TERMS: dict[int, Term] = {TERM_MONTHS[name]: name for name in get_args(Term)}
_SET_PRICE = "set garant_monthly_price in the subscription's metadata"
REASONS = {
    "undecided": "choose whether the product {detail} has an SLA",
    "usage": f"it has usage fees; leave them out in the product's settings, or {_SET_PRICE}",
    "interval": f"it is not billed every 1, 3, 6 or 12 months; {_SET_PRICE}",
    "tax": f"no invoice shows yet how much tax its price includes; wait for one, or {_SET_PRICE}",
    "discount": f"its discount cannot be turned into a fixed price; {_SET_PRICE}",
    "unreadable": f"its price cannot be read; {_SET_PRICE}",
    "values": "Garant cannot hold its currency, IDs or targets; set garant_sla=no in its metadata",
    "metadata": "the metadata {detail} cannot be read; correct it at Stripe",
    "plans": "its products have different plans ({detail}); set garant_plan in the subscription's metadata",
    "plan": "the terms have no plan {detail}; correct the product's settings or garant_plan",
    "conflict": "Garant has it for another account or currency ({detail}); end it, and use a new ID",
    "duplicate": "{detail} already covers this customer; end it in Garant, then compare again",
    "missing": "Stripe does not have it; check the key's account and mode, or end it in Garant",
}
"""Why a subscription does not follow Stripe, and what to do."""


class Unmapped(Exception):
    """A subscription cannot follow Stripe until a person acts. `reason` is a key of `REASONS`."""

    def __init__(self, reason: str, detail: str = "") -> None:
        self.reason, text = reason, REASONS[reason].format(detail=detail)
        self.finding = finding("invalid", "subscription", kind=f"stripe_{reason}", reason=text, detail=detail)


class Coverage(Struct, frozen=True):
    """The values that a Stripe subscription gets in Garant. `price` is for one billing period (`term`). If
    `targets` is None, the subscription keeps the targets that it has in Garant."""

    term: Term
    price: Amount
    deployment: Deployment
    targets: tuple[str, ...] | None
    plan: str


def find_coverage(
    phase: Phase, products: Mapping[str, ProductSla], currency: str, term: Term | None
) -> Coverage | None:
    """Returns the subscription's price, targets and plan during `phase`, or None if it has no SLA. `term` is
    its billing period in Garant, if it exists there. Raises Unmapped."""
    own = _read_overrides(phase.metadata, currency)
    if own.get("sla") == "no":
        return None
    if "sla" not in own and (undecided := {one.product for one in phase.charges} - products.keys()):
        raise Unmapped("undecided", min(undecided))
    slas = {
        id: sla for id in (one.product for one in phase.charges) if (sla := products.get(id)) and sla.has_sla
    }
    charges = [one for one in phase.charges if one.product in slas or "sla" in own]
    if not charges:
        return None
    plans = sorted({one.plan for one in slas.values() if one.plan})
    if len(plans) > 1 and "plan" not in own:
        raise Unmapped("plans", ", ".join(plans))
    term = term or _TERMS.get(charges[0].months, "month")
    if (phase.is_free and not phase.is_trial) or phase.is_waived:
        price = 0
    elif "monthly_price" in own:
        price = own["monthly_price"] * TERM_MONTHS[term]
    else:
        price = from_stripe(round_half_up(_sum_monthly(charges, slas) * TERM_MONTHS[term]), currency)
    if not 0 <= price < MAX_PRICE:
        raise Unmapped("unreadable")
    targets = tuple(dict.fromkeys(target for one in slas.values() for target in one.targets))
    is_on_premises = any(one.deployment == "on-premises" for one in slas.values())
    return Coverage(
        term,
        Amount(price),
        own.get("deployment", "on-premises" if is_on_premises else "cloud"),
        own.get("targets", None if any(one.keeps_targets for one in slas.values()) else targets),
        own.get("plan", "".join(plans)),
    )


def _sum_monthly(charges: Sequence[Charge], slas: Mapping[str, ProductSla]) -> Fraction:
    without_usage = {id for id, one in slas.items() if one.without_usage}
    counted = [one for one in charges if one.unpriced != "usage" or one.product not in without_usage]
    for one in counted or charges:
        if one.unpriced:
            raise Unmapped(one.unpriced)
    return sum((one.net / one.months for one in counted), Fraction(0))


def _read_overrides(metadata: Mapping[str, str], currency: str) -> dict[str, Any]:
    readers: dict[str, Callable[[str], object]] = {
        "garant_sla": partial(read_choice, choices={"yes": ["true"], "no": ["false"]}),
        "garant_plan": lambda text: "" if text == "-" else text,
        "garant_targets": _read_targets,
        "garant_deployment": partial(read_choice, choices={"cloud": [], "on-premises": []}),
        "garant_monthly_price": partial(read_amount, currency=currency),
    }
    overrides = {}
    for key, text in metadata.items():
        try:
            overrides[key.removeprefix("garant_")] = readers[key](text)
        except KeyError, ValueError, UnreadableValue:
            raise Unmapped("metadata", f"{key}={text}") from None
    return overrides


def _read_targets(text: str) -> tuple[str, ...]:
    ids = tuple(dict.fromkeys(re.findall(r"[^\s,;]+", text))) if text != "-" else ()
    if not all(re.fullmatch(ID, one) for one in ids):
        raise ValueError("not the id of a target")
    return ids
