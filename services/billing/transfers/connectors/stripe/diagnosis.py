"""Checks the Stripe key and tax rates for `garant platform check`, with read-only calls."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import stripe

from services.billing.transfers.connectors.stripe.client import Json, open_client
from services.billing.transfers.connectors.stripe.invoices import has_stripe_tax
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from shared.runtime.diagnosis import Diagnosis

_KEY = "GARANT_BILLING_STRIPE_KEY"
_RATES = "GARANT_BILLING_STRIPE_TAX_RATES"
_TIMEOUT_S = 4
_WITHOUT = {
    "Customers": "a credit that became a customer's balance is not settled",
    "Products": "Stripe Tax taxes credits by the account's preset tax code, not the product's",
    "Tax Rates": "a tax rate that is included in prices holds the credit up, or makes it too small",
    "Refunds": "a refunded credit is not settled, and a credit note for a refunded invoice may be refused",
}
"""The key's optional permissions, each with what goes wrong without it. Most credits need none of them."""
_FOR_SYNC = ("Subscriptions", "Events", "Prices", "Coupons")

_Answer = Json | Exception


def diagnose(settings: StripeSettings) -> list[Diagnosis]:
    """Checks that the key is valid and may read what billing needs, and that the tax rates are suitable."""
    key = settings.key.get_secret_value().strip()
    if key.startswith(("pk_", "whsec_")) or len(key.split()) != 1 or not key.isascii():
        return [Diagnosis("error", f"{_KEY} is no secret key; create a restricted key (rk_...) at Stripe")]
    v1 = open_client(settings, timeout_s=_TIMEOUT_S, retries=0).v1
    invoices = _ask(lambda: v1.invoices.list({"limit": 100}))
    if isinstance(invoices, Exception) and not isinstance(invoices, stripe.PermissionError):
        return [_explain_failure(invoices)]
    one: Any = {"limit": 1}
    calls: dict[str, Callable[[], stripe.StripeObject]] = {
        "invoice items": partial(v1.invoice_items.list, one),
        "Credit Notes": partial(v1.credit_notes.list, one),
        "Customers": partial(v1.customers.list, one),
        "Products": partial(v1.products.list, one),
        "Tax Rates": partial(v1.tax_rates.list, one),
        "Refunds": partial(v1.refunds.list, one),
        **{name: partial(getattr(v1, name.lower()).list, one) for name in _FOR_SYNC},
    }
    rates = {id: partial(v1.tax_rates.retrieve, id) for _, _, id in _list_rates(settings)}
    # Twenty at once stay under Stripe's limit of 25 calls a second.
    with ThreadPoolExecutor(20) as pool:
        answers = dict(zip([*calls, *rates], pool.map(_ask, [*calls.values(), *rates.values()]), strict=True))
    return [
        *_check_key(key),
        *_check_permissions({"Invoices": invoices, **{name: answers[name] for name in calls}}),
        *_check_rates(settings, answers),
        *(() if isinstance(invoices, Exception) else _check_invoices(settings, invoices.get("data", []))),
    ]


def _ask(call: Callable[[], stripe.StripeObject]) -> _Answer:
    try:
        return call().to_dict()
    # The URL may point to a server that is not Stripe.
    except (stripe.StripeError, AttributeError, TypeError, ValueError) as error:
        return error


def _explain_failure(error: Exception) -> Diagnosis:
    if isinstance(error, stripe.AuthenticationError):
        return Diagnosis(
            "error", f"Stripe refuses {_KEY}: it is mistyped, expired or deleted; create a new one"
        )
    status = getattr(error, "http_status", None) or 0
    if status == 429 or status >= 500:
        return Diagnosis("warning", f"Stripe answered {status}; try again later")
    if isinstance(error, stripe.APIConnectionError):
        advice = "check GARANT_BILLING_STRIPE_URL, and on Kubernetes billing.extraEgress"
        return Diagnosis("warning", f"Stripe does not answer; {advice}")
    return Diagnosis("error", "GARANT_BILLING_STRIPE_URL does not answer like Stripe's API; leave it unset")


def _check_key(key: str) -> Iterator[Diagnosis]:
    if "_test_" in key:
        yield Diagnosis("warning", f"{_KEY} is for test mode: no real customer gets a credit; use a live key")
    else:
        yield Diagnosis("ok", f"Stripe accepts {_KEY}, in live mode")
    if key.startswith("sk_live_"):
        yield Diagnosis("warning", f"{_KEY} may do everything at Stripe; a restricted key (rk_...) is enough")


def _check_permissions(answers: dict[str, _Answer]) -> Iterator[Diagnosis]:
    for name, answer in answers.items():
        if not isinstance(answer, stripe.PermissionError):
            if isinstance(answer, Exception):
                yield _explain_failure(answer)
        elif name in _WITHOUT:
            yield Diagnosis("warning", f"let {_KEY} read {name} at Stripe; without that {_WITHOUT[name]}")
        elif name not in _FOR_SYNC:
            yield Diagnosis("error", f"let {_KEY} write {name} at Stripe; it may not even read them")
    if lacking := ", ".join(one for one in _FOR_SYNC if isinstance(answers[one], stripe.PermissionError)):
        yield Diagnosis("warning", f"to take subscriptions from Stripe, let {_KEY} read {lacking}")
    if readable := [name for name, answer in answers.items() if not isinstance(answer, Exception)]:
        yield Diagnosis("ok", f"the key may read {', '.join(readable)}; whether it may write was not tried")


def _list_rates(settings: StripeSettings) -> Iterator[tuple[str | None, bool, str]]:
    """Yields each configured tax rate's country, whether it is that country's latest rate, and its id."""
    for country, dated in ((None, settings.tax_rates), *settings.tax_rates_by_country.items()):
        for day, id in dated.items():
            yield country, day == max(dated), id


def _check_rates(settings: StripeSettings, answers: dict[str, _Answer]) -> Iterator[Diagnosis]:
    for country, is_latest, id in _list_rates(settings):
        rate, name = answers[id], f"{id} in {_RATES}{'_BY_COUNTRY' if country else ''}"
        if isinstance(rate, stripe.InvalidRequestError):
            yield Diagnosis("error", f"Stripe has no tax rate {name}; test and live mode have their own")
        elif isinstance(rate, Exception):
            yield Diagnosis("warning", f"the tax rate {name} could not be read; may the key read Tax Rates?")
        elif not rate["active"]:
            advice = "Stripe refuses credits for its dates; unarchive or replace it"
            yield Diagnosis("error" if is_latest else "warning", f"the tax rate {name} is archived: {advice}")
        elif country and rate["country"] not in (None, country):
            yield Diagnosis("error", f"the tax rate {name} is for {rate['country']}; {country} needs its own")
        else:
            way = "included in" if rate["inclusive"] else "added to"
            yield Diagnosis("ok", f"the tax rate {name} is {rate['percentage']:g} %, {way} prices")


def _check_invoices(settings: StripeSettings, invoices: Sequence[Json]) -> Iterator[Diagnosis]:
    """Compares the configured rates with those of the latest invoices."""
    has_stripe_tax_anywhere, others = False, set()
    for invoice in invoices:
        country = ((invoice.get("customer_address") or {}).get("country") or "").upper()
        configured = set(settings.tax_rates_by_country.get(country, settings.tax_rates).values())
        charged = {
            (one["tax_rate_details"] or {}).get("tax_rate") for one in invoice.get("total_taxes") or ()
        }
        if configured and has_stripe_tax(invoice):
            has_stripe_tax_anywhere = True
        elif configured and invoice["total"] > 0 and not configured & charged:
            others.add(country or "no country")
    if has_stripe_tax_anywhere:
        yield Diagnosis("warning", f"{_RATES} does not apply to invoices with Stripe Tax; you may unset it")
    if others:
        yield Diagnosis(
            "warning",
            f"customers ({', '.join(sorted(others))}) were invoiced with other tax rates than their credits "
            f"would get; unset {_RATES} to take each customer's own, or set {_RATES}_BY_COUNTRY",
        )
