"""The request that changes the vendor's name, branding, languages and regional settings."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Literal

from pydantic import AfterValidator, Base64Bytes, Field

from garant.choices import LANGUAGES, Language
from garant.client.support.fields import check_one_line
from shared.calendar import spell_zone
from shared.profile.colours import read_colour
from shared.requests.request_body import RequestBody
from shared.user_input.countries import read_country
from shared.user_input.numbers import read_currency
from shared.user_input.words import read_language


def _unless_empty(read: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda text: text.strip() and read(" ".join(text.split())))


def _read_languages(text: str) -> str:
    chosen = {read_language(one) for one in text.replace(",", " ").split() or [text]}
    return ",".join(one for one in LANGUAGES if one in chosen)


_Text = Annotated[str, Field(max_length=100)]


class ProfileChange(RequestBody):
    """Changes to the vendor's profile. Omit a field to keep its value, or send it empty to clear it."""

    company: Annotated[_Text, _unless_empty(check_one_line)] = ""
    product: Annotated[_Text, _unless_empty(check_one_line)] = ""
    colour: Annotated[_Text, _unless_empty(read_colour)] = ""
    logo_file: Base64Bytes = Field(default=b"", description="A PNG, JPEG, WebP or SVG")
    language: Literal["", Language] = ""
    languages: Annotated[_Text, _unless_empty(_read_languages)] = ""
    country: Annotated[_Text, _unless_empty(read_country)] = ""
    currency: Annotated[_Text, _unless_empty(read_currency)] = ""
    zone: Annotated[_Text, _unless_empty(spell_zone)] = ""
    outage_severity: Literal["", "off"] = ""
