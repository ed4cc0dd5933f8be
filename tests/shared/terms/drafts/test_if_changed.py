"""`garant terms publish --if-changed` succeeds for the same content, and never for other content."""

import json
import re
from pathlib import Path

import msgspec
import pytest
from fastapi import FastAPI
from fastapi.responses import JSONResponse

from cli.commands.terms_comparison import find_repeated
from cli.commands.terms_preview import list_differences
from garant.client.reading import read as read_answer
from garant.client.status.terms import TermsResponse
from garant.terms import Terms
from shared.terms.drafts.draft_json import Draft
from shared.terms.drafts.preview import request_body
from shared.terms.drafts.template import file_fields
from tests.cli.kit.commands import garant, refusal, serve_api
from tests.kit.own_words import WORDS
from tests.shared.kit.status_api import published

__all__ = ["published"]
TERMS = Path(__file__).with_name("all_fields.yaml").read_text().replace("2027-01-01", "2020-01-01")
PUBLISH = "terms publish --if-changed"


def as_listed(draft):
    fields = {"built_in_applied": True, "state": "past", "verdict": "accepted"} | request_body(draft)
    return read_answer(TermsResponse, json.loads(json.dumps(fields)))


def mutations(value):
    """Yields copies of a JSON value, each with one part removed or changed."""
    yield None
    if isinstance(value, dict):
        for key, part in value.items():
            yield {name: other for name, other in value.items() if name != key}
            if key != "chf_per_hour":  # it has no effect beside per_hour
                yield from (value | {key: changed} for changed in mutations(part))
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield value[:index] + value[index + 1 :]
            yield from ([*value[:index], changed, *value[index + 1 :]] for changed in mutations(part))
    elif isinstance(value, int):
        yield not value if isinstance(value, bool) else value + 1
    elif isinstance(value, str):
        yield from (f"{value}x", re.sub(r"\d(?=\D*$)", lambda digit: str(int(digit[0]) ^ 1), value))


@pytest.mark.slow
def test_a_change_of_any_value_is_a_difference(read):
    fields = request_body(read(TERMS))
    fields = json.loads(json.dumps(fields | {"terms": fields["terms"] | WORDS}))
    assert set(fields["terms"]) == set(Terms.__struct_fields__)
    original, tried = msgspec.convert(fields, Draft), 0
    for changed in mutations(fields):
        try:
            draft = msgspec.convert(changed, Draft)
        except msgspec.ValidationError:
            continue
        if draft != original and draft.version == original.version:
            assert list_differences(as_listed(original), draft), changed
            assert list_differences(as_listed(draft), original), changed
            tried += 1
    assert tried > 150


@pytest.mark.parametrize(
    ("old", "new", "differences"),
    [
        ("percent_of_fee: 3,", "percent_of_fee: 3.0,", []),
        ("down: 1h", "down: 60 minutes", []),
        ("zone: base", "zone: Europe/Berlin  # the office", []),
        ("missed: 2, of: 3", "of: 3, missed: 2", []),
        ("whole_period: true", "whole_period: yes\n    period: month", []),
        ("major: false", "major: true", ["* major: false -> true"]),
        ("2020-01-01", "2020-01-02", ["* effective_on: 2020-01-01 -> 2020-01-02"]),
        ("major:", "built_in_applied: no\nmajor:", ["* built_in_applied: true -> false"]),
        ("99.95\n", "99.99\n", ["* plans.gold.uptime.target_percent: 99.95 -> 99.99"]),
    ],
)
def test_meaning_is_compared_and_spelling_is_not(read, old, new, differences):
    assert old in TERMS
    assert list_differences(as_listed(read(TERMS)), read(TERMS.replace(old, new))) == differences


def test_a_folder_of_versions_is_published_once(published, tmp_path):
    first = TERMS.replace("major:", "built_in_applied: no\nmajor:")
    later = TERMS.replace("2020-01-01", "2099-01-01")
    files = [tmp_path / name for name in ("first", "later")]
    for file, text in zip(files, (first, later), strict=True):
        file.write_text(text.replace("v3", file.name))
        assert "dry run" in garant(PUBLISH, str(file), "--dry-run")
        assert "unchanged" not in garant(PUBLISH, str(file))
    for file, event, state in zip(files, published, ("in force", "coming"), strict=True):
        for text in (file.read_text(), json.dumps(file_fields(event)), garant("terms show", file.name)):
            file.write_text(text)
            shown = garant(PUBLISH, str(file))
            assert shown.startswith(f"unchanged: {file.name}\n")
            assert f"state: {state}" in shown
    assert garant(PUBLISH, str(files[0]), "--dry-run").startswith("unchanged")
    assert "published already" in refusal("terms publish", str(files[0]))
    assert "built_in_applied: false -> true" in refusal(PUBLISH, str(files[0]), "--built-in-applied=yes")
    assert garant(PUBLISH, str(files[1]), "--built-in-applied=no").startswith("unchanged")
    assert len(published) == 2


def test_an_answer_about_the_built_in_terms_need_not_be_repeated(published, read):
    read(TERMS)
    garant("terms publish f --built-in-applied=no")
    assert garant(PUBLISH, "f").startswith("unchanged")


@pytest.mark.parametrize("day", ["2020-01-01", "2099-01-01"])
def test_a_new_name_alone_publishes_nothing(published, read, day):
    for name in ("v3", "v4"):
        read(TERMS.replace("2020-01-01", day).replace("v3", name))
        shown = garant(PUBLISH, "f")
    assert shown.startswith("unchanged: v3\n")
    assert len(published) == 1


def test_going_back_to_a_replaced_version_needs_a_new_name(published, read):
    good = TERMS.replace("2020-01-01", "2099-01-01")
    for text in (good, good.replace("v3", "oops").replace("99.95\n", "99.99\n")):
        read(text)
        garant(PUBLISH, "f")
    read(good)
    assert "v3 was replaced by version oops" in refusal(PUBLISH, "f")
    read(good.replace("v3", "v4"))
    garant(PUBLISH, "f")
    assert [event.version for event in published] == ["v3", "oops", "v4"]


def test_a_repeat_that_only_publishing_notices_is_unchanged(published, read, monkeypatch):
    is_behind = False

    def check_while_behind(*_):
        nonlocal is_behind
        is_behind = True

    def find_and_catch_up(draft, listed, states_built_in):
        nonlocal is_behind
        listed, is_behind = [] if is_behind else listed, False
        return find_repeated(draft, listed, states_built_in)

    monkeypatch.setattr("shared.terms.drafts.preview.check_terms", check_while_behind)
    monkeypatch.setattr("cli.commands.terms_comparison.find_repeated", find_and_catch_up)
    read(TERMS)
    assert [garant(PUBLISH, "f").startswith("unchanged") for _ in range(2)] == [False, True]
    read(TERMS.replace("major: false", "major: true"))
    assert "major: false -> true" in refusal(PUBLISH, "f")


@pytest.mark.parametrize(
    ("versions", "reason"),
    [
        ([{"verdict": "rejected"}], "published already"),
        ([{"verdict": "partly rejected"}], "published already"),
        ([{"verdict": "rejected"}, {"major": True}], "major: true -> false"),
        ([{}, {"major": True}], "major: true -> false"),
    ],
)
def test_a_rejected_or_doubtful_version_is_not_unchanged(read, clean_environment, versions, reason):
    listed, api = as_listed(read(TERMS)), FastAPI()
    api.get("/terms")(lambda: [listed | version for version in versions])
    api.post("/terms/check")(lambda: JSONResponse({"detail": "published already"}, 409))
    with serve_api(api, "status"):
        assert reason in refusal(PUBLISH, "f")
