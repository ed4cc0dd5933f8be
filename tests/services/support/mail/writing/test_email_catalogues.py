"""The four catalogues of the emails fit each other and the templates."""

import re
from importlib.resources import files
from string import Formatter
from typing import get_args

import pytest
from jinja2 import UndefinedError

from garant.choices import LANGUAGES, Language
from services.support.mail.writing.render_email import render_email
from shared.locales.locale import read_translations
from shared.requests.support.customer_emails import DocumentKind

TEMPLATES = "\n".join(
    file.read_text()
    for file in files("services.support.mail").joinpath("templates").iterdir()
    if file.name.endswith(".txt")
)


def read_texts(language: Language) -> dict[str, str]:
    texts = {}
    for key, entry in read_translations("services.support", "mail/templates", language).items():
        texts |= {key: entry} if isinstance(entry, str) else {f"{key}.{name}": entry[name] for name in entry}
    return texts


def placeholders(language: Language) -> dict[str, set[str]]:
    return {
        key: {name for _, name, _, _ in Formatter().parse(text) if name is not None}
        for key, text in read_texts(language).items()
    }


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_keys_and_placeholders(language: Language) -> None:
    assert placeholders(language) == placeholders("en")


@pytest.mark.parametrize("language", LANGUAGES)
def test_no_text_can_change_the_layout(language: Language) -> None:
    assert [key for key, text in read_texts(language).items() if not re.fullmatch(r"[^|\n]+", text)] == []


def test_the_templates_use_exactly_the_texts_of_the_catalogue() -> None:
    keys = {key for key in read_texts("en") if "." in key and not key.startswith("severity_keywords.")}
    documents = {f"credit.{kind}" for kind in get_args(DocumentKind)}  # `customer_emails.py` lists these
    assert set(re.findall(r'\bt\("(.+?)"', TEMPLATES)) == keys - documents


def test_the_templates_have_no_words_of_their_own() -> None:
    outside_of_tags = re.sub(r"\{[{%#].*?[}%#]\}(/\w+)?", "", TEMPLATES, flags=re.DOTALL)
    assert re.findall(r"\w+", outside_of_tags) == []


def test_a_placeholder_without_a_value_is_an_error() -> None:
    with pytest.raises(UndefinedError, match="'number' is undefined"):
        render_email("invoice", "en", {})
