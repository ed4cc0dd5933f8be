"""Every field of the terms has a description and its translations, and the rest follows from those."""

import json
from datetime import date

import msgspec
import pytest
import yaml
from msgspec import Struct

from garant.choices import LANGUAGES
from garant.events import terms_event
from garant.terms import WEEKDAYS, Plan, Terms
from services.console.rendering import read_locale
from services.console.screens.terms.terms_fields import read_terms, write_fields
from services.console.screens.terms.wording import describe_value
from shared.pages.forms import Form
from shared.terms.drafts.draft_json import Draft
from shared.terms.drafts.preview import compare_terms
from shared.terms.drafts.template import file_fields, format_yaml
from shared.terms.drafts.terms_file import read_terms_file
from shared.terms.fields import kinds
from shared.terms.fields.descriptions import DESCRIPTIONS
from shared.terms.fields.lookup import fields_of
from tests.shared.kit.terms_wording import terms_with, words

WITHOUT_OPTIONS = {
    "uptime.maintenance.excluded": True,
    "uptime.credit": {"rule": "tiers", "tiers": [{"below_percent": "99.5", "percent_of_fee": "10"}]},
}


def walk(struct, descends=lambda _: True, at=()):
    for key, field in fields_of(struct).items():
        yield (*at, key), field
        for inner in field.classes if descends(field) else ():
            yield from walk(inner, descends, (*at, key))


def is_always_there(field):
    return field.kind is kinds.SECTION or (field.kind is kinds.GROUP and field.is_required)


OPTIONS = {
    ".".join(path): field for path, field in walk(Plan, is_always_there) if path[1:] and not field.is_required
}


def test_the_model_and_the_descriptions_have_the_same_fields():
    assert list(walk(Draft))
    for struct, described in DESCRIPTIONS.items():
        assert described.keys() == set(struct.__struct_encode_fields__)


def test_a_field_without_a_description_is_named():
    class Cap(Struct):
        per: str

    with pytest.raises(LookupError, match=r"describe Cap\.per in"):
        fields_of(Cap)


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_label_hint_and_choice_is_translated(language):
    texts = read_locale(language, "terms").translations.keys() | {"", *WEEKDAYS}
    for path, field in walk(Plan, lambda field: field.kind is not kinds.HOLIDAYS):
        choices = () if field.kind is kinds.SEVERITY_LIST else field.choices.values()
        assert {field.label, field.hint, field.heading, *field.words.values(), *choices} - texts == set(), (
            path
        )


@pytest.mark.parametrize("path", OPTIONS)
def test_the_example_of_an_optional_field_survives_file_and_editor_and_is_put_in_words(path, tmp_path):
    def read(text):
        (tmp_path / "terms").write_text(text)
        return read_terms_file(tmp_path / "terms")

    needed = {"uptime.period": "year"} if path == "uptime.share_of" else {}
    old = terms_with(WITHOUT_OPTIONS, needed, {} if path.startswith("outage") else {"outage": None})
    field, written = OPTIONS[path], file_fields(terms_event("1", date.min, False, old))
    assert field.comment
    part = written["terms"]
    for key in path.split(".")[:-1]:
        part = part.setdefault(key, {})
    part[field.key] = yaml.safe_load(field.example)
    draft = read(json.dumps(written))
    assert read(format_yaml(draft, {})) == draft

    form = Form(write_fields(msgspec.to_builtins(draft.terms)), read_locale("en", "terms"))
    assert (msgspec.convert(read_terms(form, draft.terms.zone), Terms), form.errors) == (draft.terms, {})

    [row] = [
        row for row in compare_terms(old, draft.terms)[0] if row.is_changed and row.new is not msgspec.UNSET
    ]
    assert row.path == path
    for language in LANGUAGES:
        locale = read_locale(language, "terms")
        assert describe_value(path, row.old, locale) != describe_value(path, row.new, locale)
        assert words(draft.terms, language) != words(old, language)
