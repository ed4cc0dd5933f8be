"""The route of staff's report on uptime, credits and support, and the task that keeps its figures ready."""

from __future__ import annotations

import asyncio
from datetime import date
from typing import Annotated

import structlog
from fastapi import APIRouter, Query, Response

from garant.client.fields import Time
from garant.client.status.report import Report
from garant.errors import Unavailable
from services.audit.reports.past_reports import PastReports
from services.audit.reports.report import CustomerPage, encode_report
from services.audit.reports.report_store import ReportStore, StoredReport
from shared.clock import Clock
from shared.web.api import AnyId

log = structlog.get_logger()

_MONTH = r"^[12][0-9]{3}-(0[1-9]|1[0-2])$"
_REFRESH_S = 0.02
"""How long a request may spend on refreshing the accounts that have just changed."""
_LOOK_EVERY_S = 1.0
_WORK_S = _PAUSE_S = 0.01
"""Work and pauses alternate, so that the public page in the same process gets at least half the time."""
_AFTER_FAILURE_S = 60.0


def report_routes(store: ReportStore, past: PastReports, clock: Clock) -> APIRouter:
    """The report's route. It is for staff only, because the report covers all customers."""
    routes = APIRouter(tags=["figures"])

    @routes.get("/report", response_model=Report, responses={202: {"description": "Not ready; ask again"}})
    def show_report(
        first: Annotated[str | None, Query(alias="from", pattern=_MONTH, examples=["2027-01"])] = None,
        last: Annotated[str | None, Query(alias="to", pattern=_MONTH, examples=["2027-12"])] = None,
        account: AnyId | None = None,
        search: Annotated[str, Query(description="Lists only customers with this in their account")] = "",
        also: Annotated[list[str] | None, Query(description="Accounts that the search finds, too")] = None,
        offset: Annotated[int, Query(ge=0)] = 0,
        limit: Annotated[int | None, Query(ge=0, description="How many customers; all without it")] = None,
        as_of: Annotated[Time | None, Query(description="Reports what the journal knew then")] = None,
    ) -> Response:
        """Uptime, credits, first responses and quota: in total, by month and by customer. By default the
        report covers the last twelve completed months. `as_of` needs a replay: ask again while the answer is
        202."""
        page = CustomerPage(search, frozenset(also or ()), offset, limit)
        if as_of is None:
            store.refresh(as_of := clock(), _REFRESH_S)
            stored: StoredReport | None = store.read()
        else:
            stored = past.read(as_of, clock())
        if stored is None:
            return Response(status_code=202)
        report = encode_report(stored, as_of, _first_day(first), _first_day(last), account, page)
        # Return bytes: FastAPI would serialise a model on the event loop, which the public page needs.
        return Response(report, media_type="application/json")

    return routes


def _first_day(month: str | None) -> date | None:
    return None if month is None else date.fromisoformat(f"{month}-01")


async def keep_report_ready(store: ReportStore, clock: Clock) -> None:
    """Keeps the report's figures up to date until cancelled. A failure does not affect the public page."""
    while True:
        try:
            while store.has_work(clock()):
                await asyncio.to_thread(store.refresh, clock(), _WORK_S)
                await asyncio.sleep(_PAUSE_S)
        except Unavailable:
            pass  # the replica says why
        except Exception as error:
            log.error("status.report.failed", error=str(error), exc_info=error)
            await asyncio.sleep(_AFTER_FAILURE_S)
        await asyncio.sleep(_LOOK_EVERY_S)
