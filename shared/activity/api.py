"""Adds the activity log to a service's API."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import APIRouter, FastAPI, Query
from pydantic import Field
from sqlalchemy import Engine, Table, select, tuple_

from garant.client.activity import Activity
from garant.client.support.fields import RequestTime
from shared.activity.requests import record_requests
from shared.database import Clock, read_transaction
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById


class ActivityQuery(PageById):
    """Which changes to list."""

    after: str = Field(default="", pattern=r"^([0-9]{15}-[0-9a-f]+)?$", description="A change's position")
    account: AnyId | None = None
    target: list[AnyId] = Field(default=[], description="With `account`: also the changes of these targets")
    author: AnyId | None = None
    since: RequestTime | None = None
    before: RequestTime | None = None


def log_activity(api: FastAPI, engine: Engine, table: Table, clock: Clock, *owners: Table) -> APIRouter:
    """Makes `api` record its changes in `table`, and returns the route that lists them. A request may name
    only an object, such as a subscription, and no account. The object is then looked up in the `owners`
    tables, to find its account. The lookup uses each table's primary key."""
    api.add_middleware(record_requests, engine, table, owners, clock)
    routes, c = APIRouter(tags=["activity"]), table.c

    @routes.get("/activity", responses=PAGED, response_model=list[Activity])
    def list_activity(page: Annotated[ActivityQuery, Query()], cut: CutPage) -> Any:
        """Lists who changed what, the newest first."""
        query = select(table).filter_by(**page.model_dump(include={"author"}, exclude_none=True))
        if page.account is not None:
            of_targets = c.action.startswith("target.") & c.subject.in_(page.target)
            query = query.where((c.account == page.account) | of_targets)
        if page.since is not None:
            query = query.where(c.at >= page.since)
        if page.before is not None:
            query = query.where(c.at < page.before)
        if page.after:
            at, id = page.after.split("-")
            query = query.where(tuple_(c.at, c.id) < (int(at), id))
        with read_transaction(engine) as connection:
            rows = connection.execute(query.order_by(c.at.desc(), c.id.desc()).limit(page.limit + 1))
            changes = [{**row._asdict(), "position": f"{row.at:015d}-{row.id}"} for row in rows]
        return cut(changes, page, lambda one: one["position"])

    return routes
