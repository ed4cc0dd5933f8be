"""The vendor's own words in files, the API, the comparison and the command's preview."""

import json
from datetime import date

import msgspec
import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from cli.commands.terms_preview import format_added_sentences
from garant.choices import LANGUAGES
from garant.client import STATUS, SUPPORT, RequestRefused
from garant.client.support.profile import UPDATE_PROFILE
from garant.events import terms_event
from garant.events.codec import decode_event, encode
from garant.events.terms_forms import read_terms
from garant.terms import ALL_WORDS_MOST, BUILT_IN, Texts
from services.support.api import build_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.terms.drafts.own_words import compare_words
from shared.terms.drafts.preview import request_body
from shared.terms.drafts.shapes import SHAPES
from shared.terms.drafts.template import format_yaml
from shared.terms.drafts.traps import find_traps
from shared.terms.wording.locale import terms_locale
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.own_words import EXCLUSIONS, WORDS, clause, with_words
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import serve_terms
from tests.system.oracle.compare import replay_with_product, replay_with_restarts
from tests.system.oracle.random_v3_histories import v3_history


def draft(terms):
    return terms_event("1", date(2099, 1, 1), False, terms)


def file_with(words):
    return f"{format_yaml(draft(BUILT_IN), {})}\n  {words}\n"


PIECES = [
    "\n",
    "\r\n",
    " ",
    "\u00a0",
    "\t",
    "- ",
    "#",
    ": ",
    "no",
    "null",
    "base",
    "1_000",
    "“",
    "”",
    '"',
    "|",
]


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.lists(st.sampled_from([*PIECES, "e\u0301", "en:", "---", "```"]) | st.text(max_size=3)).map("".join)
)
@example(EXCLUSIONS)
@example("word " * 1_999)
@example("a\n  chf_per_hour: 5")
def test_any_text_is_the_same_after_a_file(read, text):
    if Texts(en=text).en:
        written = draft(with_words(SHAPES["plans"], clauses=[clause(text)]))
        assert read(format_yaml(written, {}, "EUR")) == written == decode_event(encode(written))


def test_a_file_has_a_clause_as_people_would_write_it():
    assert "        en: |-\n          Downtime does not" in format_yaml(draft(with_words()), {})


@pytest.mark.parametrize("text", ["no", "1.10", "1_000", "base", "2027-01-01", "a#b"])
def test_a_text_without_quotes_is_not_taken_for_another_value(read, text):
    assert (
        read(file_with(f"severities: {{down: {{name: {{en: {text}}}}}}}")).terms.severities.down.name.en
        == text
    )


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        (
            "clauses: [{title: Exclusions, text: {en: x}}]",
            r'clauses\[0\].title: must be texts .* like {en: "',
        ),
        ("clauses: [{title: {en: War, flood}, text: {en: x}}]", "title: must be texts in quotes"),
        ("clauses: [{title: {es: x}, text: {en: x}}]", "by en, de, fr, it"),
        ("clauses: [{title: {}, text: {en: x}}]", "title: must be given in at least one language"),
        ("clauses: [{title: {en: null}, text: {en: x}}]", "title.en: has no text"),
        ("clauses: [{title: {en: x}}]", "text: is missing"),
        (
            "severities:\n    down:\n      name:\n        en: Priority #1",
            "what follows the #; put the text in",
        ),
        (
            "severities:\n    down:\n      definition:\n        en: Either\n          - a",
            "lose its line breaks",
        ),
        *(
            (f"severities:\n    down:\n      name:\n        {line}", "put the text in quotes")
            for line in ('"en": See #5', "en : See #5", "en: &Co is excluded")
        ),
        ('severities: {down: {name: {en: "a\\nb"}}}', "name: must be one line"),
        (f"severities: {{down: {{name: {{de: {'x' * 61}}}}}}}", "at most 60 characters in de"),
        ("severities: {down: P1}", "must be a mapping with name, definition"),
        ("binding_url: javascript:alert(1)", "binding_url: must be like https://"),
        ("binding_url: https://fjord.example@other.example/", "binding_url: must be like https://"),
        (f"clauses: {json.dumps([clause('x' * 9_000)] * 7)}", "clauses: must have at most 60,000 characters"),
    ],
    ids=lambda one: one[:30],
)
def test_what_yaml_would_misread_or_the_terms_cannot_hold_is_refused_with_advice(read, words, advice):
    with pytest.raises(ConfigurationInvalid, match=advice):
        read(file_with(words))


def test_words_can_be_written_in_each_of_our_languages():
    assert set(Texts.__struct_fields__) == set(LANGUAGES)


def test_line_ends_and_control_characters_are_the_same_from_any_source():
    assert Texts(en=" a \r\n\r\n\t- b\x1b[2J\u202e\u2028c\n").en == "a\n\n - b [2J\nc"


@pytest.mark.parametrize("key", WORDS)
def test_words_need_form_4(key):
    fields = msgspec.to_builtins(BUILT_IN) | {key: WORDS[key]}
    assert draft(read_terms(fields, 4)).form == 4
    with pytest.raises(ValueError, match=f"unknown field `{key}`"):
        read_terms(fields, 3)


def test_a_clause_that_is_added_or_removed_leaves_the_others_unchanged():
    old, new = (with_words(clauses=[clause(one, one) for one in titles]) for titles in ("ABC", "NAB"))
    assert [row for row in compare_words(old, new) if row[1] != row[2] and "title" in row[0]] == [
        ("clauses.0.title.en", "", "N"),
        ("clauses.2.title.en", "C", ""),
    ]


def test_without_the_vendors_languages_those_of_the_texts_are_expected():
    found = [one for one in find_traps(with_words()) if one.code == "language_missing"]
    assert {one.values["language"]: one.values["count"] for one in found} == {"fr": 6, "de": 2, "en": 2}


def test_the_command_shows_changes_warns_of_languages_and_publishes_what_it_showed(
    tmp_path, clean_environment
):
    def publish(text, options=""):
        (tmp_path / "terms").write_text(text)
        return garant(f"terms publish {tmp_path / 'terms'} {options}")

    with (
        serve_terms(tmp_path) as published,
        support_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
    ):
        SUPPORT.call(UPDATE_PROFILE, body={"language": "de", "languages": "de,it"})
        publish(format_yaml(draft(with_words()), {}))
        assert published[0].terms == with_words()
        for form in ("--json", ""):
            shown = garant(f"terms show 1 --effective-on 2099-02-01 {form}")
            assert "Changes (*): none." in publish(shown, "--dry-run")
        preview = publish(shown.replace("- war", "- flood"), "--dry-run")
        assert "* clauses[0].text.en\n    -   - war\n    +   - flood\n" in preview
        assert [one in preview for one in ("language it,", "language de,", "language fr,")] == [
            True,
            True,
            False,
        ]
        assert "Garant adds these sentences" in preview
        body = request_body(draft(BUILT_IN))
        body["terms"]["clauses"] = [clause("x" * 10_000)] * (ALL_WORDS_MOST // 10_000)
        with pytest.raises(RequestRefused, match="at most 60,000 characters"):
            STATUS.post("/terms", body)


def test_the_review_names_what_the_vendor_did_not_choose():
    added, on_claim = (format_added_sentences(draft(SHAPES[name])) for name in ("built-in", "plans"))
    for words in ("automatically", "carries over", "still owed", "could not measure", "acknowledgement"):
        assert words in added
    assert "after the last day of the month" in on_claim  # the vendor chose the days, but not their start
    for words in ("We promise an uptime", "automatically"):
        assert words not in on_claim
    assert "acknowledgement" in on_claim
    assert "has no exclusions" in added
    assert "has no exclusions" not in format_added_sentences(draft(with_words(clauses=[])))


def test_a_paragraph_that_nobody_has_declared_as_chosen_is_pointed_out():
    assert terms_locale("en").paragraph("head_days").is_added


@pytest.mark.parametrize("seed", range(3))
def test_words_change_no_figure(seed):
    def in_form_4(event):
        return event | {"type": "TermsPublishedV3", "form": 4}

    plain, worded = v3_history(seed), v3_history(seed)
    for one, other in zip(plain, worded, strict=True):
        if one["event"]["type"].startswith("TermsPublished"):
            one["event"] = in_form_4(one["event"])
            other["event"] = one["event"] | {"terms": one["event"]["terms"] | WORDS}
    assert plain != worded
    assert replay_with_restarts(worded) == replay_with_product(plain) != []
