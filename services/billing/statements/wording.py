"""The translations for statements, and the text that describes a credit on a statement."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from garant.choices import Language
from garant.money import Amount
from services.billing.invoices.documents.document import describe_credit, invoice_locale
from services.billing.invoices.draft import InvoiceLine
from shared.locales.locale import Locale, read_translations
from shared.terms.credit_periods import split_credit_id


@cache
def statement_locale(language: Language) -> Locale:
    """Returns the statements' locale. It includes the invoice texts, so credits are named as on invoices."""
    own = read_translations("services.billing.statements", "locales", language)
    return Locale(language, invoice_locale(language).translations | own)


def name_credit(
    credit: str, calculation: Mapping[str, Any], currency: str, locale: Locale, zone: str
) -> tuple[str, str]:
    """Returns two texts for a credit, worded as on an invoice: what it is for, and what share of the fee it
    is. For a goodwill credit, the second text gives the reasons instead, which invoices leave out."""
    # The statement's tables have the uptime and the downtime. Repeat the uptime only where it would mislead.
    is_misleading = calculation.get("in_longer_cuts_ms") or "as_of" in calculation
    left_out = ("down_ms",) if is_misleading else ("uptime_percent", "down_ms")
    calculation = {name: one for name, one in calculation.items() if name not in left_out}
    _, cause, period = split_credit_id(credit)
    line = InvoiceLine("deduction", Amount(0), credit=credit, cause=cause, period=period)
    name, how = describe_credit(line, {"calculation": calculation}, locale, currency, zone)
    if cause == "goodwill":
        how = calculation.get("reason", "")
        if reason := calculation.get("withdrawal_reason"):
            how += f" · {locale.text('goodwill_withdrawn', reason=reason)}"
        how = " ".join(how.split())
    return name, how
