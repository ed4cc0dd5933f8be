"""Words billing's open items (amounts to settle by hand) for Today, the customer's page and their list."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from urllib.parse import quote

from garant.client import quote_path
from garant.client.billing.open_items import KINDS_WITH_VAT, OpenItem
from garant.money import parse_amount
from services.console.staff.request import RequestContext
from services.console.staff.task import Task


def open_item_tasks(request: RequestContext, items: Sequence[OpenItem]) -> list[Task]:
    """Returns a task for each item. Its title says what to do, and its detail says why. It links to the
    invoice or credit on whose page the item is settled, or else to the form that records it as settled."""
    names = request.pickers["subscriptions"].read_names(one.subscription for one in items)
    return [_describe(request, one, names[one.subscription]) for one in items]


def _describe(request: RequestContext, item: OpenItem, name: str) -> Task:
    locale, is_owed = request.locale, item.amount.startswith("-")
    action, url = (
        "charge" if is_owed else "refund",
        f"/invoices/open-items?account={quote_path(item.account)}",
    )
    invoice = f"/invoices/{quote_path(item.document or '')}"
    if item.kind == "credit":
        action, url = "reclaim" if is_owed else "refund", f"/credits/{quote(item.item, safe='/:')}"
    elif item.kind == "invoice-after-end":
        action, url = "void", f"{invoice}?after_end=true"
    elif item.kind == "not-invoiced" and is_owed and not (item.reason or parse_amount(item.settled)):
        action, url = "replace", invoice
    elif item.kind == "refund-if-paid" and not is_owed:
        action = "refund_if_paid"
    amount = locale.money(item.amount.removeprefix("-"), item.currency)
    amount = locale.text("item_with_vat" if item.kind in KINDS_WITH_VAT else "item_plus_vat", amount=amount)
    day = item.first_day and locale.short_day(item.first_day)
    why = locale.text(f"item_why_{item.reason or item.kind}", number=item.document, day=day)
    if parse_amount(item.settled):  # the first reason may no longer hold
        why = locale.text(
            "item_difference", amount=locale.money(item.settled.removeprefix("-"), item.currency)
        )
    details = [name, why]
    if item.first_day and item.end:
        details.insert(1, f"{locale.short_day(item.first_day)} – {locale.short_day(item.end - timedelta(1))}")
    title = locale.text(f"item_do_{action}", amount=amount)
    return Task("invoices", title, url, " · ".join(details), id=item.item)
