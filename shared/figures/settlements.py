"""Names the invoices, credit notes and other systems' documents that have settled a credit."""

from collections import defaultdict
from decimal import Decimal

from garant.client.billing.credits import CreditRecordResponse
from garant.client.billing.portal import OwnCreditRecord
from shared.figures.late_wording import late_locale
from shared.locales.locale import Locale


def word_settlements(locale: Locale, record: CreditRecordResponse | OwnCreditRecord) -> str:
    """Names each document that settled a part of the credit. A voided invoice's entries cancel out."""
    sums, text = defaultdict[tuple[str, str], Decimal](Decimal), late_locale(locale.language).text
    for entry in record.entries:
        for kind in ("invoice", "document", "credit_note"):
            if number := getattr(entry, kind):
                sums[kind, number] -= Decimal(entry.amount)
    parts = [(kind, number, amount) for (kind, number), amount in sums.items()]
    parts.append(("excess", "", sum(sums.values()) - Decimal(record.granted)))  # the credit was lowered later
    return " ".join(
        text(f"settled_{kind}", number=number, amount=locale.money(str(amount), record.currency))
        for kind, number, amount in parts
        if amount > 0
    )
