"""The exceptions that the readers of values and tables raise."""

from __future__ import annotations

_SHOWN_MOST = 60


class UnreadableValue(ValueError):
    """`typed` is not a value of this `kind`, such as "amount". The message says what to write instead."""

    def __init__(self, kind: str, typed: str, problem: str) -> None:
        shown = typed if len(typed) <= _SHOWN_MOST else f"{typed[:_SHOWN_MOST]}…"
        super().__init__(f"{shown!r} {problem}")
        self.kind, self.typed = kind, shown


class AmbiguousValue(UnreadableValue):
    """`typed` can be read in two ways. `readings` has an unambiguous spelling for each."""

    def __init__(self, kind: str, typed: str, readings: tuple[str, str]) -> None:
        super().__init__(kind, typed, f"can mean {readings[0]} or {readings[1]}; write the one that you mean")
        self.readings = readings


class TooManyDecimals(UnreadableValue):
    """`typed` has fractions of a cent. A caller may use `rounded` (in cents) if it tells the user so."""

    def __init__(self, typed: str, rounded: int) -> None:
        super().__init__("amount", typed, "has more than two decimals; round it, like 1200.00")
        self.rounded = rounded


class TableUnreadable(ValueError):
    """The file is not the expected table. The message gives advice, and is printed after the file's name."""
