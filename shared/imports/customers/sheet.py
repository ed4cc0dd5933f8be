"""Reads the file of a customer import, and checks what can be checked without asking a service."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from msgspec import Struct, structs

from garant.client.fields import ID
from garant.events.subscriptions import MAX_PLAN, MAX_PRICE
from garant.money import format_amount, parse_amount
from shared.imports.customers.columns import (
    CHOICE_COLUMNS,
    DATE_COLUMNS,
    DEPLOYMENTS,
    DETAIL_COLUMNS,
    FIELDS,
    INVOICED_COLUMNS,
    PRICE_COLUMNS,
    STATUSES,
    TERMS,
    YES_OR_NO,
)
from shared.imports.customers.derived_values import derive_end, derive_price, derive_start, derive_term
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.mapping import CONTRACT_LENGTH, SheetColumns, is_any_email, is_length_header
from shared.imports.customers.period_prices import PriceBasis, find_period, is_revenue
from shared.user_input.addresses import NamedAddress, read_addresses
from shared.user_input.countries import read_country
from shared.user_input.dates import DateOrder, find_date_order, read_date, read_local_date
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import DecimalMark, find_currency, find_decimal_mark, read_currency
from shared.user_input.sheets.amounts import Separator, read_sheet_amount
from shared.user_input.sheets.tables import Row, Table, begins_like_total, select_columns
from shared.user_input.words import fold_text, plain_text, read_choice, read_language

MAX_CONTACTS = 100
"""The maximum number of contacts in one row."""

_ID = re.compile(ID)
_MAX_TEXT = 300
_MAX_PRODUCT = 100
_PAYS_INVOICES = re.compile(
    r"account|billing|invoic|financ|payable|ap@|rechnung|buchhaltung|compta|fa[ct]tur"
)


class SheetRow(Struct, frozen=True):
    """A row of the file. `values` has the non-empty cells in billing's format, except that "targets" is kept
    as typed. `empty` names the columns whose cells are empty."""

    line: int
    subscription: str
    values: dict[str, Any]
    empty: frozenset[str] = frozenset()
    problems: tuple[Finding, ...] = ()
    repeats: int | None = None
    """The line of the subscription's earlier row, if this row is a duplicate or an item added to that row."""
    details: dict[str, Any] = {}
    """The row's cells from the `DETAIL_COLUMNS`, which were used to derive `values`."""
    warnings: tuple[Finding, ...] = ()
    is_skipped: bool = False
    price_basis: PriceBasis | None = None
    """Whether the price is per month or per year, until it is converted to the billing period's price. The
    conversion has to wait, because the billing period may be known only to billing."""
    successor: str = ""
    """The account's running subscription, if this row has no ID and matches one that staff have ended."""
    guessed: dict[str, str] = {}
    """The header of each field that is read from a vague header, such as MRR, which nobody has confirmed."""


class Sheet(Struct, frozen=True):
    """A file's rows, and `warnings` about its columns. `typed` has each mappable column's distinct values."""

    rows: list[SheetRow]
    warnings: list[Finding]
    typed: dict[str, list[str]] = {}


class SheetOptions(Struct, frozen=True):
    """The options for reading a sheet.

    `zone` turns timestamps into dates. `columns` maps a header to the field that the user chose, or to "" to
    ignore it. `price_per` is "seat", "subscription", or "" if undecided. `values` maps typed values to their
    replacements, by field. `date_order` applies if the dates do not reveal their order. `separator` applies
    to amounts that are still ambiguous given the vendor's `country` and `currency`.
    """

    zone: str = ""
    columns: dict[str, str] = {}
    price_per: str = ""
    values: dict[str, dict[str, str]] = {}
    date_order: DateOrder | None = None
    separator: Separator | None = None
    country: str = ""
    currency: str = ""


def read_mapped_sheet(columns: SheetColumns, options: SheetOptions) -> Sheet:
    """Reads the rows of a file. Raises TableUnreadable."""
    table = select_columns(columns.grid, columns.find(options.columns))
    readers = _choose_readers(table, options)
    fields, vague = columns.list_fields(options.columns), columns.vague - options.columns.keys()
    guessed = {name: header for header, name in fields.items() if name and header in vague}
    headers = {name: table.headers[name][0] for name in PRICE_COLUMNS if name in table.headers}
    per = {name: "subscription" if is_revenue(one) else options.price_per for name, one in headers.items()}
    rows, warnings = [], list(columns.list_warnings(options.columns))
    for line in table.rows:
        if _is_total(line):
            warnings.append(finding("total_row", line=line.line))
            continue
        row = _read_row(_map_values(line, options.values), table, readers)
        if not DETAIL_COLUMNS.keys().isdisjoint(table.columns):
            is_whole = {per[name] for name in per if name in row.values} == {"subscription"}
            row = _apply_details(row, options.price_per or ("subscription" if is_whole else ""))
        row = _choose_amount(row, headers, per)
        if (
            "contacts" in row.values
            and "email" not in table.columns
            and is_any_email(guessed.get("contacts", ""))
        ):
            row = _share_addresses(row)
        rows.append(structs.replace(row, guessed=guessed))
    unclear = (one for row in rows for one in row.problems if one.code == "ambiguous")
    if amount := next((one for one in unclear if one.column in PRICE_COLUMNS), None):
        warnings.append(finding("which_separator", amount.column, **amount.values))
    if count := sum("contact_name" in row.details and "contacts" not in row.values for row in rows):
        warnings.append(finding("contact_without_email", count=count))
    choices = {
        name: list(dict.fromkeys(one for cell in table.column(name) for one in _split_cell(name, cell)))
        for name in CHOICE_COLUMNS
    }
    if (header := table.headers.get("term", [""])[0]) not in options.columns and is_length_header(header):
        answered = set(map(fold_text, options.values.get("term", ())))
        warnings += [
            finding("length_as_period", "term", header=header, typed=typed)
            for typed in choices["term"]
            if CONTRACT_LENGTH.match(typed) and fold_text(typed) not in answered
        ]
    return Sheet(_mark_duplicates(rows), warnings, choices)


def read_id(text: str) -> str:
    """Returns `text` if it is a valid subscription, account or target ID, or raises UnreadableValue."""
    if not _ID.fullmatch(text):
        raise UnreadableValue(
            "id", text, "is not an ID; use up to 100 letters without accents, digits and ._:@-"
        )
    return str(text)


def describe_error(column: str, error: UnreadableValue) -> Finding:
    if isinstance(error, AmbiguousValue):
        return finding(
            "ambiguous", column, typed=error.typed, first=error.readings[0], second=error.readings[1]
        )
    return finding("unreadable", column, kind=error.kind, typed=error.typed, reason=error)


def _is_total(row: Row) -> bool:
    """Whether the row is a line of totals. A company may be called "Total" too, but its row has an ID, a
    start or a billing period."""
    filled = [row.cells[one] for one in ("subscription", "account", "starts_on", "term") if one in row.cells]
    return bool(filled) and not any(filled) and begins_like_total(row.cells.get("name", ""))


def _share_addresses(row: SheetRow) -> SheetRow:
    """Splits a sheet's only email column between contacts and invoices. In "eva@…; accounts@…", both become
    contacts, the first gets the contact's name, and the second receives the invoices."""
    contacts, warnings = list(row.values["contacts"]), row.warnings
    payers = [one for one in contacts if _PAYS_INVOICES.match(one.address)]
    people = [one for one in contacts if one not in payers]
    email = (payers or people)[0].address if contacts else ""
    if len(people) == 1 and not people[0].name:
        contacts[contacts.index(people[0])] = people[0]._replace(name=row.details.get("contact_name", ""))
    if len(contacts) > 1:
        warnings += (finding("email_chosen", "email", address=email),)
    return structs.replace(row, values=row.values | {"contacts": contacts, "email": email}, warnings=warnings)


def _split_cell(name: str, cell: str) -> list[str]:
    return [
        one.strip() for one in (re.split(r"[,;\n]", cell) if name == "targets" else [cell]) if one.strip()
    ]


def _map_values(row: Row, values: dict[str, dict[str, str]]) -> Row:
    cells = dict(row.cells)
    for name in values.keys() & cells.keys():
        meant = {fold_text(typed): value for typed, value in values[name].items()}
        parts = _split_cell(name, cells[name])
        if any(fold_text(one) in meant for one in parts):
            cells[name] = ", ".join(filter(None, (meant.get(fold_text(one), one) for one in parts)))
    return structs.replace(row, cells=cells)


def _choose_readers(table: Table, options: SheetOptions) -> dict[str, Callable[..., Any]]:
    # If a column's dates do not reveal their day/month order, the file's other dates decide.
    of_file = find_date_order(text for name in DATE_COLUMNS for text in table.column(name))
    read_day = partial(_read_day, zone=options.zone)
    return {
        **dict.fromkeys(FIELDS, _read_text),
        **{
            name: partial(
                read_day, order=find_date_order(table.column(name)) or of_file or options.date_order
            )
            for name in DATE_COLUMNS
        },
        "subscription": read_id,
        "account": read_id,
        **{
            name: partial(_read_price, mark=find_decimal_mark(table.column(name)), options=options)
            for name in PRICE_COLUMNS
        },
        "currency": read_currency,
        "term": partial(read_choice, choices=TERMS),
        "deployment": partial(read_choice, choices=DEPLOYMENTS),
        "targets": str,
        "plan": partial(_read_text, most=MAX_PLAN),
        "product": partial(_read_text, most=_MAX_PRODUCT),
        "language": read_language,
        "postal_code": _read_postal_code,
        "country": read_country,
        "email": _read_email,
        "contacts": _read_contacts,
        "quantity": _read_count,
        "interval_count": _read_count,
        "status": partial(read_choice, choices=STATUSES),
        "cancel_at_period_end": lambda text: read_choice(text, YES_OR_NO) == "yes",
    }


def _read_row(row: Row, table: Table, readers: dict[str, Callable[..., Any]]) -> SheetRow:
    subscription = str(row.cells.get("subscription", ""))
    has_only_name = "name" in row.cells and ("account" not in row.cells or row.cells["name"])
    key = "subscription" if "subscription" in row.cells else "name" if has_only_name else "account"
    if row.problem is not None:
        return SheetRow(row.line, subscription, {}, problems=(finding("malformed_row", reason=row.problem),))
    values, problems = dict[str, Any](), list[Finding]()
    amounts = [name for name in PRICE_COLUMNS if name in row.cells]
    priced = ["price"] if row.cells.get("price") else list(filter(row.cells.get, amounts)) or amounts[:1]
    for name, text in row.cells.items():
        try:
            if text and name in priced:
                values[name] = readers[name](text, currency=find_currency(row.cells.get("currency", "")))
            elif text and name not in PRICE_COLUMNS:
                values[name] = readers[name](text)
            elif name in (key, *priced) and name not in row.missing:
                problems.append(finding("empty_cell", name))
        except UnreadableValue as error:
            problems.append(describe_error(name, error))
    for name in filter(row.alternatives.get, INVOICED_COLUMNS):
        (chosen, *headers), first = table.headers[name], row.cells[name]
        code = "periods_disagree" if name == "term" else "columns_disagree"
        problems += [
            finding(code, name, chosen=chosen, first=first, header=header, second=second)
            for header, second in zip(headers, row.alternatives[name], strict=True)
            if second and not _mean_the_same(first, second, readers[name])
        ]
    if key in row.missing:
        problems.append(finding("missing_column", key))
    for named in (find_currency(row.cells[name]) for name in priced if name in values):
        if named and values.setdefault("currency", named) != named:
            both = {"price_currency": named, "currency": values["currency"]}
            problems.append(finding("currency_disagrees", "price", **both))
    empty = frozenset(name for name, text in row.cells.items() if not text) - row.missing
    return SheetRow(row.line, subscription, values, empty, tuple(problems))


def _choose_amount(row: SheetRow, headers: dict[str, str], price_per: dict[str, str]) -> SheetRow:
    """Sets the row's price to its monthly or yearly amount. Given both, it prefers the yearly amount, as the
    monthly one may be rounded. Monthly billing uses the monthly one. Both dicts are keyed by price column."""
    if not row.values.keys() & {"monthly_price", "yearly_price"}:
        period = find_period(headers["price"]) if "price" in row.values else ""
        return structs.replace(row, price_basis=PriceBasis(period, headers["price"]) if period else None)
    values, problems, seats = dict(row.values), row.problems, row.details.get("quantity", 1)
    totals = {name: {"price": values.pop(name), "quantity": seats} for name in headers if name in values}
    problems += tuple(one for name in totals for one in derive_price(totals[name], price_per[name]))
    if "quantity" in row.empty and all(price_per[name] == "seat" for name in totals):
        problems += (finding("empty_cell", "quantity"),)
    if len(totals) == 2 and not problems:
        monthly, yearly = (one["price"] for one in totals.values())
        # The monthly amount may be rounded to whole cents or whole dollars, and that for each seat.
        step = 100 if row.values["monthly_price"].endswith(".00") else 1
        step *= seats if price_per["monthly_price"] == "seat" else 1
        if abs(12 * parse_amount(monthly) - parse_amount(yearly)) > 6 * step:
            problems += (finding("amounts_disagree", "price", monthly=monthly, yearly=yearly),)
    name = list(totals)[0 if values.get("term") == "month" else -1]
    values["price"] = totals[name]["price"]
    return structs.replace(row, values=values, problems=problems, price_basis=PriceBasis(name))


def _apply_details(row: SheetRow, price_per: str) -> SheetRow:
    """Derives the row's start, price, billing period and end from its `DETAIL_COLUMNS`."""
    values, empty = dict(row.values), row.empty
    derive_start(values)
    found = [
        # "Unlimited" seats do no harm where the price does not depend on them.
        *(one for one in row.problems if one.column != "quantity" or price_per != "subscription"),
        *derive_price(values, price_per),
        *derive_term(values),
        *derive_end(values),
    ]
    if price_per == "seat" and "quantity" in empty and "price" in values:
        found.append(finding("empty_cell", "quantity"))
    details = {name: values.pop(name) for name in DETAIL_COLUMNS if name in values}
    doubts = [one for one in found if one.code in ("period_from_dates", "period_unchecked")]
    if "ends_on" in values or details.get("status") == "not started":
        empty -= {"ends_on"}
    elif details.get("cancel_at_period_end") is False:
        empty |= {"ends_on"}  # withdraws a cancellation
    if len(contacts := values.get("contacts", ())) == 1 and not contacts[0].name:
        values["contacts"] = [contacts[0]._replace(name=details.get("contact_name", ""))]
    problems = tuple(one for one in found if one not in doubts)
    return structs.replace(
        row, values=values, empty=empty, problems=problems, details=details, warnings=tuple(doubts)
    )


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
    """Reads a postal code, undoing number formats that a spreadsheet added, as in 8000.0, 8’000 or 20,095."""
    number = re.fullmatch(r"(\d{1,3})(?:[.,']|(?<!\d{3}) )?(\d{3})(?:[.,]00?)?", plain_text(text))
    return number[1] + number[2] if number else _read_text(text)


def _read_day(text: str, order: DateOrder | None, zone: str) -> str:
    with suppress(UnreadableValue):  # many programs write a date as 00:00 UTC
        return read_date(text, order=order).isoformat()
    return (read_local_date(text, zone, order=order) if zone else read_date(text, order=order)).isoformat()


def _read_count(text: str) -> int:
    if not (found := re.fullmatch(r"([0-9]{1,9})([.,]00?)?", re.sub("['’ ]", "", text))):
        raise UnreadableValue("count", text, "is not a whole number; write it like 1200")
    return int(found[1])


def _read_price(
    text: str, mark: DecimalMark | None, options: SheetOptions, currency: str | None = None
) -> str:
    price = read_sheet_amount(text, mark, currency or options.currency, options.country, options.separator)
    if not 0 <= price < MAX_PRICE:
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


def _add_up_items(rows: list[SheetRow]) -> list[SheetRow]:
    """Takes the rows of one subscription. If each has a different price ID, the rows are that subscription's
    items, and every row gets their total as its price."""
    ids = {row.details["price_id"] for row in rows if "price_id" in row.details and "price" in row.values}
    if not 1 < len(ids) == len(rows):
        return rows
    total = format_amount(sum(parse_amount(row.values["price"]) for row in rows))
    added = finding("items_added", "price", count=len(rows), total=total)
    return [
        structs.replace(row, values=row.values | {"price": total}, warnings=(*row.warnings, added))
        for row in rows
    ]


def _mark_duplicates(rows: list[SheetRow]) -> list[SheetRow]:
    """Marks identical rows of a subscription as repeats. Rows that differ are all refused, because nobody
    knows which one is meant. Items of one subscription are added up first, so their prices may differ."""
    by_id = defaultdict[str, list[SheetRow]](list)
    for row in rows:
        if row.subscription:
            by_id[row.subscription].append(row)
    marked = {}
    for id, same in by_id.items():
        first, *later = _add_up_items(same)
        marked[first.line] = first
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
