"""A published history with its credits, for `garant verify` to compare."""

from __future__ import annotations

import json
from collections.abc import Sequence
from datetime import date

from click.testing import CliRunner, Result
from sqlalchemy import Engine

from cli.main import app
from garant.events import (
    Check,
    CheckOutcome,
    CreditGranted,
    EmittedEvent,
    ProbeResults,
    TargetDeclared,
    TermsPublished,
)
from garant.terms import BUILT_IN
from garant.time import HOUR, MINUTE, Instant, parse_instant
from shared.topics import TOPIC_OF
from tests.kit.databases import SetClock
from tests.services.audit.kit.example_journal import Publish, emitted_events, journal, october_with_outages
from tests.services.billing.kit.basics import DEFAULT_LIMITS, book_credit

NEW_TERMS = TermsPublished("t2", date(2027, 1, 1), major=True, terms=BUILT_IN)
RECORDS = journal([*october_with_outages(), ("2026-11-02T08:00:00.000Z", NEW_TERMS)])
EMITTED = emitted_events(RECORDS)
OUTAGE_CREDIT, UPTIME_CREDIT = (
    (event, data)
    for event, data in sorted(EMITTED, key=lambda emitted: emitted[0].journal.offset)
    if isinstance(event, CreditGranted)
)


def publish_all(publish: Publish, emitted: Sequence[tuple[EmittedEvent, bytes]] = EMITTED) -> None:
    for event, data in emitted:
        publish(TOPIC_OF[type(event)], data)


def book(billing: Engine, *credits: tuple[CreditGranted, bytes]) -> None:
    for credit, data in credits:
        assert book_credit(billing, credit, data, "sla.credits/0/0/0", SetClock(), DEFAULT_LIMITS) == "booked"


def verify(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["verify", "--settle", "0", *arguments])


def differences(*arguments: str) -> dict[str, str]:
    """The details of the differences, by id."""
    result = verify("--json", *arguments)
    found = {one["id"]: one["detail"] for one in map(json.loads, result.stdout.splitlines())}
    assert result.exit_code == bool(found), result.output
    return found


BEGAN = parse_instant("2026-10-01T00:00:00.000Z")
LOCATIONS = ("zurich", "geneva")
INTERVAL = 5 * MINUTE


def declared(target="shop", confirm=2, locations=LOCATIONS):
    checks = (Check("tcp:443", True),)
    return TargetDeclared(target, target, INTERVAL // 1000, checks, locations, confirm, confirm, BEGAN)


def probed(outcome_of, hours=12, declarations=None, targets=("shop",)):
    """`outcome_of(hour, location)` is what a location sees; `declarations` are published at their hours."""
    declarations = {0: declared()} if declarations is None else dict(declarations)
    for slot in range(BEGAN, BEGAN + hours * HOUR, INTERVAL):
        hour = (slot - BEGAN) / HOUR
        if hour in declarations:
            yield slot, declarations[hour]
        for location in LOCATIONS:
            outcome = outcome_of(hour, location)
            results = tuple(CheckOutcome(one, "tcp:443", outcome, None, None) for one in targets)
            yield slot + 1000, ProbeResults(location, Instant(slot), results)


def two_outages(hour, location):
    return "down" if 1 <= hour < 3 or 9 <= hour < 10 else "up"
