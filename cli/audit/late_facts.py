"""Prints late facts: events that changed a past result, or that overruled a measurement."""

from __future__ import annotations

from collections.abc import Sequence
from heapq import merge

import click

from garant.client.status.late_facts import LateFact
from garant.text import blank_unprintable
from garant.time import SECOND
from services.audit.figures.format_values import format_local_time

HEADING = "Recorded late, or not by the probes"


def describe_late_facts(facts: Sequence[LateFact], zone: str, most: int | None = None) -> list[str]:
    """Returns a line for each late event, followed by its effects. `most` limits the output to that many of
    the latest events, and to that many effects of each."""
    if not facts:
        return []
    from shared.figures.late_wording import word_late_fact  # only now: it loads translations

    by_event: dict[object, list[LateFact]] = {}
    for fact in facts:
        key = fact.recorded_at // SECOND, fact.kind, fact.stated_at, fact.targets, fact.authors, fact.reasons
        by_event.setdefault((key, fact.detail, fact.cause), []).append(fact)
    shown = list(by_event.values())[-(most or 0) :]
    lines = (
        [f"({len(by_event) - len(shown):,} earlier ones are left out)"] if len(shown) < len(by_event) else []
    )
    for effects in shown:
        first, worded = effects[0], [word_late_fact(one, "en", zone) for one in effects[:most]]
        lines.append(f"{format_local_time(first.recorded_at // SECOND * SECOND, zone)}: {worded[0].what}")
        known = ("target", first.targets), ("by", first.authors), ("reason:", first.reasons)
        if details := "; ".join(f"{label} {', '.join(values)}" for label, values in known if values):
            lines.append(f"  {details}")
        lines += [
            f"  {one.subscription}, {words.about}: {words.effect}"
            for one, words in zip(effects, worded, strict=False)
        ]
        lines += [f"  and {len(effects) - len(worded):,} more"] if len(worded) < len(effects) else []
    return [blank_unprintable(line) for line in lines]


def print_late_facts(parts: Sequence[tuple[list[LateFact], str]], most: int | None, err: bool) -> None:
    """Prints the events that changed past results. `parts` has (facts, time zone) for each partition."""
    if facts := list(merge(*(late for late, _ in parts), key=lambda one: one.recorded_at)):
        click.echo(
            "\n  ".join([f"{HEADING}:", *describe_late_facts(facts, parts[0][1], most)]) + "\n", err=err
        )
