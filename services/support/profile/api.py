"""The routes of the vendor's profile."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from services.support.profile.store import read_profile, update_profile
from shared.contracts.support.profile import Profile
from shared.contracts.support.requests.profile import ProfileChange
from shared.database import read_transaction, write_transaction


def profile_routes(engine: Engine) -> APIRouter:
    routes = APIRouter(prefix="/profile", tags=["people"])

    @routes.get("")
    def show() -> Profile:
        """Your company's names, logo, colour and region."""
        with read_transaction(engine) as connection:
            return read_profile(connection)

    @routes.patch("")
    def update(body: ProfileChange) -> Profile:
        """Change some fields. The other services follow without a restart."""
        changes = body.model_dump(exclude_unset=True)
        with write_transaction(engine) as connection:
            update_profile(connection, changes)
            return read_profile(connection)

    return routes
