"""The screen that the modules beside this one add their pages to."""

from __future__ import annotations

from services.console.pages.renderer import read_locale
from services.console.staff.screen import Screen
from shared.contracts.client import quote_path
from shared.locales.locale import LANGUAGES

SCREEN = Screen("customers", position=2, shortcut="c")

LANGUAGE_CHOICES = [(language, read_locale(language, "layout").name) for language in LANGUAGES]
"""The languages in which customers get our emails and invoices, by their own names."""


def address_of(account: str) -> str:
    """The address of a customer's page."""
    return f"/customers/{quote_path(account)}"
