"""The texts of console and portal: the same in each language, and written as in Switzerland."""

from __future__ import annotations

import re
import tomllib
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from garant.choices import LANGUAGES, Language
from shared.locales.locale import read_translations
from shared.terms.fields.lookup import all_fields
from tests.kit.source_files import ROOT, TEMPLATE_ROOTS, sources
from tests.repository.kit.translations import fields

SHARED, CONSOLE, PORTAL = TEMPLATE_ROOTS
each_folder = pytest.mark.parametrize(
    "folder",
    [folder for root in TEMPLATE_ROOTS for folder in sorted(root.iterdir())],
    ids=lambda folder: f"{folder.parents[1].name}/{folder.name}",
)


def read_texts(folder: Path, language: Language = "en") -> dict[str, str]:
    return tomllib.loads((folder / f"{language}.toml").read_text())


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_shared_texts_of_an_erasure_have_the_same_values_in_every_language(language):
    texts, english = (read_translations("shared", "locales", one) for one in (language, "en"))
    keys = [key for key in english if key.startswith("erased_")]
    assert keys
    assert [fields(texts[key]) for key in keys] == [fields(english[key]) for key in keys]


@pytest.mark.parametrize("language", LANGUAGES)
def test_events_and_verdicts_have_the_same_texts_and_values_in_every_language(language):
    texts, english = (
        {
            key: fields(text)
            for key, text in read_translations("shared.figures", "staff_translations", one).items()
        }
        for one in (language, "en")
    )
    assert texts == english


@each_folder
@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_texts_with_the_same_values_in_them(
    folder: Path, language: Language
) -> None:
    texts = read_texts(folder, language)
    english = read_texts(folder)
    assert texts.keys() == english.keys()
    for key, text in texts.items():
        assert fields(text) == fields(english[key]), key
        assert not re.search("['<>ß„“”]", text), key  # typewriter apostrophes, markup, German orthography
        assert language != "fr" or not re.search(" [:;?!]", text), key  # a line must not break there


@each_folder
def test_no_screen_changes_the_texts_of_all_pages(folder: Path) -> None:
    texts = read_texts(folder).keys() - {"screen"}
    common = {"months", "weekdays", "quarters", *read_translations("shared", "locales", "en")}
    for layout in {SHARED / "layout", CONSOLE / "layout"} - {folder}:
        common |= read_texts(layout).keys()
    assert texts & common == set()


@pytest.mark.parametrize("root", [CONSOLE, PORTAL], ids=["console", "portal"])
def test_no_application_replaces_a_shared_template_or_text(root: Path) -> None:
    names = Counter(path.relative_to(one) for one in (SHARED, root) for path in one.glob("*/*.html"))
    assert [name for name, count in names.items() if count > 1] == []
    for folder in root.iterdir():
        if (SHARED / folder.name).exists():
            assert read_texts(folder).keys() & read_texts(SHARED / folder.name).keys() == set()


def test_the_portal_has_every_text_that_its_templates_and_the_shared_code_name() -> None:
    known = set(read_translations("shared", "locales", "en"))
    known |= {key for root in (SHARED, PORTAL) for folder in root.iterdir() for key in read_texts(folder)}
    code = "".join(path.read_text() for path in list_files(SHARED.parent, PORTAL.parent))
    named = set(re.findall(r"""(?:\bt|\blocale\.text|\blocale\.markup)\("([\w-]+)"(?! ~)""", code))
    assert len(named) > 200
    assert named - known == set()


def list_files(*folders: Path) -> list[Path]:
    return [path for folder in folders for pattern in ("*.py", "*.html") for path in folder.rglob(pattern)]


def list_users(folder: Path) -> list[Path]:
    """The files that may use the texts of `folder`. A shared text that only the console uses belongs
    there."""
    if folder.parent != CONSOLE:
        return list_files(SHARED.parent, PORTAL.parent)
    code = sources("services/console", "shared/pages", "shared/imports")
    code += sources("shared/terms/fields") if folder.name == "terms" else []
    return [ROOT / path for path in code] + list_files(CONSOLE if folder.name == "layout" else folder)


@cache
def find_keys(path: Path) -> tuple[list[str], list[str]]:
    """The words that a source file quotes, and the beginnings of the keys that it puts together."""
    source = path.read_text()
    beginnings = re.findall(r"""["']([a-z][a-z_]*_)(?:\{|["'] ~)""", source)
    beginnings += [f"{one}_" for one in re.findall(r'name_choices\([\w.]+, "([a-z_]+)"', source)]
    return re.findall(r"""["']([a-z][a-z_-]*)["']""", source), beginnings


@each_folder
def test_every_text_is_used(folder: Path) -> None:
    found = [find_keys(path) for path in list_users(folder)]
    quoted = {word for words, _ in found for word in words}
    quoted |= {key for field in all_fields() for key in field.choices.values()}
    beginnings = tuple(one for _, some in found for one in some)
    unused = [
        key
        for key in read_texts(folder)
        if key not in quoted
        and re.sub("_(one|many|text)$", "", key) not in quoted
        and not key.startswith(beginnings)
    ]
    assert unused == []
