"""`garant replay FILE --credits`: a readable summary of the credits that a history results in."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from garant.events import Credit, DecodedEntry, DowntimeCorrected, EventRejected
from garant.events.codec import decode_entry_with_event
from garant.money import format_amount
from services.audit.evidence.results import Results, apply_entry
from services.audit.figures.format_values import format_local_time
from services.sla.projections.engine.sla_projection import SlaProjection

_CORRECTED, _IMPORTED = "Corrected by a person", "Imported from a former monitor"
_HELD = "Not counted: the file ends while these wait for the rest of an import"


class CreditTotals:
    """Applies journal entries to `projection`, and collects the credits, corrections and rejections."""

    def __init__(self, projection: SlaProjection) -> None:
        self._projection = projection
        self._results = Results()
        self._corrections: dict[int, DowntimeCorrected] = {}
        """The accepted corrections, keyed by the offset of their journal entry."""
        self.rejections: list[str] = []
        """The number and the reason of each rejected event."""

    def apply(self, offset: int, data: bytes, decoded: DecodedEntry | None) -> None:
        """Applies the next entry, like `SlaProjection.apply`."""
        entry = decoded or decode_entry_with_event(data)
        emitted, is_accepted = apply_entry(self._projection, offset, data, entry)
        for event in emitted:
            self._results.add(event)
            if isinstance(event, EventRejected):
                self.rejections.append(f"event {offset + 1}: {event.reason}")
        if is_accepted and entry is not None and isinstance(entry.event, DowntimeCorrected):
            self._corrections[offset] = entry.event

    def describe(self) -> str:
        """Describes each credit's total, the sum in each currency, and the corrected or imported times."""
        return "".join(f"{line}\n" for line in self._lines())

    def _lines(self) -> Iterator[str]:
        history = self._projection.history
        if history.position < 0:
            yield "The file has no events."
            return
        zone = history.terms.zone
        credits = sorted(self._results.credits.values(), key=lambda one: (one.subscription, one.period))
        yield f"Credits as of {format_local_time(history.recorded_at, zone)}{'' if credits else ': none'}"
        yield from describe_credits(credits)
        listed: dict[str, list[DowntimeCorrected]] = {_CORRECTED: [], _IMPORTED: [], _HELD: []}
        for offset, one in self._corrections.items():
            listed[_HELD if history.is_held(offset) else _IMPORTED if one.imported else _CORRECTED].append(
                one
            )
        for heading, corrections in listed.items():
            if corrections:
                yield f"\n{heading}"
                yield from _columns((one.target, one.state, _span(one, zone)) for one in corrections)
        if history.held and (counts := len(history.held.corrections) - len(listed[_HELD])):
            yield f"\nCounts of requests that are left out, because the file ends within a batch: {counts}"


def describe_credits(credits: Sequence[Credit]) -> Iterator[str]:
    """Yields a line for each credit, and a line with the sum in each currency.

    Uptime and downtime are left out because they may be out of date: a credit is revised only when its amount
    changes.
    """
    sums: Counter[str] = Counter()
    for credit in credits:
        sums[credit.currency] += credit.total
    rows = [
        (one.credit + ("" if one.total else " (taken back)"), one.currency, format_amount(one.total))
        for one in credits
    ]
    rows += [("total", currency, format_amount(total)) for currency, total in sorted(sums.items())]
    width = max((len(row[-1]) for row in rows), default=0)
    return _columns((*row[:-1], row[-1].rjust(width)) for row in rows)


def _span(correction: DowntimeCorrected, zone: str) -> str:
    return " to ".join(format_local_time(at, zone) for at in (correction.starts_at, correction.ends_at))


def _columns(rows: Iterable[Sequence[str]]) -> Iterator[str]:
    table = list(rows)
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    for row in table:
        yield "  " + "  ".join(map(str.ljust, row, widths, strict=False)).rstrip()
