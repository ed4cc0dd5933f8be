"""The history of the seller's IBANs and payment instructions: a change of either can divert money."""

from __future__ import annotations

from sqlalchemy import Connection, insert, select
from stdnum import iban

from garant.client.billing.seller import Seller
from services.billing.tables import activity, iban_changes
from shared.activity.store import activity_row
from shared.database import insert_missing, lock_name

IBAN_LOCK = "seller/ibans"


def record_ibans(
    connection: Connection, seller: Seller, now: int, *, in_file: bool, author: str | None = None
) -> None:
    """Records each IBAN that differs from the last known one, and marks an alert as due. If none is recorded
    yet, IBANs from a settings file cause no alert: they may have been in use since before an upgrade."""
    lock_name(connection, IBAN_LOCK)
    history = connection.execute(select(iban_changes).order_by(iban_changes.c.sequence))
    before = {row.currency: row.new for row in history}
    after = {currency: iban.compact(number) for currency, number in seller.accounts.items()}
    if seller.payment_instructions:
        after[""] = seller.payment_instructions  # the instructions apply to every currency
    is_news = bool(before) or not in_file
    made = insert(iban_changes).values(at=now, author=author, source="file" if in_file else "database")
    for currency in sorted(before | after):
        if (old := before.get(currency)) != (new := after.get(currency)):
            connection.execute(
                made.values(currency=currency, old=old, new=new, email_due=is_news, chat_due=is_news)
            )
            if is_news:
                fields = {"author": author, "currency": currency}
                action = "seller.iban_changed" if currency else "seller.instructions_changed"
                row = activity_row(f"{currency} {new}", now, now, action, fields)
                insert_missing(connection, activity, [row])
