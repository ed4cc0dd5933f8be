"""Released names of the console that Garant itself no longer uses."""

from __future__ import annotations

from collections.abc import Mapping

from services.console.screens.terms.controls import CONTROLS


def list_used_options(fields: Mapping[str, str]) -> set[str]:
    """The names of the terms' form fields that have a value, and "credits" if any of that section has."""
    used = {name.partition("-")[0] for name, value in fields.items() if value.strip()}
    return used | {"credits"} if CONTROLS["credits"].is_used(fields) else used
