"""How countries write an address, and on which paper."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal

_PATTERNS = {
    "PR US": "{town}, {state} {postal_code}",
    "AU CA CN CO ID JP KR TH TW VN": "{town} {state} {postal_code}",
    "GB HK IE ZA": "{town}\n{state}\n{postal_code}",
    "IN NZ": "{town} {postal_code}\n{state}",
    "BR": "{town} - {state}\n{postal_code}",
    "CH IT": "{postal_code} {town} {state}",
    "MX": "{postal_code} {town}, {state}",
}
_NUMBER_FIRST = ("US", "AU", "CA", "FR", "GB", "HK", "IE", "IN", "NZ", "PR", "ZA")
_US_LETTER = ("BZ", "CA", "CL", "CO", "CR", "GT", "MX", "NI", "PA", "PH", "PR", "SV", "US", "VE")
"""The countries that use US Letter paper, from `paperSize` in Unicode's CLDR."""
_WINDOW_ON_THE_RIGHT = ("BE", "CH", "ES", "FR", "IT", "LI", "LU", "MC", "PT")


def format_address(address: Mapping[str, str], *, as_first_issued: bool = False) -> list[str]:
    """The lines of an address, without the country, such as "Austin, TX 78701". The state may be missing, or
    be part of the town. Set `as_first_issued` for invoices up to version 3, which must print as they always
    did. On those, an address without a state has the Swiss layout, whatever its country."""
    country, state = address["country"], address.get("state", "")
    if as_first_issued:
        country = country if state and country != "PR" else ""
    elif address["town"].endswith(f", {state}"):
        state = ""
    street = "{building_number} {street}" if country in _NUMBER_FIRST else "{street} {building_number}"
    patterns = (one for countries, one in _PATTERNS.items() if country in countries.split())
    town = next(patterns, "{postal_code} {town}\n{state}")
    if not state:
        town = re.sub(r"[ ,-]*\{state\}", "", town)
    lines = (one.format_map(address) for one in ("{name}", street, *town.splitlines()))
    return [line.strip() for line in lines if line.strip()]


def has_states(country: str) -> bool:
    """Whether a country's addresses usually name a state or province."""
    return country not in ("CH", "GB") and any(country in countries.split() for countries in _PATTERNS)


def paper_size(country: str) -> Literal["a4", "us-letter"]:
    """The paper that is usual in a country, by the name that Typst has for it."""
    return "us-letter" if country in _US_LETTER else "a4"


def window_side(country: str) -> Literal["left", "right"]:
    """The side on which a country's usual envelopes have their window."""
    return "right" if country in _WINDOW_ON_THE_RIGHT else "left"
