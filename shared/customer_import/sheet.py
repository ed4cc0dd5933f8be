"""Reads the file of a customer import, and checks what can be checked without asking a service."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from msgspec import Struct, structs

from shared.contracts.fields import ID
from shared.customer_import.columns import COLUMNS, DEPLOYMENTS, LENGTH_HEADERS, PLAN_COLUMN, TERMS
from shared.customer_import.findings import Finding, finding
from shared.events.subscriptions import MAX_PLAN
from shared.money import format_amount
from shared.user_input.addresses import NamedAddress, read_addresses
from shared.user_input.countries import read_country
from shared.user_input.dates import DateOrder, find_date_order, read_date
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.headers import KnownColumns
from shared.user_input.numbers import (
    DecimalMark,
    find_currency,
    find_decimal_mark,
    read_amount,
    read_currency,
)
from shared.user_input.tables import Row, Table, read_table
from shared.user_input.words import nearest, read_choice, read_language

MAX_CONTACTS = 100
"""In one row."""

_ID = re.compile(ID)
_DATE_COLUMNS = ("starts_on", "ends_on", "invoice_from")
_INVOICED_COLUMNS = ("price", "currency", "term", *_DATE_COLUMNS)
"""These decide what a customer pays, so a warning is not enough where two headers could mean one."""
_LENGTH = re.compile(
    r"(?!1 ?m)\d|unbe(frist|stimmt)|unlimited|indefinite|open.ended|ind[eé]termin|illimit", re.IGNORECASE
)
"""How "12 months" or "unbefristet" begins. A contract of one month can only be billed monthly."""
_OTHER_PERIOD = re.compile(
    r"(quart(er|al)|(viertel|halb)j|(tri|se)mestr|semi.?annual|half.?year)\w*", re.IGNORECASE
)
"""Billing periods that we do not offer."""
_MAX_PRICE = 10**14
_MAX_TEXT = 300


class SheetRow(Struct, frozen=True):
    """A row of the file. `values` has its cells that are not empty, as billing takes them, and `empty` names
    the others. `targets` is the cell as it was typed."""

    line: int
    subscription: str
    values: dict[str, Any]
    empty: frozenset[str] = frozenset()
    problems: tuple[Finding, ...] = ()
    repeats: int | None = None
    """The line of an earlier row that is the same."""


class Sheet(Struct, frozen=True):
    """The rows of a file, and `warnings` about its columns."""

    rows: list[SheetRow]
    warnings: list[Finding]


def read_sheet(data: bytes, has_plans: Callable[[], bool] = lambda: False) -> Sheet:
    """Reads a CSV or xlsx file. A column for the plan is read only if the terms have any, which `has_plans`
    is asked only then. Raises TableUnreadable."""
    table = read_table(data, COLUMNS, required=("subscription",))
    plan = PLAN_COLUMN if KnownColumns(PLAN_COLUMN).count(table.ignored_columns) and has_plans() else {}
    lengths = _find_contract_lengths(table)
    periods = [] if lengths else _find_unknown_periods(table)
    if plan or lengths or periods:
        columns = COLUMNS | plan | {"term": (*COLUMNS["term"], *periods)}
        table = read_table(data, columns, required=("subscription",), skip=lengths)
    readers = _choose_readers(table)
    rows = _mark_duplicates([_read_row(row, table, readers) for row in table.rows])
    return Sheet(rows, list(_warn_of_columns(table, lengths)))


def _find_contract_lengths(table: Table) -> list[str]:
    """The headers that look like the billing period's, but have values such as "12 months" below them."""
    headers = table.headers.get("term", ())
    if len(headers) < 2:  # it is the billing period, unless another column is
        return []
    known = KnownColumns({"term": LENGTH_HEADERS})
    rows = [(row.cells["term"], *row.alternatives.get("term", ())) for row in table.rows if not row.problem]
    return [
        header
        for place, header in enumerate(headers)
        if known.count([header]) and any(_LENGTH.match(cells[place]) for cells in rows)
    ]


def _find_unknown_periods(table: Table) -> list[str]:
    """The unknown headers above values such as "monthly", if no header clearly names the billing period. They
    may be about notice or reports, so they can contradict the period but never set it."""
    headers, known = table.headers.get("term", ()), KnownColumns({"term": LENGTH_HEADERS})
    if not headers or not all(known.count([header]) for header in headers):
        return []
    return [header for header, cells in table.samples.items() if all(map(_is_period, cells))]


def _is_period(text: str) -> bool:
    try:
        return bool(_OTHER_PERIOD.fullmatch(text) or read_choice(text, TERMS))
    except UnreadableValue:
        return False


def _warn_of_columns(table: Table, lengths: list[str]) -> Iterator[Finding]:
    plan_headers = KnownColumns(PLAN_COLUMN)
    passed_over = {header: name for name, headers in table.headers.items() for header in headers[1:]}
    absent = {
        word: name
        for name in COLUMNS
        if name not in table.columns
        for word in (name, *(one for one in COLUMNS[name] if len(one) > 5))  # short words resemble anything
    }
    for header in table.ignored_columns:
        if header in lengths:
            yield finding("contract_length", header=header)
        elif name := passed_over.get(header):
            yield finding("second_column", name, header=header, chosen=table.headers[name][0])
        elif "plan" not in table.columns and plan_headers.count([header]):
            yield finding("no_plans", header=header)
        elif close := nearest(header, absent):
            yield finding("misspelled_column", header=header, nearest=absent[close])
        else:
            yield finding("ignored_column", header=header)
    if typed := next(filter(_LENGTH.match, table.column("term")), None):
        yield finding("length_as_period", header=table.headers["term"][0], typed=typed)


def read_id(text: str) -> str:
    """The id of a subscription, account or target. Raises UnreadableValue."""
    if not _ID.fullmatch(text):
        raise UnreadableValue(
            "id", text, "is not an ID; use up to 100 letters without accents, digits and ._:@-"
        )
    return str(text)


def describe_error(column: str, error: UnreadableValue) -> Finding:
    """Why a cell of `column` cannot be read."""
    if isinstance(error, AmbiguousValue):
        return finding(
            "ambiguous", column, typed=error.typed, first=error.readings[0], second=error.readings[1]
        )
    return finding("unreadable", column, kind=error.kind, typed=error.typed, reason=error)


def _choose_readers(table: Table) -> dict[str, Callable[[str], Any]]:
    # A column whose own dates do not tell the order follows the file's other dates.
    of_file = find_date_order(text for name in _DATE_COLUMNS for text in table.column(name))
    return {
        **dict.fromkeys(COLUMNS, _read_text),
        **{
            name: partial(_read_day, order=find_date_order(table.column(name)) or of_file)
            for name in _DATE_COLUMNS
        },
        "subscription": read_id,
        "account": read_id,
        "price": partial(_read_price, mark=find_decimal_mark(table.column("price"))),
        "currency": read_currency,
        "term": partial(read_choice, choices=TERMS),
        "deployment": partial(read_choice, choices=DEPLOYMENTS),
        "targets": str,
        "plan": partial(_read_text, most=MAX_PLAN),
        "language": read_language,
        "postal_code": _read_postal_code,
        "country": read_country,
        "email": _read_email,
        "contacts": _read_contacts,
    }


def _read_row(row: Row, table: Table, readers: dict[str, Callable[[str], Any]]) -> SheetRow:
    subscription = str(row.cells["subscription"])
    if row.problem is not None:
        return SheetRow(row.line, subscription, {}, problems=(finding("malformed_row", reason=row.problem),))
    values, problems = dict[str, Any](), list[Finding]()
    for name, text in row.cells.items():
        try:
            if text:
                values[name] = readers[name](text)
            elif name in ("subscription", "price") and name not in row.missing:
                problems.append(finding("empty_cell", name))
        except UnreadableValue as error:
            problems.append(describe_error(name, error))
    for name in filter(row.alternatives.get, _INVOICED_COLUMNS):
        (chosen, *headers), first = table.headers[name], row.cells[name]
        code = "periods_disagree" if name == "term" else "columns_disagree"
        problems += [
            finding(code, name, chosen=chosen, first=first, header=header, second=second)
            for header, second in zip(headers, row.alternatives[name], strict=True)
            if second and not _mean_the_same(first, second, readers[name])
        ]
    if "subscription" in row.missing:
        problems.append(finding("missing_column", "subscription"))
    named = find_currency(row.cells["price"]) if "price" in values else None
    if named and values.setdefault("currency", named) != named:
        problems.append(
            finding("currency_disagrees", "price", price_currency=named, currency=values["currency"])
        )
    empty = frozenset(name for name, text in row.cells.items() if not text) - row.missing
    return SheetRow(row.line, subscription, values, empty, tuple(problems))


def _mean_the_same(first: str, second: str, read: Callable[[str], object]) -> bool:
    try:
        return first == second or read(first) == read(second)
    except UnreadableValue:
        return False


def _read_text(text: str, most: int = _MAX_TEXT) -> str:
    if len(text) > most:
        raise UnreadableValue("text", text, "is too long; shorten it")
    return " ".join(text.split())


def _read_postal_code(text: str) -> str:
    """Undoes what a program that took it for a number has made of it: 8000.0, 8’000 or 20,095."""
    number = re.fullmatch(r"(\d{1,3})[.,'’]?(\d{3})(?:[.,]00?)?", text)
    return number[1] + number[2] if number else _read_text(text)


def _read_day(text: str, order: DateOrder | None) -> str:
    return read_date(text, order=order).isoformat()


def _read_price(text: str, mark: DecimalMark | None) -> str:
    price = read_amount(text, find_currency(text), decimal_mark=mark)
    if not 0 <= price < _MAX_PRICE:
        raise UnreadableValue("amount", text, "is negative or too large for a price; correct it")
    return format_amount(price)


def _read_email(text: str) -> str:
    found = read_addresses(text)
    if len(found) != 1:
        raise UnreadableValue("address", text, "is not one email address; invoices go to exactly one")
    return found[0].address


def _read_contacts(text: str) -> list[NamedAddress]:
    found = read_addresses(text)
    if len(found) > MAX_CONTACTS:
        raise UnreadableValue("address", text, f"has more than {MAX_CONTACTS} contacts; list fewer")
    for name, _ in found:
        if len(name) > _MAX_TEXT or not name.isprintable():
            raise UnreadableValue("address", name, "is too long or has an invisible character; type it again")
    return [NamedAddress(name, address.lower()) for name, address in found]


def _mark_duplicates(rows: list[SheetRow]) -> list[SheetRow]:
    """Refuses all rows of a subscription unless they are the same: nobody knows which one is meant."""
    by_id = defaultdict[str, list[SheetRow]](list)
    for row in rows:
        if row.subscription:
            by_id[row.subscription].append(row)
    marked = {}
    for id, (first, *later) in by_id.items():
        other = next(
            (one for one in later if (one.values, one.problems) != (first.values, first.problems)), None
        )
        for row in [first, *later] if other else ():
            line = other.line if other and row is first else first.line
            problem = finding("duplicate", "subscription", subscription=id, line=line)
            marked[row.line] = structs.replace(row, problems=(*row.problems, problem))
        for row in () if other else later:
            marked[row.line] = structs.replace(row, repeats=first.line)
    return [marked.get(row.line, row) for row in rows]
