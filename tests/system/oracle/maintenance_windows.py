"""Standing maintenance windows: weekly hours that are excluded without an announcement."""

import json
from datetime import date
from functools import cache
from itertools import takewhile

from tests.system.oracle.clock import day_start, next_month
from tests.system.oracle.support_hours import OpenMinutes
from tests.system.oracle.terms import Body


def standing_windows(maintenance: Body, zone: str, first: date) -> list[tuple[int, int]]:
    """(start, end) of each window in the month that begins on `first`."""
    week = maintenance.get("windows") or {}
    has_hours = any(start < end for hours in week.values() for start, end in hours)
    return _of_month(json.dumps(week), zone, first) if has_hours else []


@cache
def _of_month(week: str, zone: str, first: date) -> list[tuple[int, int]]:
    windows = OpenMinutes(zone, json.loads(week), []).stretches(day_start(first, zone))
    return list(takewhile(lambda window: window[0] < day_start(next_month(first), zone), windows))
