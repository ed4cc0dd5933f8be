"""Reads a sheet of usage fees, finds the subscription of each row, and sends the rows to billing."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from datetime import date, timedelta
from typing import get_args

from msgspec import Struct

from garant.client import ServiceClient
from garant.client.billing.customers import LIST_CUSTOMERS
from garant.client.billing.subscriptions import GET_REGION, LIST_SUBSCRIPTIONS, SubscriptionResponse
from garant.client.billing.usage import ENTER_USAGE, EnteredFee
from garant.money import format_amount
from shared.calendar import month_of, next_month
from shared.customer_import.columns import COLUMNS
from shared.user_input.dates import DateOrder, find_date_order, read_date, read_month
from shared.user_input.errors import TableUnreadable, UnreadableValue
from shared.user_input.numbers import find_currency, find_decimal_mark, read_currency
from shared.user_input.sheets.amounts import Separator, read_sheet_amount
from shared.user_input.sheets.tables import read_table
from shared.user_input.words import fold_text

_NAMING = ("subscription", "account", "name")
_COLUMNS = {name: COLUMNS[name] for name in (*_NAMING, "currency")} | {
    "product": ("product name", "Produkt", "produit", "prodotto"),
    "month": ("usage month", "period", "Monat", "Periode", "Zeitraum", "mois", "période", "mese", "periodo"),
    # Neither "usage", which may be a quantity, nor "total", which may include VAT.
    "amount": (
        *("net amount", "net", "amount (ex VAT)", "usage fee (ex VAT)"),
        *("usage fee", "usage fees", "usage charge", "fee", "charge", "cost", "Betrag"),
        *("Nutzungsgebühr", "montant", "frais d’utilisation", "importo", "costi di utilizzo"),
    ),
}
_ROWS_PER_REQUEST = 500


class UsageRow(Struct):
    """A row of the sheet. `problem` is a key of `USAGE_PROBLEMS`, an English sentence about a broken row, or
    the error of a cell. `fee` is billing's answer."""

    line: int
    label: str
    problem: str | UnreadableValue | None
    body: dict[str, str] = {}
    fee: EnteredFee | None = None


def preview_usage(data: bytes, billing: ServiceClient, separator: Separator | None = None) -> list[UsageRow]:
    """The rows of a CSV or xlsx file, each with its problem or with what it would change. Raises
    TableUnreadable."""
    table = read_table(data, _COLUMNS, required=("month", "amount"))
    if not set(_NAMING) & set(table.columns):
        raise TableUnreadable("has no column subscription or customer; add one")
    if len(amounts := table.headers["amount"]) > 1:
        raise TableUnreadable(
            f"has several columns of amounts ({', '.join(amounts)}); keep only the usage fee"
        )
    if not table.rows:
        raise TableUnreadable("has no rows below its header; add the usage fees")
    known, country = _Subscriptions(billing), billing.call(GET_REGION).country
    mark, order = find_decimal_mark(table.column("amount")), find_date_order(table.column("month"))

    def read(cells: dict[str, str], row: UsageRow) -> str | None:
        month, typed = _read_month(cells["month"], order), cells["amount"]
        if len(found := known.find(cells, month)) != 1:
            return "several" if found else "unknown"
        currency = found[0].currency
        for named in (find_currency(typed), cells.get("currency") and read_currency(cells["currency"])):
            if named and named != currency:
                raise UnreadableValue("currency", typed, f"is in {named}; give the amount in {currency}")
        if not 0 <= (amount := read_sheet_amount(typed, mark, currency, country, separator)) < 10**14:
            raise UnreadableValue(
                "amount", typed, "is negative or too large; give the month's whole usage fee"
            )
        row.body = {
            "subscription": found[0].subscription,
            "month": f"{month:%Y-%m}",
            "amount": format_amount(amount),
        }
        return None

    rows = []
    for one in table.rows:
        label = ", ".join(filter(None, map(one.cells.get, (*_NAMING, "product", "month"))))
        rows.append(row := UsageRow(one.line, label, one.problem))
        try:
            row.problem = row.problem or read(one.cells, row)
        except UnreadableValue as error:
            row.problem = error
    counts = Counter((row.body["subscription"], row.body["month"]) for row in rows if row.body)
    for row in rows:
        if row.body and counts[row.body["subscription"], row.body["month"]] > 1:
            row.problem = "twice"
    send_usage([row for row in rows if not row.problem], billing, dry_run=True)
    return rows


def send_usage(rows: Sequence[UsageRow], billing: ServiceClient, *, dry_run: bool = False) -> None:
    """Sends rows without a problem, and notes billing's answer in each. It is safe to send them again."""
    for start in range(0, len(rows), _ROWS_PER_REQUEST):
        some = rows[start : start + _ROWS_PER_REQUEST]
        answer = billing.call(ENTER_USAGE, body={"rows": [row.body for row in some], "dry_run": dry_run})
        for row, fee in zip(some, answer.rows, strict=True):
            row.fee, row.problem = fee, fee.problem


def _read_month(text: str, order: DateOrder | None) -> date:
    """Spreadsheets store a typed month as its first date, and accountants write its last."""
    for one in [order] if order else get_args(DateOrder):  # 01/11/2026 begins a month in only one order
        with suppress(UnreadableValue):
            day = read_date(text, order=one)
            if 1 in (day.day, (day + timedelta(days=1)).day):
                return month_of(day)
    # In a column of months, Excel's "Aug-28" is no day. Billing refuses a month outside the service.
    return read_month(re.sub(r"^([^\W\d]{3,5})-(\d\d)$", r"\1 20\2", text))


class _Subscriptions:
    """All subscriptions, by what a cell may call them. A customer goes by its id or its name."""

    def __init__(self, billing: ServiceClient) -> None:
        names = {one.account: one.name for one in billing.read_all(LIST_CUSTOMERS)}
        self._by_id = {one.subscription: one for one in billing.read_all(LIST_SUBSCRIPTIONS)}
        self._ids = defaultdict[tuple[str, str], set[str]](set)
        for id, one in self._by_id.items():
            customer = [("account", one.account), ("account", names.get(one.account, ""))]
            products = [("product", name) for name in ([one.product] if one.product else one.targets)]
            for column, text in (("subscription", id), *products, *customer):
                self._ids[column, fold_text(text)].add(id)

    def find(self, cells: dict[str, str], month: date) -> list[SubscriptionResponse]:
        """The subscriptions that fit all cells; of several, those in service in `month`."""
        named = {column: cells.get(column) for column in ("subscription", "account", "product")}
        named["account"] = named["account"] or cells.get("name")
        if not (named["subscription"] or named["account"]):
            return []
        exact = self._by_id.get(named["subscription"] or "")
        if exact and not exact.product:
            del named["product"]
        ids = set.intersection(
            *(self._ids[column, fold_text(text)] for column, text in named.items() if text)
        )
        found = [self._by_id[id] for id in ids if exact is None or id == exact.subscription]
        end = next_month(month)
        return [one for one in found if max(one.starts_on, month) < min(one.ends_on or end, end)] or found[:1]
