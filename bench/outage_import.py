"""An import of outages, beside the baseline: `python -m bench.outage_import [OUTAGES] [SUBSCRIPTIONS]`.

The import's own plan and events go through the SLA projection, without Kafka. Then a corrected file replaces
the first one.
"""

from __future__ import annotations

import sys
import time
from collections import Counter
from datetime import date
from hashlib import sha256
from random import Random
from typing import Any

import msgspec
from msgspec.structs import replace

from bench.baseline import NO_BASELINE, call_in_baseline
from bench.row import Row
from services.sla.audit.outage_import.entries import Entry, join_entries
from services.sla.audit.outage_import.plan import CorrectionKey, ObservedSpan, plan_import
from services.sla.audit.outage_import.run import correction_event
from services.sla.audit.present_history import apply_event
from services.sla.projections.history import History
from services.sla.projections.sla_projection import SlaProjection
from shared import events
from shared.money import Amount
from shared.time import DAY, HOUR, MINUTE, parse_instant

_START = parse_instant("2025-01-01T00:00:00.000Z")
_END = _START + 365 * DAY
_TARGETS = ("app", "db")
_MOST_RESTATED = 2
_FILES = {"first": "an import", "corrected": "a corrected file"}


def observations(outages: int, shift_ms: int) -> list[ObservedSpan]:
    """A year of both targets. Most outages are short ones of "app"; now and then both fail for 20 hours,
    one after the other. Every fifth outage is moved by `shift_ms`."""
    rng, step = Random(1), (_END - _START - 3 * DAY) // outages
    entries: dict[str, list[Entry]] = {target: [] for target in _TARGETS}
    for number in range(outages):
        target, start, length = "app", _START + DAY + number * step, rng.randint(2, 15) * MINUTE
        if number % 100 == 20:
            length = 20 * HOUR
        elif number % 100 == 21:
            target, start, length = "db", start - step + 15 * HOUR, 20 * HOUR
        start += 0 if number % 5 else shift_ms
        entries[target].append(Entry(number, "down", start, start + length, "", target, None))
    return [span for target, own in entries.items() for span in join_entries(target, own, (_START, _END))]


def import_twice(outages: int, subscriptions: int, has_batches: bool) -> dict[str, Any]:
    """What each file causes. All subscriptions depend on "app", and every second one also on "db"."""
    projection, now = SlaProjection(History()), _END + 10 * DAY
    history, subscribed = projection.history, [_TARGETS[: 1 + number % 2] for number in range(subscriptions)]
    for number, own in enumerate(subscribed):
        ids, price = (f"a{number}", f"s{number}"), Amount((1_200 + number) * 100)
        start = events.SubscriptionStarted(*ids, "cloud", own, price, "CHF", "year", date(2025, 1, 1), "fr")
        apply_event(projection, start, now)
    imported: set[CorrectionKey] = set()
    totals: dict[str, int] = {}
    costs = {}
    for file, shift_ms in zip(_FILES, (0, -8 * HOUR), strict=True):
        now += HOUR
        spans = observations(outages, shift_ms)
        corrections = plan_import(spans, history.targets, history.terms, imported, now).corrections
        if has_batches:
            from services.sla.audit.outage_import.batches import divide_into_batches  # not in the baseline

            corrections = divide_into_batches(corrections, map(set, subscribed), file)
        published = [replace(correction_event(one, now), imported=True) for one in corrections]
        imported |= {(one.target, one.starts_at, one.ends_at, one.at) for one in published}
        began = time.process_time()
        emitted = [each for one in published for each in apply_event(projection, one, now)]
        costs[file] = {"cpu_s": round(time.process_time() - began, 3), **_count_events(emitted, totals)}
    return costs


def _count_events(emitted: list[events.EmittedEvent], totals: dict[str, int]) -> dict[str, Any]:
    """Also brings the `totals` of all credits up to date."""
    months = Counter((one.subscription, one.month) for one in emitted if isinstance(one, events.MonthClosed))
    directions: dict[str, set[bool]] = {}
    for one in emitted:
        if isinstance(one, events.CreditGranted):
            directions.setdefault(one.credit, set()).add(one.amount > 0)
            totals[one.credit] = int(one.total)
    return {
        "events": len(emitted),
        "most_restated": max(months.values(), default=0),
        "taken_back": sum(len(each) > 1 for each in directions.values()),
        "totals": sha256(repr(sorted(one for one in totals.items() if one[1])).encode()).hexdigest(),
    }


def measure(outages: int = 300, subscriptions: int = 200) -> dict[str, Any]:
    """The baseline and this checkout, which must end with the same credits."""
    old = call_in_baseline(import_twice, outages, subscriptions, False)
    new = import_twice(outages, subscriptions, True)
    assert old is None or all(old[file]["totals"] == new[file]["totals"] for file in _FILES), "credits differ"
    return {
        "part": "outage import",
        "outages": outages,
        "subscriptions": subscriptions,
        "old": old,
        "new": new,
    }


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of `measure`."""
    if line["part"] != "outage import":
        return []
    found = []
    for file, name in _FILES.items():
        new, old = line["new"][file], line["old"] and line["old"][file]
        size = f" of {line['outages']:,} outages for {line['subscriptions']:,} subscriptions" * (
            file == "first"
        )
        for key, what, most, form in (
            ("events", f"Events after {name}{size}", None, "{:,}"),
            ("most_restated", f"Most restatements of one month by {name}", _MOST_RESTATED, "{:,}"),
            ("taken_back", f"Credits that go up and down during {name}", 0, "{:,}"),
            ("cpu_s", f"Processor time of the SLA projection for {name}", None, "{:.2f} s"),
        ):
            before = form.format(old[key]) if old else NO_BASELINE
            goal, met = ("", None) if most is None else (f"<= {most}" if most else "0", new[key] <= most)
            found.append(Row(what, goal, f"{form.format(new[key])} (baseline: {before})", met))
    return found


if __name__ == "__main__":
    print(msgspec.json.encode(measure(*map(int, sys.argv[1:]))).decode())
