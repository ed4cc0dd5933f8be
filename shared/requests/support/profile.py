"""The body that changes the vendor's profile."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Literal

from pydantic import AfterValidator, Base64Bytes, Field

from garant.choices import Language
from garant.client.support.fields import check_one_line
from shared.calendar import spell_zone
from shared.profile.colours import read_colour
from shared.requests.request_body import RequestBody
from shared.user_input.countries import read_country
from shared.user_input.numbers import read_currency


def _unless_empty(read: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda text: text.strip() and read(" ".join(text.split())))


_Text = Annotated[str, Field(max_length=100)]


class ProfileChange(RequestBody):
    """A field that is left out stays as it is. An empty one is unset."""

    company: Annotated[_Text, _unless_empty(check_one_line)] = ""
    product: Annotated[_Text, _unless_empty(check_one_line)] = ""
    colour: Annotated[_Text, _unless_empty(read_colour)] = ""
    logo_file: Base64Bytes = Field(default=b"", description="A PNG or JPEG")
    language: Literal["", Language] = ""
    country: Annotated[_Text, _unless_empty(read_country)] = ""
    currency: Annotated[_Text, _unless_empty(read_currency)] = ""
    zone: Annotated[_Text, _unless_empty(spell_zone)] = ""
