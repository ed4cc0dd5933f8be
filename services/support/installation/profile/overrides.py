"""Lets the profile win over support's variables."""

from sqlalchemy import Connection

from services.support.installation.profile.store import read_brand
from services.support.settings import SupportSettings


def apply_profile(connection: Connection, settings: SupportSettings) -> SupportSettings:
    """The settings with the profile's names and language in place of the variables'."""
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
