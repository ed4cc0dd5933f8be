"""The header says the vendor's name once, and offers the vendor's languages."""

from __future__ import annotations

import re
from base64 import b64encode
from pathlib import Path

import pytest
from PIL import Image

from garant.client.support.profile import Brand
from services.status.page.rendering.page_folder import PageFolder
from tests.kit.logos import save
from tests.services.status.kit import sites


@pytest.mark.parametrize(
    ("size", "shown"), [(None, ">Longhorn<"), ((9, 9), ">Longhorn<"), ((27, 9), 'alt="Longhorn"')]
)
def test_the_name_is_said_once_and_the_company_is_in_the_footer(
    size: tuple[int, int] | None, shown: str
) -> None:
    png = b64encode(save(Image.new("RGB", size))).decode() if size else ""
    site = sites.all_up().with_brand(Brand("Longhorn Software, Inc.", "Longhorn", png=png))
    header, _, rest = sites.render(site, "en/index.html").partition("<header")[2].partition("</header>")
    assert (header.count("Longhorn"), shown in header) == (1, True)
    assert "Longhorn Software, Inc." in rest.partition("<footer")[2]


@pytest.mark.parametrize(
    ("brand", "default", "offered"),
    [
        (Brand(), "fr", ["fr", "de", "it", "en"]),
        (Brand(language="en"), "en", ["fr", "de", "it", "en"]),
        (Brand(languages="en"), "en", []),
        (Brand(language="de", languages="en"), "de", ["de", "en"]),
    ],
)
def test_only_the_vendors_languages_are_offered_and_the_others_keep_their_addresses(
    tmp_path: Path, brand: Brand, default: str, offered: list[str]
) -> None:
    PageFolder(tmp_path, "fr").write(sites.nothing().with_brand(brand))
    html = (tmp_path / "index.html").read_text()
    assert f'<html lang="{default}' in html
    assert re.findall(r'<a [^>]*hreflang="(..)"', html) == offered
    assert (tmp_path / "it/feed.atom").exists()
    assert f'<a href="../{default}/"' in (tmp_path / "it/index.html").read_text()
