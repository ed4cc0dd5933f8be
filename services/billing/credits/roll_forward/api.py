"""The HTTP route of the roll-forward, which shows how the balance of credits changed in a range of days."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Annotated, Any, Literal

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from garant.client.billing.roll_forward import ALL_FIGURES, ROLL_FORWARD_FIGURES, AnyFigure, RollForward
from garant.client.status.expected_credits import LIST_EXPECTED_CREDITS
from garant.errors import InvalidRequest
from garant.time import MINUTE
from services.billing.credits.roll_forward.rows import RollForwardRow, sum_rows
from services.billing.credits.roll_forward.store import count_undated, read_rows, touches_range
from services.billing.restore.history import list_restores
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.usage.missing import list_missing_usage
from services.billing.tables import customers
from shared.calendar import day_start, local_date
from shared.database import Clock, read_transaction
from shared.web.peer_client import PeerAway, PeerClient

_DAY = timedelta(days=1)
_STATUS_TIMEOUT_S = 15.0
_LAST_COMMIT_MS = 5 * MINUTE
"""How long after midnight a booking with the previous day's time may still be committed."""


def roll_forward_routes(engine: Engine, status: PeerClient, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.get("/roll-forward", response_model=RollForward)
    def show_roll_forward(
        first: Annotated[date | None, Query(alias="from")] = None,
        last: Annotated[date | None, Query(alias="to")] = None,
        figure: Annotated[AnyFigure | Literal["all"] | None, Query(description="Lists its rows")] = None,
        currency: Annotated[str | None, Query(description="Lists only the rows in this currency")] = None,
        offset: Annotated[int, Query(ge=0)] = 0,
        limit: Annotated[int | None, Query(ge=0, description="How many rows; all without it")] = None,
        extended: Annotated[
            bool, Query(description="Whether `all` includes `owed`, `overpaid` and the reconciliation")
        ] = False,
    ) -> dict[str, Any]:
        """Shows how the balance of all credits changed from the day `from` through the day `to`, in each
        currency. If both days are omitted, it covers the previous month."""
        with read_transaction(engine) as connection:
            # Unlike billing's own setting, the zone of the terms is fixed.
            now, zone = clock(), accepted_terms(connection).zone
            first, last = _choose_range(first, last, local_date(now, zone))
            rows = read_rows(connection, first, last, zone, now)
            undated = count_undated(connection, first, last, zone)
            restores = list_restores(connection, day_start(first, zone))
            missing = list_missing_usage(connection, local_date(now, zone))
            names = dict(connection.execute(select(customers.c.account, customers.c.name)).all())
        try:
            expected, problem = status.get(LIST_EXPECTED_CREDITS, _STATUS_TIMEOUT_S), None
        except PeerAway as away:
            expected, problem = [], str(away)
        rows += [
            RollForwardRow(
                "expected", None, one.account, one.subscription, one.credit, one.currency, one.amount
            )
            for one in expected
            if touches_range(one.period, first, last, zone)
        ]
        wanted = (ALL_FIGURES if extended else ROLL_FORWARD_FIGURES) if figure == "all" else (figure,)
        chosen = [row for row in rows if row.figure in wanted and currency in (None, row.currency)]
        chosen.sort(key=lambda row: (ALL_FIGURES.index(row.figure), row.day or last, row.credit))
        # Of several restores on one day, the one that reaches furthest back sorts last, so `intact` keeps it.
        restores.sort(key=lambda restore: -restore[1])
        end = day_start(last + _DAY, zone)
        intact = {  # a restore into an empty database leaves no day intact
            local_date(at, zone): local_date(until, zone) if until else first
            for at, until in restores
            if until < end
        }
        unknown = {"expected": None} if problem else {}
        return {
            "first_day": first,
            "last_day": last,
            "zone": zone,
            "is_provisional": now < end + _LAST_COMMIT_MS,
            "restores": [{"day": day, "intact_until": intact[day]} for day in sorted(intact)],
            "currencies": {name: {**sums, **unknown} for name, sums in sum_rows(rows).items()},
            "expected_problem": problem,
            "missing_usage": sum(one.month <= f"{last:%Y-%m}" for one in missing),
            "undated": undated,
            "row_count": len(chosen),
            "rows": [row._asdict() | {"name": names.get(row.account)} for row in chosen[offset:][:limit]],
        }

    return routes


def _choose_range(first: date | None, last: date | None, today: date) -> tuple[date, date]:
    if first is None and last is None:
        last = today.replace(day=1) - _DAY
        return last.replace(day=1), last
    if first is None or last is None or not date(1970, 1, 2) <= first <= last < date(9000, 1, 1):
        raise InvalidRequest(
            "give a first day and a last day that is not before it, like 2027-01-01 and 2027-01-31"
        )
    return first, last
