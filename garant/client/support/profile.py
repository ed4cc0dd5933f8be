"""The vendor's profile: what an administrator sets on the Settings screen."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from garant.choices import LANGUAGES, Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

MAX_LOGO_BYTES = 5_000_000
MAX_LOGO_PIXELS = 16_000_000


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
    languages: str = Field(default="", description="What status page and portal offer, like de,en; else all")


@dataclass(frozen=True)
class Brand:
    """What pages, emails and PDFs show of the profile. `png` is the logo in base64."""

    company: str = ""
    product: str = ""
    colour: str = ""
    language: Literal["", Language] = ""
    png: str = ""
    country: str = ""
    currency: str = ""
    zone: str = ""
    languages: str = ""

    def plain(self) -> Brand:
        """A client's view of the brand as a value that can be compared and hashed."""
        return Brand(*(getattr(self, name) for name in Brand.__match_args__))

    def name_product(self, product: str, company: str) -> str:
        """The product's name, given the names in variables or files. A product that is named after the
        company there follows the company's new name."""
        return self.product or (self.company if product == company else "") or product

    def offered_languages(self) -> tuple[Language, ...]:
        """The languages that customers can choose. The default language is always among them."""
        chosen = {self.language, *self.languages.split(",")} if self.languages else LANGUAGES
        return tuple(one for one in LANGUAGES if one in chosen)

    def default_language(self, configured: Language) -> Language:
        """The profile's language, or else the `configured` one of a file or variable if that is offered."""
        offered = self.offered_languages()
        return self.language or (configured if configured in offered else offered[0])


SeverityTexts = dict[str, dict[str, dict[str, str]]]
"""The vendor's words for the severities: by "name" or "definition", by language, and by severity."""
GET_SEVERITIES = Endpoint("GET", "/profile/severities", SeverityTexts)
GET_BRAND = Endpoint("GET", "/profile/brand", Brand)
GET_PROFILE = Endpoint("GET", "/profile", Profile)
UPDATE_PROFILE = Endpoint("PATCH", "/profile", Profile)
