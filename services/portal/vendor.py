"""The name, brand and other details of the vendor who runs the portal, fetched from support."""

from __future__ import annotations

from contextlib import suppress

from fastapi.responses import Response
from msgspec import Struct

from garant.client import RequestRefused, ServiceClient
from garant.client.support.portal import GET_VENDOR
from garant.client.support.profile import Brand, SeverityTexts
from garant.client.tokens import TokenMissing
from garant.terms import BUILT_IN
from garant.time import SECOND
from shared.clock import Clock
from shared.locales.locale import format_for_country
from shared.profile.brand_files import BrandFile, brand_files

_ASK_AFTER_MS = 10 * SECOND
_TIMEOUT_S = 3.0


class Vendor(Struct, frozen=True):
    """The vendor's name, the address that customers write to, and the time zone of the terms."""

    name: str = ""
    address: str = ""
    zone: str = BUILT_IN.zone
    files: dict[str, BrandFile] = {}
    links_paused: bool = False
    product: str = ""
    brand: Brand = Brand()
    severities: SeverityTexts = {}
    features: list[str] | None = None


class KnownVendor:
    """Caches the vendor's details, so that pages can show them even while support is unreachable."""

    def __init__(self, support: ServiceClient, clock: Clock) -> None:
        self._support, self._clock = support._replace(timeout_s=_TIMEOUT_S), clock
        self._vendor: Vendor | None = None
        self._ask_at = 0

    def serve_file(self, name: str) -> Response:
        """Serves the stylesheet or the logo. Another pod may link to a newer version than this pod knows. If
        `name` is not the known version, this serves the known one and forbids browsers to cache it."""
        if (file := self.read().files.get(name.rpartition(".")[2])) is None:
            return Response(status_code=404)
        cache = "public, max-age=31536000, immutable" if file.name == name else "no-store"
        return Response(file.content, headers={"Cache-Control": cache}, media_type=file.media_type)

    def read(self) -> Vendor:
        """Returns the cached vendor. Every ten seconds, a call blocks to refresh the cache from support."""
        if self._vendor is None or self._clock() >= self._ask_at:
            self._ask_at = self._clock() + _ASK_AFTER_MS
            with suppress(RequestRefused, TokenMissing):
                found = self._support.call(GET_VENDOR)
                brand = found.brand.plain() if found.brand else Brand()
                format_for_country(brand.country)
                files, product = brand_files(brand), brand.product or brand.company
                whose = found.name, found.address, found.zone, files, found.links_paused
                self._vendor = Vendor(*whose, product, brand, found.severities, found.features)
        return self._vendor or Vendor()
