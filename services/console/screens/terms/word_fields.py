"""The form fields for the terms' free texts, each named by its path, like "clauses.0.title.en".

All plans share these texts, so opening a plan in the form does not change them.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product
from typing import Any

from garant.client.support.profile import Brand, Profile
from garant.terms import ALL_WORDS_MOST, BINDING_URL, LONGEST_WORDS, Texts
from services.console.screens.terms.section_fields import SEVERITIES
from shared.pages.forms import Form
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import field_at

_LANGUAGES = Texts.__struct_fields__
_CLAUSES = [f"clauses.{number}" for number in range(field_at("clauses").max_length)]


def write_words(value: Any, path: str) -> dict[str, str]:
    """Flattens the texts in `value`, found at `path` in the terms, into form fields named by path."""
    if isinstance(value, str):
        return {path: value}
    parts = value.items() if isinstance(value, dict) else enumerate(value or ())
    return {name: text for key, one in parts for name, text in write_words(one, f"{path}.{key}").items()}


def read_words(form: Form) -> dict[str, Any]:
    """Reads the clauses, severity texts and binding URL from the form. Blank clauses are dropped."""

    def read(path: str, *keys: str) -> dict[str, dict[str, str]]:
        texts: dict[str, dict[str, str]] = {key: {} for key in keys}
        for key, language in product(keys, _LANGUAGES):
            if form.text(name := f"{path}.{key}.{language}", LONGEST_WORDS[key], required=False):
                texts[key][language] = form.values[name]
        return texts

    clauses = {path: one for path in _CLAUSES if any((one := read(path, "title", "text")).values())}
    for path, clause in clauses.items():
        for key, other in (("title", "text"), ("text", "title")):
            if not clause[key]:
                form.refuse(f"{path}.{key}.{next(iter(clause[other]))}", "form_required")
    severities = {one: read(f"severities.{one}", "name", "definition") for one in SEVERITIES}
    words = {"clauses": [*clauses.values()], "severities": severities}
    if sum(len(text.replace("\r", "").strip()) for text in write_words(words, "").values()) > ALL_WORDS_MOST:
        form.refuse("", "words_too_long", most=ALL_WORDS_MOST)
    if (url := form.text("binding_url", required=False)) and not BINDING_URL.match(url):
        form.refuse("binding_url", "binding_url_wrong")
    return words | {"binding_url": url or None}


def list_word_inputs(fields: Mapping[str, str], profile: Profile) -> dict[str, Any]:
    """Returns the clauses and languages that the form needs inputs for. Adds an empty clause if the person
    asked for one. The languages are the vendor's, plus any other that already has a text."""
    typed = {name.rpartition(".")[2] for name, text in fields.items() if text and name.startswith(WORD_KEYS)}
    offered = Brand(language=profile.language, languages=profile.languages).offered_languages()
    languages = dict.fromkeys(one for one in (profile.language, *_LANGUAGES) if one in {*offered, *typed})
    count = max(1, sum(any(name.startswith(f"{path}.") for name in fields) for path in _CLAUSES))
    return {"word_languages": [*languages], "clauses": _CLAUSES[: count + (fields.get("then") == "clause")]}
