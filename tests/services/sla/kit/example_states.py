"""Histories that lead to a state with everything in it, for tests that save and restore it."""

from __future__ import annotations

from garant.events import ProbeEvent, TicketOpened, WorkLogged
from garant.time import MINUTE
from tests.services.sla.kit.probe_story import T0, WORDS, declared, result
from tests.services.sla.kit.story import (
    Story,
    announced,
    close_month,
    corrected,
    instant,
    maintenance_cancelled,
    november,
    published,
    started,
    terms_with,
)

_LETTERS = "uu?uu.du?dd?d"
_SPOOLED = "ud?"


def probe_records() -> list[tuple[ProbeEvent, int]]:
    """Targets that are steady, undecided, never reported, and waiting for votes."""
    records: list[tuple[ProbeEvent, int]] = []
    places = ("zrh", "gva", "fra")
    for name in ("steady", "silent", "waiting"):
        records.append((declared(("icmp", "tcp:443"), places, target=name), T0))
    records.append((declared(("icmp",), ("zrh",), target="doubt", confirm_down=4, confirm_up=2), T0))
    for minute, letter in enumerate(_LETTERS):
        at = T0 + minute * MINUTE
        if letter != ".":
            error = None if letter == "u" else "timeout"
            records.append((result(at, WORDS[letter], "zrh", error=error, target="doubt"), at + 700))
        for check in ("icmp", "tcp:443"):
            for place in places:
                records.append((result(at, "up", place, check, target="steady"), at + 800))
                if place != "fra" or minute < len(_LETTERS) - 2:
                    error = "refused" if place == "gva" else None
                    outcome = WORDS[_SPOOLED[minute % 3]]
                    records.append((result(at, outcome, place, check, error, "waiting"), at + 900))
    return records


def long_story() -> Story:
    """Months, credits, corrections, maintenance, terms, notices, work."""
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"), terms=terms_with(excluded=True))
    story.record(announced("2026-11-20 00:00", "2026-11-21 00:00"), maintenance_cancelled("2026-11-20 12:00"))
    story.record(announced("2026-11-16 00:00", "2026-11-17 00:00", name="M-2"))
    story.record(corrected("2026-11-25 00:00", "2026-11-25 09:00", "down"))
    story.record(corrected("2026-11-15 00:00", "2026-11-15 09:00", "down"))
    story.record(
        TicketOpened("A-1", "S-1", "T-1", "serious", "account", instant("2026-11-30 10:00")),
        WorkLogged("A-1", "T-1", "1", 50, instant("2026-11-30 11:00")),
    )
    close_month(story)
    story.record(published(terms_with(), "2027", "2027-01-01", major=True), started("S-2", "A-2"))
    return story
