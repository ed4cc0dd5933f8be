"""The routes of the vendor's profile."""

from __future__ import annotations

from base64 import b64encode
from hashlib import sha256

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.support.profile import Brand, Profile, SeverityTexts
from garant.errors import Conflict
from services.support.installation.profile.store import read_profile, update_profile
from services.support.mail.writing.brand_email import read_brand
from services.support.tickets.subscriptions.accepted_terms import fixed_zone, read_severity_texts
from shared.database import Clock, read_transaction, wall_clock, write_transaction
from shared.requests.support.profile import ProfileChange


def profile_routes(engine: Engine, clock: Clock = wall_clock) -> APIRouter:
    routes = APIRouter(prefix="/profile", tags=["people"])

    @routes.get("")
    def show() -> Profile:
        """Your company's names, logo, colour and region."""
        with read_transaction(engine) as connection:
            return read_profile(connection)

    @routes.get("/brand")
    def show_brand() -> Brand:
        """Your company's brand as pages, emails and PDFs show it, including the logo's image."""
        with read_transaction(engine) as connection:
            return read_brand(connection)

    @routes.get("/severities")
    def show_severities() -> SeverityTexts:
        """The name and definition of each ticket severity, by language, from the terms in force."""
        with read_transaction(engine) as connection:
            return read_severity_texts(connection, clock())

    @routes.patch("")
    def update(body: ProfileChange) -> Profile:
        """Change some fields of the profile. The other services pick up the change without a restart."""
        changes = body.model_dump(exclude_unset=True, exclude={"logo_file"})
        if "logo_file" in body.model_fields_set:
            from services.support.installation.profile.logo import encode_logo  # Pillow takes memory

            png = body.logo_file and encode_logo(body.logo_file)
            changes |= {"png": b64encode(png).decode(), "logo": sha256(png).hexdigest() if png else ""}
        with write_transaction(engine) as connection:
            if body.zone and (fixed := fixed_zone(connection)) not in (None, body.zone):
                raise Conflict(f"your terms or subscriptions have fixed the time zone as {fixed}; keep it")
            update_profile(connection, changes)
            return read_profile(connection)

    return routes
