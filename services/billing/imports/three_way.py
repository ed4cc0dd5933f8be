"""Compares a row with its last import and with Garant's values, so that an import undoes nobody's work.

Only what has changed in the sheet is applied. If Garant's value has changed too, a person decides.
This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple, Protocol

from services.billing.imports.cells import Cell, GarantValue, Key, leave_alone
from shared.imports.customers.findings import Finding, finding
from shared.requests.billing.imports import ImportRow

type Verdict = Literal["agree", "apply", "retry", "leave", "keep", "ask"]
"""What becomes of a cell.

- agree: Garant has the sheet's value.
- apply: only the sheet has changed.
- retry: neither has changed. The last import could not store the value, such as a street without a name.
- leave: neither has changed, and there is nothing to try. A cell that is still empty clears nothing.
- keep: only Garant has changed.
- ask: both have changed, or nothing tells which of them has.
"""

_POSTAL = ("street", "building_number", "postal_code", "town", "state", "country")
_CONFLICT = (
    "Garant has {garant}, but the sheet has {sheet}; choose with --on-conflict {subscription}=sheet or "
    "{subscription}=garant, or leave out '{subscription}=' to answer for all such rows (API: on_conflict)"
)
_KEPT = "Garant keeps its own value {garant}; the sheet has {sheet}"


class LastImport(NamedTuple):
    """The digests of a cell at its last import, and of the value that an import left in Garant. The two
    differ where an import completes a cell, as with default targets. `sheet` is None if no sheet has had the
    cell, and `garant` is None if a person chose Garant's value over the sheet's."""

    sheet: str | None = None
    garant: str | None = None


class ImportRecord(Protocol):
    """What the last imports said. `get` returns None if no import of the field is on record."""

    def get(self, key: Key) -> LastImport | None: ...
    def digest(self, key: Key, value: str) -> str: ...


class Comparison(NamedTuple):
    """The outcome for one row. `row` asks only for the changes that may be applied. `remembered` is to be
    stored if the row is accepted."""

    row: ImportRow
    problems: list[Finding]
    warnings: list[Finding]
    remembered: dict[Key, LastImport]


def _judge_cell(cell: Cell, record: ImportRecord) -> Verdict:
    if cell.agreed is not None:
        return "agree"
    last, digest = record.get(cell.key), record.digest
    is_repeated = last is not None and last.sheet == digest(cell.key, cell.sheet)
    if cell.garant is None:
        return "leave" if is_repeated else "apply"
    if last is None:
        return "apply" if cell.garant.is_untouched and cell.sheet else "ask"
    if any(digest(cell.key, value) != last.garant for value in cell.garant.values):
        return "keep" if is_repeated else "ask"
    if not is_repeated:
        return "apply"
    return "retry" if cell.sheet else "leave"


def compare_row(row: ImportRow, given: Iterable[Cell], record: ImportRecord) -> Comparison:
    """Judges the row's cells, and settles their conflicts with the row's `on_conflict`, if it has one."""
    cells, digest = list(given), record.digest
    verdicts = {cell.key: _judge_cell(cell, record) for cell in cells}
    postal = {key: one for key, one in verdicts.items() if key.field in _POSTAL and one != "agree"}
    if "ask" in postal.values() or {"apply", "keep"} <= set(postal.values()):
        # Merging two addresses could put the street of one into the town of the other.
        verdicts |= dict.fromkeys(postal, "ask")
    problems, warnings, remembered, unapplied = [], [], {}, []
    for cell in cells:
        verdict, sheet = verdicts[cell.key], digest(cell.key, cell.sheet)
        applied = (record.get(cell.key) or LastImport()).garant
        if verdict == "ask" and row.on_conflict is None:
            problems.append(_describe(cell, row, "conflict", _CONFLICT))
        elif verdict == "ask":
            verdict, applied = "apply" if row.on_conflict == "sheet" else "keep", None
        if verdict == "keep":
            warnings.append(_describe(cell, row, "kept", _KEPT))
        elif verdict == "agree":
            applied = sheet if cell.agreed == cell.sheet else digest(cell.key, cell.agreed or "")
        elif verdict == "apply":
            # Planning may still refuse the value, whereas support takes a contact's name as it is.
            applied = (
                digest(cell.key, cell.garant.values[-1]) if cell.garant and not cell.key.address else sheet
            )
        if verdict not in ("apply", "retry"):
            unapplied.append(cell)
        remembered[cell.key] = LastImport(sheet, applied)
    return Comparison(leave_alone(row, unapplied), problems, warnings, remembered)


def note_changes(
    before: Mapping[Key, GarantValue], after: Mapping[Key, GarantValue], record: ImportRecord
) -> dict[Key, LastImport]:
    """Returns what to remember of the values that the import itself changes in Garant. They include those
    that no cell gave, such as a default deployment, so that these do not count as staff's work later."""
    return {
        key: LastImport((record.get(key) or LastImport()).sheet, record.digest(key, value.values[-1]))
        for key, value in after.items()
        if value.values != (before[key].values if key in before else ("",))
    }


def _describe(cell: Cell, row: ImportRow, kind: str, message: str) -> Finding:
    """The finding has the code "invalid", because released clients fail on a code that they do not know."""
    garant, sheet = cell.garant.describe() if cell.garant else "", cell.sheet
    if address := cell.key.address:
        garant, sheet = f"{garant} <{address}>".strip(), f"{sheet} <{address}>"
    reason = message.format(subscription=row.subscription, garant=repr(garant), sheet=repr(sheet))
    column = cell.key.field.removeprefix("default_")
    return finding("invalid", column, kind=kind, reason=reason, garant=garant, sheet=sheet)
