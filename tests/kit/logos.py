"""Logos for tests."""

from base64 import b64encode
from io import BytesIO
from typing import Any

from PIL import Image, ImageDraw

from garant.client.support.profile import Brand
from services.support.installation.profile.logo import encode_logo


def draw_logo(ink: str = "black") -> Image.Image:
    """A disc and a word on a transparent background."""
    image = Image.new("RGBA", (600, 200))
    draw = ImageDraw.Draw(image)
    draw.ellipse((20, 20, 180, 180), "#ff8800")
    draw.text((200, 20), "acme", ink, font_size=140)
    return image


def save(image: Image.Image, format: str = "PNG", **options: Any) -> bytes:
    image.save(file := BytesIO(), format, **options)
    return file.getvalue()


BRAND = Brand("Acme", "Acme", "#ff8800", "it", b64encode(encode_logo(save(draw_logo()))).decode())
