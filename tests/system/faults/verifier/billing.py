"""Checks that billing has each credit and each quota warning once, as the SLA service has emitted them."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from tests.system.faults.verifier.dump import Dump, Row
from tests.system.faults.verifier.emitted_events import EmittedEvent, event_id
from tests.system.faults.verifier.report import Published, Report

WARNINGS = {"QuotaWarned": "warned", "QuotaRestored": "restored"}


def hundredths(money: str) -> int:
    """An amount such as "-33.27" in hundredths."""
    return int(money.replace(".", ""))


def check_billing(
    dump: Dump, emitted: dict[int, list[EmittedEvent]], published: Published, report: Report
) -> None:
    """Compare ledger and warnings with the emitted events. Only poison may conflict with the ledger."""
    events = [one for in_partition in emitted.values() for one in in_partition]
    lost = {error.id for error in report.errors if error.kind == "lost"}
    _check_ledger(dump, [one for one in events if "credit" in one.event], lost, report)
    _check_warnings(dump, [one for one in events if one.event["type"] in WARNINGS], lost, report)
    poison = {one.value for one in published.poison}
    for row in dump.conflicting_credits:
        if str(row["record"]).encode() not in poison:
            text = f"conflicting: {row['reason']}: {row['record']}"
            report.add("billing", "wrong", f"{row['credit']}#{row['revision']}", text)
    report.counts["conflicting"] += len(dump.conflicting_credits)


def _check_ledger(dump: Dump, credits: list[EmittedEvent], lost: set[str], report: Report) -> None:
    """`lost` are the ids of events that are on no topic: they are reported already."""
    entries: dict[str, list[Row]] = defaultdict(list)
    for row in dump.ledger:
        if row["kind"] == "credit":
            entries[f"{row['subscription']}/{row['cause']}/{row['period']}#{row['revision']}"].append(row)
            report.counts["ledger credits"] += 1
    sums: dict[str, int] = defaultdict(int)
    last: dict[str, tuple[int, int]] = {}
    reported = {name.rpartition("#")[0] for name in lost}
    for name, one in {event_id(one.event): one for one in reversed(credits)}.items():
        event, rows = one.event, entries.pop(event_id(one.event), [])
        difference = _find_difference(rows[0], one) if len(rows) == 1 else None
        if len(rows) == 1 and difference is None:
            sums[event["credit"]] += rows[0]["amount"]
            revision = event["revision"], hundredths(event["total"])
            last[event["credit"]] = max(last.get(event["credit"], (0, 0)), revision)
            continue
        reported.add(event["credit"])
        if difference is not None:
            report.add("billing", "wrong", name, f"the ledger has {difference}")
        else:
            text = f"{one.record.position} is {len(rows)} times in the ledger"
            report.add("billing", "doubled" if rows else "lost", name, text)
    for name, rows in entries.items():
        reported.add(name.rpartition("#")[0])
        if name not in lost:
            report.add("billing", "doubled", name, f"{len(rows)} times in the ledger, on no topic")
    for credit, (_, total) in last.items():
        if sums[credit] != total and credit not in reported:
            text = f"the amounts add up to {sums[credit]}, the last total is {total}"
            report.add("billing", "wrong", credit, text)


def _find_difference(row: Row, credit: EmittedEvent) -> str | None:
    """The first column that differs from the event."""
    event = credit.event
    expected = {
        **{name: event[name] for name in ("account", "credit", "currency")},
        **{name: hundredths(event[name]) for name in ("amount", "total")},
        **{f"journal_{name}": event["journal"][name] for name in ("partition", "offset", "index")},
        "record": (credit.record.value or b"").decode(),
    }
    for name, value in expected.items():
        if row[name] != value:
            return f"{name} {row[name]!r}, the event {value!r}"
    return None


def _check_warnings(dump: Dump, warnings: list[EmittedEvent], lost: set[str], report: Report) -> None:
    stored: dict[tuple[Any, ...], list[Row]] = defaultdict(list)
    for row in dump.warnings:
        stored[row["journal_partition"], row["journal_offset"], row["journal_index"]].append(row)
        report.counts["stored warnings"] += 1
    for one in warnings:
        event = one.event
        rows = stored.pop((event["journal"]["partition"], one.offset, one.index), [])
        if len(rows) != 1:
            text = f"{len(rows)} times in billing's table"
            report.add("billing", "doubled" if rows else "lost", event_id(event), text)
            continue
        names = ("account", "subscription", "year_starts_on", "percent", "used_minutes", "quota_minutes")
        expected = {"kind": WARNINGS[event["type"]], **{name: event[name] for name in names}}
        different = [name for name, value in expected.items() if str(rows[0][name]) != str(value)]
        if different:
            report.add("billing", "wrong", event_id(event), f"billing's table has another {different[0]}")
    for position, (row, *_) in stored.items():
        kind = next(kind for kind, name in WARNINGS.items() if name == row["kind"])
        name = event_id({**row, "type": kind, "year_starts_on": str(row["year_starts_on"])})
        if name not in lost:
            report.add("billing", "doubled", name, f"stored from {position}, on no topic")
