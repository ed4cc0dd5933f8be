"""The console's texts: the same in each language, and written as in Switzerland."""

from __future__ import annotations

import re
from functools import cache
from importlib.resources import files
from pathlib import Path

import pytest

from garant.choices import LANGUAGES, Language
from shared.locales.locale import read_translations
from shared.terms.fields.lookup import all_fields
from tests.repository.kit.translations import fields

FOLDERS = sorted(folder.name for folder in files("services.console").joinpath("templates").iterdir())


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_shared_texts_of_an_erasure_have_the_same_values_in_every_language(language):
    texts, english = (read_translations("shared", "locales", one) for one in (language, "en"))
    keys = [key for key in english if key.startswith("erased_")]
    assert keys
    assert [fields(texts[key]) for key in keys] == [fields(english[key]) for key in keys]


@pytest.mark.parametrize("folder", FOLDERS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_texts_with_the_same_values_in_them(
    folder: str, language: Language
) -> None:
    texts = read_translations("services.console", f"templates/{folder}", language)
    english = read_translations("services.console", f"templates/{folder}", "en")
    assert texts.keys() == english.keys()
    for key, text in texts.items():
        assert fields(text) == fields(english[key]), key
        assert not re.search("['<>ß„“”]", text), key  # typewriter apostrophes, markup, German orthography
        assert language != "fr" or not re.search(" [:;?!]", text), key  # a line must not break there


@pytest.mark.parametrize("folder", FOLDERS)
def test_no_screen_changes_the_texts_of_all_pages(folder: str) -> None:
    texts = read_translations("services.console", f"templates/{folder}", "en").keys() - {"screen"}
    common = {"months", "weekdays", "quarters", *read_translations("shared", "locales", "en")}
    if folder != "layout":
        common |= read_translations("services.console", "templates/layout", "en").keys()
    assert texts & common == set()


@cache
def find_keys(path: Path) -> tuple[list[str], list[str]]:
    """The words that a source file quotes, and the beginnings of the keys that it puts together."""
    source = path.read_text()
    beginnings = re.findall(r"""["']([a-z][a-z_]*_)(?:\{|["'] ~)""", source)
    beginnings += [f"{one}_" for one in re.findall(r'name_choices\([\w.]+, "([a-z_]+)"', source)]
    return re.findall(r"""["']([a-z][a-z_-]*)["']""", source), beginnings


@pytest.mark.parametrize("folder", FOLDERS)
def test_every_text_is_used(folder: str) -> None:
    root = files("services.console")
    paths = [*Path(str(root)).rglob("*.py"), *root.joinpath("templates", folder).iterdir()]
    if folder == "layout":
        paths += [path for one in FOLDERS for path in root.joinpath("templates", one).iterdir()]
    if folder == "goodwill":
        paths += root.joinpath("templates", "credits").iterdir()
    if folder == "terms":
        paths += files("shared.terms.fields").iterdir()
    found = [find_keys(path) for path in paths if path.name.endswith((".py", ".html"))]
    quoted = {word for words, _ in found for word in words}
    quoted |= {key for field in all_fields() for key in field.choices.values()}
    beginnings = tuple(one for _, some in found for one in some)
    unused = [
        key
        for key in read_translations("services.console", f"templates/{folder}", "en")
        if key not in quoted
        and re.sub("_(one|many|text)$", "", key) not in quoted
        and not key.startswith(beginnings)
    ]
    assert unused == []
