"""Stores the profile with a row for each field, so that changes to different fields never undo each other."""

from __future__ import annotations

from collections.abc import Mapping

from sqlalchemy import Connection, select

from garant.client.support.profile import Profile
from services.support.email.writing.brand_email import read_brand
from services.support.settings import SupportSettings
from services.support.tables import profile
from shared.database import upsert


def read_profile(connection: Connection) -> Profile:
    rows = connection.execute(select(profile).where(profile.c.field.in_(Profile.model_fields)))
    return Profile.model_validate({row.field: row.value for row in rows})


def update_profile(connection: Connection, changes: Mapping[str, str]) -> None:
    for field, value in sorted(changes.items()):
        upsert(connection, profile, {"field": field, "value": value})


def apply_profile(connection: Connection, settings: SupportSettings) -> SupportSettings:
    """Returns the settings with the names and languages overridden by the vendor's profile."""
    brand = read_brand(connection)
    is_unnamed = "sender_name" not in settings.model_fields_set
    values = {
        "vendor": brand.company,
        "sender_name": is_unnamed and brand.company and f"{brand.company} {settings.sender_name}",
        "product": brand.name_product(settings.product, settings.vendor),
        "default_language": brand.language,
        "staff_language": brand.language,
    }
    return settings.model_copy(update={name: value for name, value in values.items() if value})
