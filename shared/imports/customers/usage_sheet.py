"""Reads a sheet of usage fees, finds the subscription of each row, and sends the rows to billing."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from datetime import date

from msgspec import Struct

from garant.client import ServiceClient
from garant.client.billing.customers import LIST_CUSTOMERS
from garant.client.billing.imports import GET_IMPORT_SETTINGS
from garant.client.billing.subscriptions import GET_REGION, LIST_SUBSCRIPTIONS, SubscriptionResponse
from garant.client.billing.usage import ENTER_USAGE, EnteredFee
from garant.money import Amount, format_amount
from shared.calendar import next_month
from shared.imports.customers.columns import COLUMNS
from shared.user_input.dates import find_date_order, read_sheet_month
from shared.user_input.errors import AmbiguousValue, TableUnreadable, TooManyDecimals, UnreadableValue
from shared.user_input.numbers import find_currency, find_decimal_mark, is_number, read_currency
from shared.user_input.sheets.amounts import Separator, read_sheet_amount
from shared.user_input.sheets.column_choices import decide_columns
from shared.user_input.sheets.headers import in_any_order
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.user_input.sheets.tables import read_grid
from shared.user_input.words import fold_text

_NAMING = ("subscription", "account", "name")
_HEADERS = {name: ", ".join(COLUMNS[name]) for name in (*_NAMING, "currency")} | {
    "product": "product name, Produkt, Produktname, produit, nom du produit, prodotto, nome del prodotto, "
    "service, service name, Dienst, servizio",
    "month": "month of usage, period, Monat, Periode, Zeitraum, mois, période, mese, periodo, usage period, "
    "Nutzungsmonat, Leistungsmonat, Leistungszeitraum, mois d’utilisation, mese di utilizzo, billing month, "
    "billing period, Abrechnungsmonat, Abrechnungszeitraum, mois de facturation, période de facturation, "
    "mese di fatturazione",
    # Neither "usage", which may be a quantity, nor "total", which may include VAT.
    "amount": "net amount, net, amount ex-VAT, amount excl-VAT, usage fee ex-VAT, usage fee, usage fees, "
    "usage charge, fee, charge, cost, Betrag, Netto Betrag, netto, Betrag exkl-MWST, Nutzungsgebühr, "
    "montant, montant net, montant HT, frais d’utilisation, importo, importo netto, costi di utilizzo",
}
_HEADERS["name"] += ", client name, nom du client, nome del cliente"
_COLUMNS = {name: in_any_order(headers) for name, headers in _HEADERS.items()}
_ROWS_PER_REQUEST = 500


class UsageRow(Struct):
    """A row of the usage sheet. `problem` is a key of `USAGE_PROBLEMS`, an English sentence about a malformed
    row, or a cell's error. `fee` is billing's answer. `rounded_from` is the typed amount, if it was
    rounded."""

    line: int
    label: str
    problem: str | UnreadableValue | None
    body: dict[str, str] = {}
    fee: EnteredFee | None = None
    rounded_from: str = ""


class UsageRows(list[UsageRow]):
    """The rows of a sheet, with the headers of the columns that are not read."""

    ignored_columns: Sequence[str] = ()


def preview_usage(
    data: bytes,
    billing: ServiceClient,
    separator: Separator | None = None,
    columns: Mapping[str, str] | None = None,
    hidden_rows: HiddenRows | None = None,
) -> UsageRows:
    """Reads a CSV or xlsx file, and returns each row with its problem or with billing's dry-run result.
    `columns` maps a header to a column name, or to "" to ignore it. Raises TableUnreadable,
    ColumnsUndecided or HiddenRowsUndecided."""
    grid = read_grid(data, _COLUMNS, required=("month", "amount"), hidden_rows=hidden_rows)
    known = _Subscriptions(billing)

    def may_matter(_header: str, cells: Sequence[str]) -> bool:
        return any(_is_figure(cell) or known.is_product(cell) or _is_month(cell) for cell in cells)

    required = ["month"], ["amount"], _NAMING
    table = decide_columns(
        grid,
        _COLUMNS,
        columns or {},
        may_matter,
        required=required,
        unique=["amount", "month"],
        fits={"product": known.is_product},
    )
    if not table.rows:
        raise TableUnreadable("has no rows below its header; add the usage fees")
    zone, country = billing.call(GET_IMPORT_SETTINGS).zone, billing.call(GET_REGION).country
    mark, order = find_decimal_mark(table.column("amount")), find_date_order(table.column("month"))

    def read(cells: dict[str, str], row: UsageRow) -> str | None:
        month, typed = read_sheet_month(cells["month"], zone, order), cells["amount"]
        if not re.search(r"\d", typed) and (find_currency(typed) or not typed.strip("-–—")):
            typed = re.sub("[-–—]+", "0", typed)  # accountants write 0 as "-" or "CHF -"
        if len(found := known.find(cells, month)) != 1:
            return "several" if found else "unknown"
        currency = found[0].currency
        for named in (find_currency(typed), cells.get("currency") and read_currency(cells["currency"])):
            if named and named != currency:
                raise UnreadableValue("currency", typed, f"is in {named}; give the amount in {currency}")
        try:
            amount = read_sheet_amount(typed, mark, currency, country, separator)
        except TooManyDecimals as error:
            amount, row.rounded_from = Amount(error.rounded), typed
        if not 0 <= amount < 10**14:
            raise UnreadableValue(
                "amount", typed, "is negative or too large; give the month's whole usage fee"
            )
        row.body = {
            "subscription": found[0].subscription,
            "month": f"{month:%Y-%m}",
            "amount": format_amount(amount),
        }
        return None

    rows = UsageRows()
    rows.ignored_columns = table.ignored_columns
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
    """Sends `rows`, which must be valid, to billing and stores the answer in each. It is safe to repeat."""
    for start in range(0, len(rows), _ROWS_PER_REQUEST):
        some = rows[start : start + _ROWS_PER_REQUEST]
        answer = billing.call(ENTER_USAGE, body={"rows": [row.body for row in some], "dry_run": dry_run})
        for row, fee in zip(some, answer.rows, strict=True):
            row.fee, row.problem = fee, fee.problem


def _is_month(cell: str) -> bool:
    try:
        return bool(read_sheet_month(cell, "UTC", None))
    except UnreadableValue as error:
        return isinstance(error, AmbiguousValue)


def _is_figure(cell: str) -> bool:
    """Whether the cell is a number, perhaps with a currency or a unit: 85, CHF 85.00 or 5000 GB."""
    found = re.search(r"\d(.*\d)?", cell)
    return bool(found and (is_number(cell[: found.end()]) or (find_currency(cell) and is_number(found[0]))))


class _Subscriptions:
    """An index of all subscriptions by ID, by product, and by their customer's ID or name."""

    def __init__(self, billing: ServiceClient) -> None:
        names = {one.account: one.name for one in billing.read_all(LIST_CUSTOMERS)}
        self._by_id = {one.subscription: one for one in billing.read_all(LIST_SUBSCRIPTIONS)}
        self._ids = defaultdict[tuple[str, str], set[str]](set)
        for id, one in self._by_id.items():
            customer = [("account", one.account), ("account", names.get(one.account, ""))]
            products = [("product", name) for name in ([one.product] if one.product else one.targets)]
            for column, text in (("subscription", id), *products, *customer):
                self._ids[column, fold_text(text)].add(id)

    def is_product(self, cell: str) -> bool:
        return bool(self._ids.get(("product", fold_text(cell))))

    def find(self, cells: dict[str, str], month: date) -> list[SubscriptionResponse]:
        """The subscriptions that match all cells and are in service in `month`. If some match but none is in
        service then, one of them is returned anyway."""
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
