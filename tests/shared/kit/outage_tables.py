"""Tables and incidents of former monitors, and what an import reads from them."""

from __future__ import annotations

import pytest

from garant.time import format_instant, parse_instant
from shared.imports.outages.problems import ImportRefused
from shared.imports.outages.table import read_outages
from shared.imports.outages.targets import KnownTargets

UP, SLOW, PARTIAL, MAJOR = "operational", "degraded_performance", "partial_outage", "major_outage"


def at(time):
    return time if "T" in time else f"2025-03-04T{time}:00.250Z"


def update(time, old=None, new=None, name="Shop", code="c1", **fields):
    affected = [{"code": code, "name": name, "old_status": old, "new_status": new}] if new else None
    times = {"created_at": at(time), "display_at": at(time)}
    return {"status": "identified", **times, "affected_components": affected, **fields}


def incident(*updates, resolved="20:00", name="Errors", **fields):
    state = {"status": "resolved" if resolved else "identified", "resolved_at": resolved and at(resolved)}
    own = {"id": name, "name": name, "impact": "major", "created_at": updates[0]["display_at"]}
    return {**own, **state, "incident_updates": updates[::-1], **fields}


MIXED = incident(update("09:00", UP, PARTIAL), update("10:00", PARTIAL, MAJOR), update("12:00", MAJOR, UP))
KNOWN = KnownTargets({"shop": "Webshop Müller", "mail": "Mail"}, {"shop": "shop.example"})
PERIOD = parse_instant("2026-01-01T00:00:00Z"), parse_instant("2026-12-01T00:00:00Z")
OUTAGE = ("shop", "2026-03-04T09:00:00.000Z", "2026-03-04T10:30:00.000Z")


def read(text, zone="UTC", named=()):
    return read_outages(text.encode(), PERIOD, zone, named, KNOWN)


def spans(text, state="down", **options):
    found = (one for one in read(text, **options).spans if one.state == state)
    return [(one.target, format_instant(one.starts_at), format_instant(one.ends_at)) for one in found]


def problems(text, **options):
    with pytest.raises(ImportRefused) as refusal:
        read(text, **options)
    return [one.message for one in refusal.value.problems]
