"""Countries by their ISO 3166 codes, and by their names in our languages."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

from garant.choices import LANGUAGES
from shared.user_input.errors import UnreadableValue
from shared.user_input.words import fold_text, nearest, word_keys

_NO_COUNTRIES = {"AC", "CP", "CQ", "DG", "EA", "EU", "EZ", "IC", "QO", "TA", "UN", "XA", "XB", "ZZ"}
"""Regions to which Unicode's CLDR gives a code, but which no invoice may name."""
_NOT_STATED = {"na", "nc", "so"}
"""Abbreviations that are not country codes: N/A is not Namibia, n.c. not New Caledonia, s.o. not Somalia."""
_OTHER_NAMES = {
    "AT": ("A",),
    "CH": ("Svizra", "Swiss"),
    "CZ": ("Czech Republic", "Tschechische Republik", "République tchèque", "Repubblica Ceca"),
    "DE": ("D",),
    "FR": ("F",),
    "GB": ("UK", "Great Britain", "England", "Grossbritannien", "Grande-Bretagne", "Gran Bretagna"),
    "HK": ("Hong Kong",),
    "IT": ("I",),
    "LI": ("FL", "Fürstentum Liechtenstein"),
    "NL": ("Holland", "The Netherlands", "Nederland"),
    "TR": ("Turkey",),
    "US": ("United States of America",),
}
"""Unofficial country names that appear in addresses, such as the D of D-10115 Berlin."""


@cache
def country_names(language: str) -> dict[str, str]:
    """Maps every country's code to its name in `language`, sorted by name."""
    from babel import Locale

    territories: dict[str, str] = dict(Locale(language).territories)
    codes = [code for code in territories if code.isalpha() and code not in _NO_COUNTRIES]
    return {code: territories[code] for code in sorted(codes, key=lambda code: fold_text(territories[code]))}


def read_country(text: str) -> str:
    """Reads "ch", "CHE", "Schweiz" or "Suisse" as "CH". Raises UnreadableValue, also for a partial name."""
    if (code := text.strip().upper()) in country_names("en"):
        return code
    if found := next(filter(None, map(_codes_by_name().get, word_keys(text) - _NOT_STATED)), None):
        return found
    close = nearest(text, (name for language in LANGUAGES for name in country_names(language).values()))
    hint = f"did you mean {close}?" if close else "write its name or its code, like CH"
    raise UnreadableValue("country", text, f"is not a country; {hint}")


def check_real_country(code: str) -> str:
    """Returns `code`, or raises ValueError if no country has it. Use this only for new input: a stored
    invoice party may have any two letters, and must still load."""
    if code not in country_names("en"):
        raise ValueError(f"no country has the code {code}; write its ISO 3166 code, like CH or GB")
    return code


def list_missing_parts(address: Mapping[str, str], seller_country: str = "") -> list[str]:
    """Lists the fields that a billing address lacks for an invoice. An address without a country counts as
    Swiss. Swiss addresses must have a postal code, so that a bare "Hong Kong" is not charged Swiss VAT. A
    German seller must give the full address (§ 14 UStG)."""
    needed = ["postal_code", "town"] if address.get("country", "CH") == "CH" else ["town"]
    if seller_country == "DE":
        needed = ["street", "postal_code", "town"] if address.get("country") == "DE" else ["street", *needed]
    return [name for name in needed if not address.get(name)]


@cache
def _codes_by_name() -> dict[str, str]:
    from babel.core import get_global

    countries = country_names("en")
    names = [(code, code) for code in countries]
    names += [
        (alias, codes[0])
        for alias, codes in get_global("territory_aliases").items()
        if len(alias) == 3 and alias.isalpha() and len(codes) == 1 and codes[0] in countries
    ]
    names += [(name, code) for language in LANGUAGES for code, name in country_names(language).items()]
    names += [(name, code) for code, others in _OTHER_NAMES.items() for name in others]
    codes: dict[str, set[str]] = {}
    for name, code in names:
        for key in word_keys(name):
            codes.setdefault(key, set()).add(code)
    return {key: found.pop() for key, found in codes.items() if len(found) == 1}
