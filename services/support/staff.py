"""The names of our own staff, so that pages can say who did something. Events and columns hold staff ids."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Response
from sqlalchemy import Engine, delete

from services.support.installation.staff.staff_access import find_staff
from services.support.tables import staff, staff_links, staff_sessions
from shared.contracts.support.fields import StaffId
from shared.contracts.support.requests.staff import StaffDetails
from shared.contracts.support.staff import StaffMember
from shared.database import read_transaction, upsert, write_transaction

StaffPath = Annotated[StaffId, Path()]


def staff_routes(engine: Engine) -> APIRouter:
    """The routes about our own staff."""
    routes = APIRouter(prefix="/staff", tags=["people"])

    @routes.get("")
    def list_all() -> list[StaffMember]:
        """Everybody whose name is known, by name."""
        with read_transaction(engine) as connection:
            return find_staff(connection)

    @routes.put("/{person:path}")
    def put(person: StaffPath, body: StaffDetails) -> StaffMember:
        """Record who uses the console. This gives no access, and does not change people who were invited."""
        with write_transaction(engine) as connection:
            upsert(
                connection, staff, {"person": person, **body.model_dump(exclude_unset=True)}, ~staff.c.invited
            )
            return find_staff(connection, person=person)[0]

    @routes.delete("/{person:path}", status_code=204)
    def erase(person: StaffPath) -> Response:
        """Forget the name of somebody who has left. What they did keeps their id."""
        with write_transaction(engine) as connection:
            for table in (staff, staff_links, staff_sessions):
                connection.execute(delete(table).filter_by(person=person))
        return Response(status_code=204)

    return routes
