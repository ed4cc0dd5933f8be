"""The routes for the signatures that appear below staff's personal replies."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.support.tickets import Signature
from services.support.people.staff.api import StaffPath
from services.support.tables import staff_signatures
from services.support.tickets.personal_replies import read_signature
from shared.database import read_transaction, upsert, write_transaction
from shared.requests.support.tickets import PutSignature


def signature_routes(engine: Engine) -> APIRouter:
    routes = APIRouter(prefix="/signatures", tags=["tickets"])

    @routes.get("/{person:path}")
    def show(person: StaffPath) -> Signature:
        """The signature of a member of staff."""
        with read_transaction(engine) as connection:
            return Signature(text=read_signature(connection, person))

    @routes.put("/{person:path}")
    def put(person: StaffPath, body: PutSignature) -> Signature:
        """Replace the signature. Removing or erasing the person deletes it."""
        with write_transaction(engine) as connection:
            upsert(connection, staff_signatures, {"person": person, "text": body.text})
        return Signature(text=body.text)

    return routes
