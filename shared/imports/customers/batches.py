"""Groups a sheet's rows into requests to billing, keeping the rows of each account together."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from msgspec import Struct

from shared.imports.customers.columns import ADDRESS_COLUMNS
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.report import Change, PlannedEmail, RowResult
from shared.imports.customers.sheet import SheetRow
from shared.user_input.addresses import NamedAddress

_MAX_ROWS = 250
_MAX_SIZE = 250_000
"""The maximum size of a batch, in characters. Each character may take up to six bytes in the request."""


class ImportRow(Struct):
    """A row being imported, with the `body` that is sent to billing and the row's `result` so far."""

    source: SheetRow
    result: RowResult
    body: dict[str, Any]
    contacts: list[NamedAddress]
    contact_changes: list[Change] = []
    emails: list[PlannedEmail] = []
    problems_if_changed: dict[str, list[Finding]] = {}
    """For some columns, the problems that refuse the row only if billing would apply that column's cell."""

    @property
    def is_wanted(self) -> bool:
        return not self.result.problems and self.source.repeats is None and not self.source.is_skipped


def prepare_row(row: SheetRow) -> ImportRow:
    """Builds the request body for a row. An empty cell means the cloud for `deployment`, no targets for
    `targets`, the base terms for `plan`, and no end for `ends_on`."""
    values = {**{name: "" for name in ADDRESS_COLUMNS if name in row.empty}, **row.values}
    customer = {name: values.pop(name) for name in ADDRESS_COLUMNS if name in values}
    contacts = values.pop("contacts", [])
    values.pop("targets", None)
    if_empty: dict[str, Any] = {"deployment": "cloud", "targets": [], "plan": ""}
    body = {name: value for name, value in if_empty.items() if name in row.empty} | values
    body |= {"customer": customer, "continues": "ends_on" in row.empty}
    result = RowResult(row.line, row.subscription, values.get("account", ""), problems=list(row.problems))
    result.warnings += row.warnings
    if row.repeats is not None and not row.warnings:
        result.warnings.append(finding("repeated_row", line=row.repeats))
    prepared = ImportRow(row, result, body, contacts)
    if row.successor:
        ended = finding("price_of_ended", "price", subscription=row.subscription, successor=row.successor)
        prepared.problems_if_changed["price"] = [ended]
    return prepared


def refuse_disagreeing(rows: Sequence[ImportRow]) -> None:
    """Refuses the rows that give one account different billing details, or one contact different names."""
    said = defaultdict[tuple[str, str, str], dict[str, list[RowResult]]](dict)
    for row in rows:
        cells = [(name, "", value) for name, value in row.body["customer"].items()]
        cells += [("contacts", address, name) for name, address in row.contacts]
        for column, part, value in cells:
            if value and row.result.account:
                said[row.result.account, column, part].setdefault(value, []).append(row.result)
    for (account, column, _), by_value in said.items():
        first, *others = by_value.values()
        for results in by_value.values() if others else ():
            line = (others[0] if results is first else first)[0].line
            for result in results:
                result.problems.append(finding("account_disagrees", column, account=account, line=line))


def split_into_batches(rows: Sequence[ImportRow]) -> Iterator[list[ImportRow]]:
    """Yields batches that each fit into one request. Refused, repeated and skipped rows are left out."""
    by_account = defaultdict[str, list[ImportRow]](list)
    for row in rows:
        if row.is_wanted:
            by_account[row.result.account].append(row)
    batch, size = list[ImportRow](), 0
    for group in by_account.values():
        group_size = sum(map(_size, group))
        if len(group) > _MAX_ROWS or group_size > _MAX_SIZE:
            _share_address(group)
            parts = [([row], _size(row)) for row in group]
        else:
            parts = [(group, group_size)]
        for part, part_size in parts:
            if batch and (len(batch) + len(part) > _MAX_ROWS or size + part_size > _MAX_SIZE):
                yield batch
                batch, size = [], 0
            batch += part
            size += part_size
    if batch:
        yield batch


def _size(row: ImportRow) -> int:
    return len(str(row.source.values)) + len(str(row.body.get("default_targets", "")))


def _share_address(rows: list[ImportRow]) -> None:
    """Copies an account's billing details into each of its rows. This is for an account with too many rows
    for one request, because every request needs the details."""
    given = {name: value for row in rows for name, value in row.body["customer"].items() if value}
    for row in rows:
        row.body["customer"] |= given
