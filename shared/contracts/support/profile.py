"""The vendor's profile: what an administrator sets on the Settings screen."""

from __future__ import annotations

from typing import Literal

from shared.choices import Language
from shared.contracts.answer import Answer, Field
from shared.contracts.endpoint import Endpoint


class Profile(Answer):
    """Each field is empty until it is set. A value here wins over variables and files."""

    company: str = ""
    product: str = ""
    colour: str = Field(default="", description="Like #0b5fa5")
    logo: str = Field(default="", description="The logo's SHA-256")
    language: Literal["", Language] = ""
    country: str = Field(default="", description="ISO 3166, like DE")
    currency: str = Field(default="", description="ISO 4217, like EUR")
    zone: str = Field(default="", description="Like Europe/Berlin")


GET_PROFILE = Endpoint("GET", "/profile", Profile)
UPDATE_PROFILE = Endpoint("PATCH", "/profile", Profile)
