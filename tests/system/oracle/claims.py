"""The deadline for claiming a credit, and the downtime that still counts for it after it was taken away."""

from dataclasses import replace
from datetime import date, timedelta

from tests.system.oracle.clock import later, month_first
from tests.system.oracle.history import History
from tests.system.oracle.terms import Body


def claim_deadline(claim: Body, last_day: date) -> date | None:
    """None if the credit can be claimed at any time."""
    if claim.get("within_months") is not None:
        return later(month_first(last_day), claim["within_months"] + 1) - timedelta(days=1)
    return None if claim["within_days"] is None else last_day + timedelta(days=claim["within_days"])


def is_of_fifth_form(claim: Body | None) -> bool:
    return claim is not None and (claim.get("within_months") is not None or claim.get("from") == "outage")


def with_all_downtime(history: History) -> History:
    """The history without exclusions, and with only the corrections to "down"."""
    corrections = {
        target: [one for one in events if one["state"] == "down"]
        for target, events in history.corrections.items()
    }
    return replace(history, exclusions={}, corrections=corrections, reached=set())
