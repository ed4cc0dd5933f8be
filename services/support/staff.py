"""The names of our own staff, so that pages can say who did something. Events and columns hold staff ids."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Response
from sqlalchemy import Engine, delete, select

from services.support.tables import staff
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
            rows = connection.execute(select(staff).order_by(staff.c.name, staff.c.person))
            return [StaffMember.model_validate(row, from_attributes=True) for row in rows]

    @routes.put("/{person:path}")
    def put(person: StaffPath, body: StaffDetails) -> StaffMember:
        """Record who uses the console. This gives no access, and does not change people who were invited."""
        with write_transaction(engine) as connection:
            upsert(
                connection, staff, {"person": person, **body.model_dump(exclude_unset=True)}, ~staff.c.invited
            )
            return StaffMember.model_validate(
                connection.execute(select(staff).filter_by(person=person)).one()
            )

    @routes.delete("/{person:path}", status_code=204)
    def erase(person: StaffPath) -> Response:
        """Forget the name of somebody who has left. What they did keeps their id."""
        with write_transaction(engine) as connection:
            connection.execute(delete(staff).where(staff.c.person == person))
        return Response(status_code=204)

    return routes
