"""The form for the seller, the company that issues the invoices. It previews the effects before it saves."""

from __future__ import annotations

import json
import re
from hashlib import sha256
from typing import Any

from fastapi.responses import Response
from stdnum import iban, numdb

from garant.client import RequestRefused
from garant.client.billing.customers import SWISS
from garant.client.billing.seller import (
    ALWAYS,
    GET_SELLER,
    LIST_IBAN_CHANGES,
    PREVIEW_SELLER,
    PUT_ISSUER,
    PUT_SELLER,
    SALES_TAX,
    Seller,
    SellerPreviewResponse,
    SellerResponse,
)
from garant.client.reading import read
from services.console.staff.request import RequestContext, StaffRequest
from shared.locales.postal_address import has_states
from shared.pages.forms import describe_refusal
from shared.user_input.countries import country_names
from shared.user_input.dates import read_date

_REQUIRED = ("name", "postal_code", "town")
_OPTIONAL = (
    *("street", "building_number", "vat_number", "email", "phone", "website"),
    *("invoice_prefix", "reference_prefix", "legal_notice"),
    *("state", "tax_number", "no_tax_reason"),
)
_EXPLAINED = ("vat_number", "email", "invoice_prefix", "reference_prefix")
"""The fields that have their own error message when billing refuses their value."""
_GUIDE = "/manual/docs/how-to/other-billing-systems.md"


def show_seller(request: StaffRequest) -> Response:
    """Shows the seller's form, or only the values if the seller is configured in a file."""
    return _render(request, request.billing.call(GET_SELLER))


def choose_issuer(request: StaffRequest) -> Response:
    """Stores who issues the invoices."""
    if who := request.form.choice("issuer", ("garant", "other")):
        with request.form.sending():
            request.billing.call(PUT_ISSUER, body={"invoiced_here": who == "garant"})
            request.announce("invoices")
            return request.redirect("/system/seller", request.locale.text(f"issuer_saved_{who}"))
    return show_seller(request)


def save_seller(request: StaffRequest) -> Response:
    """Previews the invoices and emails that would follow, and saves the seller once that is confirmed."""
    found, form = request.billing.call(GET_SELLER), request.form
    if "country_changed" in request.request.query_params:
        return _render(request, found)
    seller = _read_seller(request, found.seller or _new_seller(request))
    if not form.errors:
        with form.sending():
            try:
                follows = request.billing.call(PREVIEW_SELLER, body=seller)
            except RequestRefused as refusal:
                if not refusal.fields:
                    raise
                _explain_refusal(request, refusal)
                return _render(request, found)
            seen = sha256(json.dumps([seller, follows], sort_keys=True).encode()).hexdigest()
            if found.invoiced_here and form.values.get("seen") != seen:
                is_settled = any(map(seller.get, ("vat_number", "tax_number", "charges_no_tax")))
                return _render(request, found, follows, seen=seen, is_tax_settled=is_settled)
            request.billing.call(PUT_SELLER, body=seller)
            request.announce("invoices")
            return request.redirect("/today", request.locale.text("seller_saved"))
    return _render(request, found)


def _new_seller(request: RequestContext) -> Seller:
    profile = request.profile
    known = {"name": profile.company, "country": profile.country or "CH", "payment_days": 30, "accounts": {}}
    return read(Seller, dict.fromkeys((*_REQUIRED, *_OPTIONAL), "") | known)


def _has_ibans(country: str) -> bool:
    return any("bban" in properties for _, properties in numdb.get("iban").info(country))


def _list_currencies(request: RequestContext, seller: Seller) -> list[str]:
    """The currencies that have a field for an IBAN."""
    country = request.form.values.get("country", seller.country)
    own = request.profile.currency if _has_ibans(country) else ""
    usual = ("CHF", "EUR") if country in SWISS else ()
    typed = (name for name, value in request.form.values.items() if value)
    sent = (name[5:] for name in typed if re.fullmatch("iban_[A-Z]{3}", name))
    return list(dict.fromkeys(filter(None, [own, *usual, *seller.accounts, *sent])))


def _list_rates(seller: Seller) -> list[tuple[str, str]]:
    """The form's VAT rows as (start date, percentage), with an empty last row for adding a rate."""
    rates = dict(seller).get("vat_rates", ())
    return [*((one["since"].replace(str(ALWAYS), ""), one["percent"]) for one in rates), ("", "")]


def _read_rates(request: RequestContext, before: Seller) -> list[dict[str, str]]:
    form, rates = request.form, dict[str, str]()
    for row in range(len(_list_rates(before))):
        day = form.read(f"since_{row}", read_date, required=bool(rates and form.values.get(f"rate_{row}")))
        if (percent := form.percent(f"rate_{row}", required=day is not None)) is None:
            continue
        if (since := str(day or ALWAYS)) in rates or not 0 <= percent < 100 or percent != round(percent, 2):
            form.refuse(f"rate_{row}", "wrong_vat_rate")
        rates[since] = f"{percent.normalize():f}"
    return [{"since": since, "percent": percent} for since, percent in rates.items()]


def _read_seller(request: RequestContext, before: Seller) -> dict[str, Any]:
    """Reads the seller from the form. Details that have no field keep their values from `before`."""
    form = request.form
    seller = dict(before) | {name: form.text(name) for name in _REQUIRED}
    seller |= {name: form.text(name, required=False) for name in _OPTIONAL}
    seller["payment_instructions"] = form.text("payment_instructions", 500, required=False)
    seller["charges_no_tax"] = bool(form.values.get("charges_no_tax"))
    seller["country"] = form.choice("country", list(country_names(request.locale.language)))
    seller["payment_days"] = form.number("payment_days", 0, 365)
    accounts = {one: form.text(f"iban_{one}", required=False) for one in _list_currencies(request, before)}
    currency = form.text("other_currency", required=False).upper()
    other = form.text("other_iban", required=bool(currency))
    if other and (not re.fullmatch("[A-Z]{3}", currency) or accounts.get(currency)):
        form.refuse("other_currency", "wrong_currency")
    elif other:
        accounts[currency] = other
    seller["accounts"] = {one: number for one, number in accounts.items() if number}
    if rates := _read_rates(request, before):
        seller["vat_rates"] = rates
    elif "rate_0" in form.values and (seller.get("vat_rates") or seller["country"] != before.country):
        seller.pop("vat_rates", None)  # billing knows the Swiss rates
    return seller


def _explain_refusal(request: RequestContext, refusal: RequestRefused) -> None:
    form = request.form
    for name in refusal.fields:
        if name.isupper():  # billing names an account by its currency
            field = f"iban_{name}" if form.values.get(f"iban_{name}", "").strip() else "other_iban"
            # Billing refuses a valid IBAN only if it is a QR-IBAN for another currency than CHF.
            form.refuse(field, "wrong_qr_iban" if iban.is_valid(form.values.get(field, "")) else "wrong_iban")
        elif name in form.values:
            form.refuse(name, f"wrong_{name}" if name in _EXPLAINED else "wrong_text")
        else:
            form.errors[""] = describe_refusal(refusal, request.locale)


def _render(
    request: RequestContext,
    found: SellerResponse,
    follows: SellerPreviewResponse | None = None,
    **values: Any,
) -> Response:
    seller = found.seller or _new_seller(request)
    country = request.form.values.get("country", seller.country)
    return request.render(
        "seller.html",
        country=country,
        has_vat=country not in SALES_TAX,
        has_ibans=_has_ibans(country),
        has_states=has_states(country),
        found=found,
        history=request.billing.call(LIST_IBAN_CHANGES),
        seller=seller,
        currencies=_list_currencies(request, seller),
        rates=_list_rates(seller),
        guide=_GUIDE,
        countries=country_names(request.locale.language),
        follows=follows,
        **values,
    )
