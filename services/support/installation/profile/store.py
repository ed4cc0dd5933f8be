"""Stores the profile with a row for each field, so that changes to different fields never undo each other."""

from __future__ import annotations

import re
from collections.abc import Mapping

from sqlalchemy import Connection, select

from garant.client.support.profile import Profile
from services.support.mail.writing.brand_email import read_brand
from services.support.settings import SupportSettings
from services.support.tables import profile, terms_records
from shared.database import upsert

_OUTAGE_CHOSEN = "outage_chosen"
"""The row that exists once a person has saved `outage_severity`."""


def read_profile(connection: Connection) -> Profile:
    rows = connection.execute(select(profile).where(profile.c.field.in_(Profile.model_fields)))
    return Profile.model_validate({row.field: row.value for row in rows})


def update_profile(connection: Connection, changes: Mapping[str, str]) -> None:
    for field, value in sorted(changes.items()):
        upsert(connection, profile, {"field": field, "value": value})
    if "outage_severity" in changes:
        upsert(connection, profile, {"field": _OUTAGE_CHOSEN, "value": "yes"})


def is_outage_severity_unchosen(connection: Connection) -> bool:
    """Whether `outage_severity` may be off only because an upgrade found terms with a late credit. This
    repeats the test of the migration `20270110_outages_and_domains`, which left no other trace."""
    fields = select(profile).where(profile.c.field.in_(("outage_severity", _OUTAGE_CHOSEN)))
    if dict(connection.execute(fields).all()) != {"outage_severity": "off"}:
        return False
    terms = connection.scalars(select(terms_records.c.value)).all()
    return any(re.search(rb'"late_credit"\s*:\s*\{', bytes(one)) for one in terms)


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
