"""What a postal code tells about the country of an address."""

from __future__ import annotations

import re

_UNIQUE = {
    "CA": r"[A-Z]\d[A-Z] ?\d[A-Z]\d",
    "GB": r"[A-Z]{1,2}\d[A-Z\d]? ?\d[A-Z]{2}",
    "NL": r"\d{4} ?[A-Z]{2}",
}
_FORMS = {
    **_UNIQUE,
    **dict.fromkeys(("AT", "AU", "BE", "CH", "DK", "LI", "NZ"), r"\d{4}"),
    **dict.fromkeys(("DE", "ES", "FI", "FR", "IT"), r"\d{5}"),
    "US": r"\d{5}([- ]?\d{4})?",
}


def fits_country(postal_code: str, country: str) -> bool:
    """Whether the postal code has the country's format. Any code fits a country whose format is not known."""
    return bool(re.fullmatch(_FORMS.get(country, ".*"), postal_code.upper()))


def infer_country(postal_code: str) -> str | None:
    """Returns the country if only it uses this postal code's format (CA for M5X 1A9), else None."""
    return next((country for country in _UNIQUE if fits_country(postal_code, country)), None)
