"""The page with the seller: who sends the invoices. It shows what follows before it saves."""

from __future__ import annotations

import json
import re
from hashlib import sha256
from typing import Any

from fastapi.responses import Response

from services.console.screens.customers.screen import unless_missing
from services.console.staff.request import RequestContext, StaffRequest
from shared.contracts.billing.seller import (
    GET_SELLER,
    LIST_IBAN_CHANGES,
    PREVIEW_SELLER,
    PUT_SELLER,
    Seller,
    SellerPreviewResponse,
    SellerResponse,
)
from shared.contracts.client import RequestRefused
from shared.contracts.reading import read
from shared.user_input.countries import country_names

_REQUIRED = ("name", "postal_code", "town")
_OPTIONAL = (
    *("street", "building_number", "vat_number", "email", "phone", "website"),
    *("invoice_prefix", "reference_prefix"),
)
_EXPLAINED = ("vat_number", "email", "invoice_prefix", "reference_prefix")
"""What has a text of its own for a value that billing refuses."""
_CURRENCIES = ("CHF", "EUR")
"""Those that always have a field."""
_NEW = read(
    Seller,
    dict.fromkeys((*_REQUIRED, *_OPTIONAL), "") | {"country": "CH", "payment_days": 30, "accounts": {}},
)


def show_seller(request: StaffRequest) -> Response:
    """The form; only the values where a file has the seller."""
    return _render(request, request.billing.call(GET_SELLER))


def save_seller(request: StaffRequest) -> Response:
    """Shows the invoices and emails that follow, and saves the seller once somebody has seen those."""
    found, form = request.billing.call(GET_SELLER), request.form
    seller = _read_seller(request, found.seller or _NEW)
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
            if form.values.get("seen") != seen:
                return _render(request, found, follows, seen=seen, has_vat=seller["vat_number"])
            request.billing.call(PUT_SELLER, body=seller)
            request.announce("invoices")
            return request.redirect("/today", request.locale.text("seller_saved"))
    return _render(request, found)


def _list_currencies(seller: Seller) -> list[str]:
    return list(dict.fromkeys([*_CURRENCIES, *seller.accounts]))


def _read_seller(request: RequestContext, before: Seller) -> dict[str, Any]:
    """What was typed. What the form has no field for, such as the rates of VAT, stays as it was `before`."""
    form = request.form
    seller = dict(before) | {name: form.text(name) for name in _REQUIRED}
    seller |= {name: form.text(name, required=False) for name in _OPTIONAL}
    seller["country"] = form.choice("country", list(country_names(request.locale.language)))
    seller["payment_days"] = form.number("payment_days", 0, 365)
    accounts = {one: form.text(f"iban_{one}", required=False) for one in _list_currencies(before)}
    currency = form.text("other_currency", required=False).upper()
    other = form.text("other_iban", required=bool(currency))
    if other and (not re.fullmatch("[A-Z]{3}", currency) or accounts.get(currency)):
        form.refuse("other_currency", "wrong_currency")
    elif other:
        accounts[currency] = other
    seller["accounts"] = {one: number for one, number in accounts.items() if number}
    if not seller["accounts"] and not other:
        form.refuse("iban_CHF", "iban_needed")
    return seller


def _explain_refusal(request: RequestContext, refusal: RequestRefused) -> None:
    form = request.form
    for name in refusal.fields:
        if name.isupper():  # billing names an account by its currency
            field = f"iban_{name}" if form.values.get(f"iban_{name}", "").strip() else "other_iban"
            wrong = "wrong_swiss_iban" if name in _CURRENCIES else "wrong_iban"
            form.refuse(field, "wrong_qr_iban" if "a QR-IBAN is for CHF" in refusal.fields[name] else wrong)
        elif name in form.values:
            form.refuse(name, f"wrong_{name}" if name in _EXPLAINED else "wrong_text")
        else:
            form.errors[""] = str(refusal)


def _render(
    request: RequestContext,
    found: SellerResponse,
    follows: SellerPreviewResponse | None = None,
    **values: Any,
) -> Response:
    seller = found.seller or _NEW
    history = unless_missing(lambda: request.billing.call(LIST_IBAN_CHANGES)) or []  # billing may be older
    return request.render(
        "seller.html",
        found=found,
        history=history,
        seller=seller,
        currencies=_list_currencies(seller),
        countries=country_names(request.locale.language),
        follows=follows,
        **values,
    )
