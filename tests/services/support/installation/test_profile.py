"""The vendor's profile, and how it shows in emails."""

from __future__ import annotations

from email import message_from_bytes, policy
from io import BytesIO

import httpx2 as httpx
import pytest
from PIL import Image, ImageCms

from garant.client.support.profile import GET_BRAND, Brand
from garant.errors import InvalidRequest
from services.support.installation.profile import svg_drawing
from services.support.installation.profile.logo import encode_logo
from services.support.mail.reading.attachments import list_attachments
from services.support.tables import outgoing_emails
from shared.profile.colours import readable_shade
from tests.kit.logos import BRAND, draw_logo, save
from tests.services.status.kit.basics import rows


def test_a_change_leaves_other_fields_alone_and_an_empty_value_unsets(http: httpx.Client) -> None:
    assert set(http.get("/profile").json().values()) == {""}
    http.patch("/profile", json={"company": " Acme\u00a0GmbH ", "product": "Cloud", "colour": "#0A5"})
    http.patch("/profile", json={"product": "", "country": "de", "currency": "eur", "zone": "Europe/Berlin"})
    for field in ("company", "colour", "language", "country", "currency", "zone"):
        assert http.patch("/profile", json={field: "no\x00ne", "product": "Lost"}).status_code == 422
    values = [one for one in http.get("/profile").json().values() if one]
    assert values == ["Acme GmbH", "#00aa55", "DE", "EUR", "Europe/Berlin"]


def test_an_email_has_the_names_and_carries_the_logo_but_not_as_an_attachment(http, engine):
    http.patch("/profile", json={"company": "<Acme>", "colour": "#f80", "logo_file": BRAND.png})
    invoice = {"kind": "invoice", "number": "1", "account": "A", "total": "1", "pdf": "AAAA"}
    http.post("/invoice-emails", json={**invoice, "to": "a@b.example", "language": "en"})
    [row] = rows(engine, outgoing_emails)
    parts = {one.get_content_type(): one for one in message_from_bytes(row.data, policy=policy.strict).walk()}
    html = parts["text/html"].get_content()
    assert f'src="cid:{parts["image/png"]["Content-ID"][1:-1]}" alt="&lt;Acme&gt;"' in html
    assert "#ff8800" in html
    assert "Garant" not in html
    assert [one.name for one in list_attachments(row.data)] == ["1.pdf"]


def test_a_colour_changes_only_as_far_as_contrast_needs():
    assert readable_shade("#767676") == "#767676"  # the lightest grey with 4.5:1 on white
    assert readable_shade("#777777") == readable_shade("#ffffff") == "#757575"
    assert readable_shade("#000000", "#000000") == "#757575"
    assert readable_shade("#ffff00") == "#7a7a00"


def shown(file):
    return Image.open(BytesIO(encode_logo(file))).convert("RGB")


def test_a_logo_looks_as_in_a_viewer_and_loses_its_metadata():
    exif, srgb = Image.Exif(), ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    exif.update({274: 6, 315: "Anna"})  # orientation and artist
    turned = shown(save(Image.new("RGB", (8, 4)), "JPEG", exif=exif, icc_profile=srgb))
    assert (turned.size, turned.info) == ((4, 8), {})
    assert shown(save(Image.new("CMYK", (8, 8), (255, 0, 0, 0)), "JPEG")).getpixel((4, 4)) == (0, 255, 255)
    assert shown(save(Image.new("I;16", (8, 8), 100 * 257))).getpixel((4, 4)) == (100, 100, 100)
    for ink, background in (("black", (255, 255, 255)), ("white", (27, 36, 48))):
        assert shown(save(draw_logo(ink))).getpixel((0, 0)) == background


def test_other_files_are_refused():
    good, huge, empty = draw_logo(), Image.new("1", (4_001, 4_000)), Image.new("RGBA", (8, 8))
    for file in (save(good, "GIF"), save(good)[:500], save(good) + bytes(5_000_000), save(huge), save(empty)):
        with pytest.raises(InvalidRequest, match="use a PNG, JPEG, WebP or SVG"):
            encode_logo(file)


def test_a_webp_logo_keeps_its_transparency():
    assert shown(save(draw_logo("white"), "WEBP")).getpixel((0, 0)) == (27, 36, 48)


def svg(content: str) -> bytes:
    return f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 300 100">{content}</svg>'.encode()


SQUARE = '<rect width="90" height="90" fill="#ff8800"/>'


def test_an_svg_becomes_pixels_without_its_script():
    logo = shown(b"\xef\xbb\xbf\n" + svg(f'<script>alert(1)</script><a href="/home">{SQUARE}</a>'))
    assert (logo.width, logo.getpixel((70, 70)), logo.info) == (logo.height, (255, 136, 0), {})


@pytest.mark.slow
@pytest.mark.parametrize("font", ["", "Arial", "No Such Font"])
def test_text_in_an_svg_is_drawn_whatever_font_it_names(font):
    logo = shown(svg(f'{SQUARE}<text x="100" y="60" font-size="40" font-family="{font}">Müller</text>'))
    assert logo.width > 1.8 * logo.height


@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "advice"),
    [
        ("<g>", "export it again"),
        ('<text y="50">漢字</text>', "outlines"),
        ("<foreignObject><p>Acme</p></foreignObject>", "outlines"),
        ("<flowRoot><flowPara>Acme</flowPara></flowRoot>", "outlines"),
        ('<image href="logo.png" width="9" height="9"/>', "embed its images"),
        ('<use href="other.svg#mark"/>', "embed its images"),
    ],
)
def test_an_svg_that_would_lose_a_part_is_refused(content, advice):
    with pytest.raises(InvalidRequest, match=advice):
        encode_logo(svg(SQUARE + content))


def test_drawing_an_svg_is_given_up_after_a_time(monkeypatch):
    monkeypatch.setattr(svg_drawing, "_TIMEOUT_S", 0)
    with pytest.raises(InvalidRequest, match="too complex"):
        encode_logo(svg(SQUARE))


def test_languages_are_read_as_people_write_them(http: httpx.Client) -> None:
    assert http.patch("/profile", json={"languages": "English, DE en"}).json()["languages"] == "de,en"
    for wrong in ("en,es", ","):
        assert http.patch("/profile", json={"languages": wrong}).status_code == 422
    http.patch("/profile", json={"language": "it"})
    assert GET_BRAND.read(http.get("/profile/brand").json()).plain().offered_languages() == ("de", "it", "en")


def test_the_brand_of_a_release_without_languages_offers_all_and_is_the_same():
    brand = GET_BRAND.read({"company": "Acme"}).plain()
    assert (brand, brand.offered_languages()) == (Brand("Acme"), ("fr", "de", "it", "en"))
