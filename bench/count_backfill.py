"""A backfill of request counts for a closed month: `python -m bench.count_backfill [SINGLE]`.

Five-minute counts go through the SLA projection, without Kafka: a whole month as a batch, and the first
SINGLE of them both as a batch and one by one, which takes time with the square of their number.
"""

from __future__ import annotations

import sys
import time
from datetime import date
from decimal import Decimal
from typing import Any

import msgspec
from msgspec.structs import replace

from bench.row import Row
from garant import events
from garant.events.count_batches import batch_counts
from garant.money import Amount
from garant.terms import Tier, Tiers
from garant.time import DAY, MINUTE, Instant, parse_instant
from services.sla.audit.present_history import apply_event
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.terms.versions import TermsVersions

_FIRST_DAY, _START = date(2026, 7, 1), parse_instant("2026-06-30T22:00:00.000Z")
_STEP, _MONTH = 5 * MINUTE, 8_928


def contract() -> list[events.Event]:
    """Terms that measure requests, and a subscription to a target that the probes found up all month."""
    terms = TermsVersions().on(_FIRST_DAY).terms
    assert terms.uptime is not None
    uptime = replace(terms.uptime, measure="requests", credit=Tiers((Tier(Decimal("99.9"), Decimal(10)),)))
    price = Amount(120_000)
    return [
        events.terms_event("t", _FIRST_DAY, False, replace(terms, uptime=uptime, outage=None)),
        events.SubscriptionStarted("a", "s", "cloud", ("app",), price, "CHF", "year", _FIRST_DAY, "fr"),
        events.TargetStateChanged("app", _START, "up", _START, ()),
        events.TargetsObserved(("app",), Instant(_START + 32 * DAY)),
    ]


def make_counts(number: int) -> list[events.RequestsCounted]:
    """The month's first counts. In each, 1 to 7 % of the requests have failed."""
    starts = range(_START, _START + number * _STEP, _STEP)
    return [events.RequestsCounted("app", Instant(at), Instant(at + _STEP), 100, 1 + at % 7) for at in starts]


def _backfill(counts: list[events.RequestsCounted]) -> dict[str, Any]:
    projection, now = SlaProjection(History()), _START + 40 * DAY
    for event in contract():
        apply_event(projection, event, now)
    began = time.process_time()
    emitted = [each for one in counts for each in apply_event(projection, one, now)]
    cpu_s = round(time.process_time() - began, 3)
    months = [one for one in emitted if isinstance(one, events.MonthClosed)]
    return {"cpu_s": cpu_s, "revisions": len(months), "down_ms": months[-1].down_ms}


def measure(single: int = 1_000) -> dict[str, Any]:
    """With a batch and without, the month must end with the same downtime."""
    old, new = _backfill(make_counts(single)), _backfill(batch_counts(make_counts(single)))
    assert old["down_ms"] == new["down_ms"], "the downtime differs"
    month = _backfill(batch_counts(make_counts(_MONTH)))
    return {"part": "count backfill", "single": single, "old": old, "new": new, "month": month}


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of `measure`."""
    if line["part"] != "count backfill":
        return []
    old, new, month = line["old"], line["new"], line["month"]
    what, compared = "Processor time of the SLA projection for", f"{new['cpu_s']:.2f} s"
    return [
        Row(f"{what} {line['single']:,} counts", "", f"{compared} (one by one: {old['cpu_s']:.2f} s)", None),
        Row(f"{what} a month of {_MONTH:,} counts", "", f"{month['cpu_s']:.2f} s", None),
        Row("Revisions of that month", "1", str(month["revisions"]), month["revisions"] == 1),
    ]


if __name__ == "__main__":
    print(msgspec.json.encode(measure(*map(int, sys.argv[1:]))).decode())
