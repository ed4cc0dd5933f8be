"""Grants a credit in a running installation, and reads its explanation."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from garant.client import BILLING
from garant.events import Check, CheckOutcome, Event, ProbeResults, TargetDeclared
from garant.events.codec import encode
from garant.time import DAY, HOUR, Instant, format_instant
from tests.cli.kit.commands import garant
from tests.kit.garant_up import garant_in
from tests.kit.waiting import eventually

GrantCredit = Callable[..., dict[str, Any]]
LOCATIONS = ("geneva", "lugano", "zurich")


def probe_results(target: str, start: int) -> Iterator[Event]:
    """A target that is probed each hour: down for 30 hours, as two of three locations see it."""
    yield TargetDeclared(target, "Shop", 3_600, (Check("tcp:443", True),), LOCATIONS, 2, 2, Instant(start))
    for hour in range(40):
        for location in LOCATIONS:
            is_down = 4 <= hour < 34 and location != "zurich"
            outcome, error = ("down", "refused") if is_down else ("up", None)
            result = CheckOutcome(target, "tcp:443", outcome, 900, error)  # type: ignore[arg-type]
            yield ProbeResults(location, Instant(start + hour * HOUR), (result,))


@pytest.fixture
def grant_credit(installation: dict[str, str], address: str, tmp_path: Path) -> GrantCredit:
    """`grant_credit(price)` lets a new customer's server be down for 30 hours; returns the credit for it."""
    del address

    def grant(price: str = "1200.00") -> dict[str, Any]:
        account = f"muster-{time.time_ns()}"
        start = (int(time.time() * 1_000) - 10 * DAY) // HOUR * HOUR
        subscription = {
            **{"account": account, "subscription": account, "deployment": "cloud", "targets": [account]},
            **{"price": price, "term": "year", "language": "fr"},
        }
        BILLING.post("/subscriptions", {**subscription, "starts_on": format_instant(start - 30 * DAY)[:10]})
        BILLING.put(f"/customers/{account}", {"name": account, "postal_code": "3920", "town": "Zermatt"})
        garant("invoice issue --subscription", account)  # sooner than billing's next round
        eventually(lambda: BILLING.get("/invoices", account=account))  # a later one would deduct the credit
        history = tmp_path / f"{account}.jsonl"
        history.write_bytes(b"\n".join(encode(event) for event in probe_results(account, start)))
        garant_in(installation)("publish", str(history))

        def find_credit() -> list[dict[str, Any]]:
            # Where the outage is in a closed month, that has a credit for a moment, too.
            credits = BILLING.get("/credits", account=account)
            return [one for one in credits if one["cause"] == "outage"]

        return eventually(find_credit)[0]  # type: ignore[no-any-return]

    return grant


def explained_page(client, path):
    eventually(lambda: "Verified." in client.get(f"{path}/explanation?after=9").text)
    return client.get(path).text
