"""Suggests settings, such as currency and time zone, from the vendor's country."""

from __future__ import annotations

from datetime import UTC, datetime
from importlib.resources import files

from garant.choices import LANGUAGES
from garant.client.billing.customers import SWISS
from garant.terms import BUILT_IN
from shared.calendar import zone


def list_country_zones(country: str) -> list[str]:
    # Babel's list has outdated names, such as Asia/Calcutta.
    lines = files("tzdata").joinpath("zoneinfo", "zone.tab").read_text(encoding="utf-8").splitlines()
    return [line.split("\t")[2] for line in lines if line.startswith(f"{country}\t")]


def suggest_settings(country: str) -> dict[str, str]:
    """A country's usual currency, time zone and language. A country with several UTC offsets gets no zone."""
    from babel.languages import get_official_languages
    from babel.numbers import get_territory_currencies

    zones, spoken = list_country_zones(country), get_official_languages(country, de_facto=True)
    offsets = {datetime.now(UTC).astimezone(zone(name)).utcoffset() for name in zones}
    return {
        "currency": next(iter(get_territory_currencies(country)), ""),
        "zone": zones[0] if len(offsets) == 1 else "",
        "language": next((one for one in spoken[:1] if one in LANGUAGES), "en"),
    }


def needs_own_terms(country: str, zone_name: str) -> bool:
    """Whether the built-in terms are in the wrong time zone for a vendor with these settings."""
    return zone_name != BUILT_IN.zone if zone_name else country not in ("", *SWISS)
