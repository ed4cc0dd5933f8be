"""Every page of every Site is valid HTML, judged by the Nu Html Checker; every image is well-formed."""

from __future__ import annotations

import subprocess
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

import msgspec
import pytest

from cli.local.java import java_command
from tests.services.status.kit import sites

_GUESSES = "This document appears to be written in"
"""The checker guesses languages by the words, and takes names for it."""


@pytest.mark.slow
def test_every_page_is_valid_html(written: Path, nu: list[Path]) -> None:
    folders = (written / name for name in ("one-down", "corrected", "hostile"))
    pages = [str(page) for folder in folders for page in folder.rglob("*.html")]
    pages += [str(page) for page in written.glob("*/it/**/index.html") if "components" not in page.parts]
    done = subprocess.run(
        [
            *java_command(nu, "-Xss8m"),
            *("nu.validator.client.SimpleCommandLineValidator", "--format", "json", "--stdout"),
            *pages,
        ],
        capture_output=True,
        text=True,
    )

    messages = msgspec.json.decode(done.stdout)["messages"]
    errors = Counter(one["message"] for one in messages if not one["message"].startswith(_GUESSES))
    assert errors == Counter()
    assert len(pages) > 200


def test_every_badge_is_well_formed_and_has_a_text() -> None:
    files = (file for make in sites.ALL.values() for file in sites.list_files(make()).items())
    badges = [(path, render()) for path, render in files if path.endswith(".svg")]
    for path, badge in badges:
        root = ElementTree.fromstring(badge)  # noqa: S314 - our own
        assert root.tag == "{http://www.w3.org/2000/svg}svg"
        if path.startswith("badge/"):
            title = root.find("{http://www.w3.org/2000/svg}title")
            assert title is not None
            assert title.text == root.get("aria-label")
            assert title.text
    assert len(badges) > 50
