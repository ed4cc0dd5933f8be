"""Whatever has an entry for each language leaves none out, and no page has a list of its own."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from cli.commands.settings import set_settings
from garant.choices import LANGUAGES
from shared.user_input.words import read_language
from tests.kit.source_files import PACKAGES, ROOT


def product_files(pattern: str) -> list[Path]:
    return [file for package in PACKAGES for file in (ROOT / package).rglob(pattern)]


def test_each_folder_of_translations_has_every_language() -> None:
    folders = [file.parent for file in product_files("en.toml")]
    expected = [folder / f"{language}.toml" for folder in folders for language in LANGUAGES]
    assert folders
    assert [file for file in expected if not file.exists()] == []


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_tables_by_language_have_every_language(language: str) -> None:
    assert read_language(language) == language
    styles = (ROOT / "shared/pages/static/console.css").read_text()
    assert f'[value="{language}"]:checked) [data-language="{language}"]' in styles
    assert re.search(rf"\b{language}: ", (ROOT / "cli/local/empty/status.yaml").read_text())
    (option,) = (one for one in set_settings.params if one.name == "language")
    assert language in re.findall(r"\w+", option.to_info_dict()["help"])


def test_no_template_or_script_lists_the_languages() -> None:
    quoted = re.compile(rf"""["'|(/]({"|".join(LANGUAGES)})(?=["'|)/])""")
    files = [*product_files("*.html"), *product_files("*.js")]
    assert [file for file in files if len(set(quoted.findall(file.read_text()))) >= 3] == []
