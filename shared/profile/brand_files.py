"""The stylesheet and logo that give the status page and the portal the vendor's look. These are separate
files because the pages' content security policy allows neither inline styles nor data URLs."""

from __future__ import annotations

from base64 import b64decode
from functools import lru_cache
from hashlib import sha256
from typing import NamedTuple

from garant.client.support.profile import Brand
from shared.profile.colours import readable_shade

_LIGHT, _DARK = "#eceff3", "#222b37"
"""The worst-case backgrounds of the light and the dark theme. The link colour must be readable on them."""


class BrandFile(NamedTuple):
    """A stylesheet or logo file. Its name changes with its content, so browsers may cache it for ever."""

    name: str
    media_type: str
    content: bytes

    @property
    def is_wordmark(self) -> bool:
        """Whether a logo is so wide that it presumably spells the name, which pages then do not repeat."""
        width, height = int.from_bytes(self.content[16:20]), int.from_bytes(self.content[20:24])
        return width > 1.5 * height


@lru_cache(maxsize=2)
def brand_files(brand: Brand) -> dict[str, BrandFile]:
    """The stylesheet under "css" if there is a colour, and the logo under "png" if there is one."""
    css = brand.colour and (
        f":root {{ --link: {readable_shade(brand.colour, _LIGHT)}; }}\n"
        "@media screen and (prefers-color-scheme: dark) "
        f"{{ :root {{ --link: {readable_shade(brand.colour, _DARK)}; }} }}\n"
        f".top, .portal > .side, .portal > .bar {{ box-shadow: inset 0 4px {brand.colour}; }}\n"
    )
    return {
        kind: BrandFile(f"brand.{sha256(content).hexdigest()[:10]}.{kind}", f"{family}/{kind}", content)
        for family, kind, content in (("text", "css", css.encode()), ("image", "png", b64decode(brand.png)))
        if content
    }
