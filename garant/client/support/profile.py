"""The vendor's profile, which an administrator edits on the console's Settings screen."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from garant.choices import LANGUAGES, Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

MAX_LOGO_BYTES = 5_000_000
MAX_LOGO_PIXELS = 16_000_000


class Profile(Answer):
    """The vendor's names, branding and regional settings. Each field is empty until an administrator sets it.
    A value that is set here overrides environment variables and configuration files."""

    company: str = ""
    product: str = ""
    colour: str = Field(default="", description="The brand colour, such as #0b5fa5")
    logo: str = Field(default="", description="The logo's SHA-256")
    language: Literal["", Language] = ""
    country: str = Field(default="", description="An ISO 3166 country code, such as DE")
    currency: str = Field(default="", description="An ISO 4217 currency code, such as EUR")
    zone: str = Field(default="", description="A time zone, such as Europe/Berlin")
    languages: str = Field(
        default="",
        description="The languages that the status page and the portal offer, like de,en. Empty means all "
        "languages",
    )
    outage_severity: Literal["", "off"] = Field(
        default="",
        description="Unless this is `off`, an email that names no severity opens a ticket with the severity "
        "`down` while a target of its subscription is down",
    )


@dataclass(frozen=True)
class Brand:
    """The parts of the vendor's profile that pages, emails and PDFs use. `png` is the logo in base64."""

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
        """Returns a copy that is a plain `Brand`, and so can be compared and hashed. A `Brand` that a client
        has read from a response is really a dict, which cannot be hashed."""
        return Brand(*(getattr(self, name) for name in Brand.__match_args__))

    def name_product(self, product: str, company: str) -> str:
        """Returns the product name to show: the name in the profile, or else `product`. The arguments are the
        names that are configured in environment variables or files.

        A product that is named after its company is renamed with the company. So if `product` equals
        `company`, and the profile has only a company name, that name is returned.
        """
        return self.product or (self.company if product == company else "") or product

    def offered_languages(self) -> tuple[Language, ...]:
        """The languages that customers can choose. The default language is always among them."""
        chosen = {self.language, *self.languages.split(",")} if self.languages else LANGUAGES
        return tuple(one for one in LANGUAGES if one in chosen)

    def default_language(self, configured: Language) -> Language:
        """Returns the default language in the profile. If the profile has none, returns `configured` if
        customers are offered that language, and otherwise the first offered language."""
        offered = self.offered_languages()
        return self.language or (configured if configured in offered else offered[0])


SeverityTexts = dict[str, dict[str, dict[str, str]]]
"""The vendor's names and definitions of the severities, indexed like `texts["name"]["en"]["down"]`."""
GET_SEVERITIES = Endpoint("GET", "/profile/severities", SeverityTexts)
GET_BRAND = Endpoint("GET", "/profile/brand", Brand)
GET_PROFILE = Endpoint("GET", "/profile", Profile)
UPDATE_PROFILE = Endpoint("PATCH", "/profile", Profile)
