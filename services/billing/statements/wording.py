"""The languages of statements, and a credit in their words."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from garant.money import Amount
from services.billing.invoices.documents.document import describe_credit, invoice_locale
from services.billing.invoices.draft import InvoiceLine
from shared.locales.locale import Language, Locale, read_translations
from shared.terms.credit_periods import split_credit_id


@cache
def statement_locale(language: Language) -> Locale:
    """With the texts of invoices, so that a credit has the same name on both."""
    own = read_translations("services.billing.statements", "locales", language)
    return Locale(language, invoice_locale(language).translations | own)


def name_credit(
    credit: str, calculation: Mapping[str, Any], currency: str, locale: Locale, zone: str
) -> tuple[str, str]:
    """What the credit with this id is for, and how much of the fee it is, as an invoice says it. Goodwill
    has its reasons instead, which invoices leave out."""
    # A correction that leaves the amount as it is makes no revision, so these two may be out of date.
    calculation = {
        name: one for name, one in calculation.items() if name not in ("uptime_percent", "down_ms")
    }
    _, cause, period = split_credit_id(credit)
    line = InvoiceLine("deduction", Amount(0), credit=credit, cause=cause, period=period)
    name, how = describe_credit(line, {"calculation": calculation}, locale, currency, zone)
    if cause == "goodwill":
        how = calculation.get("reason", "")
        if reason := calculation.get("withdrawal_reason"):
            how += f" · {locale.text('goodwill_withdrawn', reason=reason)}"
        how = " ".join(how.split())
    return name, how
