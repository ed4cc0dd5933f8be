"""Gives an email the vendor's logo and colour."""

from __future__ import annotations

from base64 import b64decode
from html import escape

from msgspec.structs import replace
from sqlalchemy import Connection, select

from garant.client.support.profile import Brand
from services.support.mail.writing.compose_email import Email, logo_id
from services.support.tables import profile
from shared.locales.locale import format_for_country
from shared.profile.colours import readable_shade

_TOP = '<div style="max-width:600px">'
"""Where the content of `email.html` begins."""
_BUTTON = '<td bgcolor="#0b5fa5"'


def read_brand(connection: Connection) -> Brand:
    """Reads the vendor's brand. As a side effect, sets the number format of emails to the brand's country."""
    rows = connection.execute(select(profile).where(profile.c.field.in_(Brand.__match_args__)))
    brand = Brand(**{row.field: row.value for row in rows})
    format_for_country(brand.country)
    return brand


def brand_email(email: Email, brand: Brand) -> Email:
    """Returns the email with the vendor's logo, or else the company's name, at the top of its HTML. The logo
    is embedded in the email, because mail programs block remote images."""
    if email.html is None or not (brand.company or brand.png or brand.colour):
        return email
    html, logo, name = email.html, b64decode(brand.png), escape(brand.company)
    mark = f"<strong>{name}</strong>"
    if logo:  # Outlook ignores max-height, so the size comes from the PNG's header
        width, height = int.from_bytes(logo[16:20]), int.from_bytes(logo[20:24])
        mark = f'<img src="cid:{logo_id(logo)}" alt="{name}" width="{min(240, 48 * width // height + 1)}">'
    if brand.colour:
        shade = readable_shade(brand.colour)  # the button's white text needs the same contrast as a link
        html = html.replace("<a href=", f'<a style="color:{shade}" href=')
        html = html.replace(_BUTTON, f'<td bgcolor="{shade}"')
    style = f"margin:0 0 20px 0;padding:0 0 12px 0;border-bottom:3px solid {brand.colour or '#dfe3e9'}"
    return replace(email, html=html.replace(_TOP, f'{_TOP}\n<p style="{style}">{mark}</p>'), logo=logo)
