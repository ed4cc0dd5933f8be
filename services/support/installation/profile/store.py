"""Stores the profile with a row for each field, so that changes to different fields never undo each other."""

from __future__ import annotations

from collections.abc import Mapping

from sqlalchemy import Column, Connection, String, Table, Text, select

from services.support.tables import metadata
from shared.contracts.support.profile import Brand, Profile
from shared.database import upsert
from shared.locales.locale import format_for_country

profile = Table(
    "profile", metadata, Column("field", String(20), primary_key=True), Column("value", Text, nullable=False)
)


def read_profile(connection: Connection) -> Profile:
    rows = connection.execute(select(profile).where(profile.c.field.in_(Profile.model_fields)))
    return Profile.model_validate({row.field: row.value for row in rows})


def update_profile(connection: Connection, changes: Mapping[str, str]) -> None:
    for field, value in sorted(changes.items()):
        upsert(connection, profile, {"field": field, "value": value})


def read_brand(connection: Connection) -> Brand:
    """The brand, whose country also sets the format of numbers in emails."""
    rows = connection.execute(select(profile).where(profile.c.field.in_(Brand.__match_args__)))
    brand = Brand(**{row.field: row.value for row in rows})
    format_for_country(brand.country)
    return brand
