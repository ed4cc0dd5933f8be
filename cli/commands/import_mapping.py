"""Reads the sheet of a customer import with the command's options and the remembered mapping."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Sequence
from functools import partial

import click

from garant.client import BILLING, STATUS
from shared.imports.customers.columns import CHOICE_COLUMNS, FIELDS
from shared.imports.customers.findings import finding
from shared.imports.customers.mapping import ColumnsUnclear, SheetColumns
from shared.imports.customers.remembered import fetch_options
from shared.imports.customers.sheet import Sheet, SheetOptions, read_mapped_sheet
from shared.imports.customers.targets import has_targets
from shared.terms.plan_names import sells_plans
from shared.user_input.dates import DateOrder
from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.amounts import Separator
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.user_input.words import fold_text


def read_with_mapping(
    data: bytes,
    pairs: Sequence[str],
    price_per: str | None,
    no_remembered: bool,
    value_pairs: Sequence[str] = (),
    date_order: DateOrder | None = None,
    separator: Separator | None = None,
    currency: str | None = None,
    hidden_rows: HiddenRows | None = None,
) -> Sheet:
    """Reads the sheet. The given options override the mapping remembered from the console, and a warning
    lists the remembered options that were used. Raises TableUnreadable."""
    columns = SheetColumns(data, partial(sells_plans, BILLING), partial(has_targets, STATUS), hidden_rows)
    given = dict(_read_pair(pair, columns.samples) for pair in pairs)
    stored = fetch_options(BILLING, () if no_remembered else columns.samples)
    kept = {
        header: name
        for header, name in stored.columns.items()
        if header not in given and not (name and name in given.values())
    }
    used = [f"--column {shlex.quote(f'{header}={name}')}" for header, name in kept.items()]
    used += [f"--price-per {stored.price_per}"] if stored.price_per and not price_per else []
    used += [f"--date-order {stored.date_order}"] if stored.date_order and not date_order else []
    used += [f"--amount-separator {stored.separator}"] if stored.separator and not separator else []
    values = {name: dict(meant) for name, meant in stored.values.items()}
    used += [
        f"--value {shlex.quote(f'{name}:{typed}={value}')}"
        for name in values
        for typed, value in values[name].items()
    ]
    for name, typed, value in map(_read_value, value_pairs):
        values.setdefault(name, {})[typed] = value
    said = kept | given, price_per or stored.price_per, values, date_order or stored.date_order
    options = SheetOptions(
        stored.zone, *said, separator or stored.separator, stored.country, currency or stored.currency
    )
    try:
        sheet = read_mapped_sheet(columns, options)
    except ColumnsUnclear as error:
        raise TableUnreadable(f"{error} (--column 'HEADER=FIELD' maps, --column 'HEADER=' ignores)") from None
    if used:
        sheet.warnings.append(finding("remembered_mapping", options=" ".join(used)))
    return sheet


def _read_value(pair: str) -> tuple[str, str, str]:
    name, _, rest = pair.partition(":")
    typed, _, value = (part.strip() for part in rest.rpartition("="))
    if name not in CHOICE_COLUMNS or not typed:
        raise click.UsageError(
            f"Write --value 'FIELD:TYPED=MEANT', with one of: {', '.join(CHOICE_COLUMNS)}."
        )
    return name, typed, value


def _read_pair(pair: str, headers: Collection[str]) -> tuple[str, str]:
    typed, equals, name = (part.strip() for part in pair.rpartition("="))
    if not equals or name not in ("", *FIELDS):
        raise click.UsageError(
            f"Write --column 'HEADER=FIELD', with no field or one of: {', '.join(FIELDS)}."
        )
    header = typed if typed in headers else {fold_text(one): one for one in headers}.get(fold_text(typed))
    if header is None:
        raise click.UsageError(f"The file has no column {typed!r}, but {', '.join(map(repr, headers))}.")
    return header, name
