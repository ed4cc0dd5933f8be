"""Recognises a header by its words, such as "MRR (ex VAT)" or "Xero account no."."""

from __future__ import annotations

import re

from garant.client.fields import ID
from shared.imports.customers.columns import COLUMNS, FALLBACK_HEADERS, LOOSE_HEADERS, TERMS, WORDED_HEADERS
from shared.imports.customers.period_prices import guess_period_price
from shared.user_input.sheets.headers import KnownColumns

_ASIDES = re.compile(
    r"(\b(ex|ex[ck]l?|excluding|before|net of|plus|ohne|zzgl|hors|senza)\W{1,3}|\+ ?)"
    r"(vat|gst|tax(es)?|mwst|ust|tva|iva)\b\.?|[()\[\],_]|"
    r"\b(iva esclusa|net|our|current|agreed|main|primary|key|xero|quickbooks|sage|datev|bexio|crm|erp)\b",
    re.IGNORECASE,
)
"""Matches the words that do not change a header's meaning, such as "ex VAT". Any other word may change it, as
in "MRR (inc VAT)" or "Bank account no."."""
_HEADERS = (COLUMNS, FALLBACK_HEADERS, LOOSE_HEADERS, WORDED_HEADERS)
_KNOWN = KnownColumns(
    {name: [word for one in _HEADERS for word in one.get(name, ())] for name in WORDED_HEADERS}
)


def drop_asides(header: str) -> str:
    """Strips irrelevant words from a header: "Current price (EUR, ex VAT)" becomes "price EUR"."""
    return " ".join(_ASIDES.sub(" ", header).split())


def guess_by_words(header: str, values: list[str]) -> str:
    """The field that a header names, if the column's `values` fit it; otherwise ""."""
    words = drop_asides(header)
    name = next((one.name for one in _KNOWN.match_all([words])), "") or guess_period_price(words)
    if name == "contacts" and "@" not in "".join(values):
        name = "contact_name"
    fits = {
        "account": all(re.fullmatch(ID, one) for one in values) and re.search(r"\d", "".join(values)),
        "term": KnownColumns(TERMS).count([one for one in values if one[0].isalpha()]),
    }
    return name if fits.get(name, values) else ""
