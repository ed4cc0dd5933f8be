"""Each form of the terms means what it always has, and the later ones lose nothing."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from datetime import date
from decimal import Decimal
from functools import reduce
from hashlib import sha256
from typing import get_args

import msgspec
import pytest
from msgspec.structs import replace

from garant.events import AnyTermsPublished, TermsPublished, TermsPublishedV2, TermsPublishedV3, terms_event
from garant.events.codec import Undecodable, decode_event, encode
from garant.events.terms_forms import LATEST_FORM, in_form
from garant.terms import BUILT_IN, CreditTerms, Exact, OutageTerms, Plan, Terms
from tests.services.sla.kit.story import changed, started

DAY = date(2027, 1, 1)


def record(kind, change):
    document = json.loads(encode(kind("v", DAY, False, BUILT_IN)))
    change(document["terms"])
    return json.dumps(document).encode()


@pytest.mark.parametrize(
    "terms",
    [
        replace(BUILT_IN, zone="UTC"),
        replace(BUILT_IN, quota=None),
        replace(BUILT_IN, plans={"gold": Plan()}),
        replace(BUILT_IN, credits=CreditTerms(at_end="forfeited")),
        replace(BUILT_IN, outage=OutageTerms(24, Exact(Decimal(2)))),
    ],
)
def test_terms_with_anything_new_are_published_as_v2(terms):
    event = terms_event("v", DAY, False, terms)
    assert type(event) is TermsPublishedV2
    assert decode_event(encode(event)) == event


def test_new_fields_at_their_defaults_are_left_out():
    def spell_out(terms):
        terms["uptime"] |= {"period": "month", "step_minutes": 0}
        terms["outage"]["credit"] = {"rule": "exact", "times": "1.0"}
        terms |= {"plans": {}, "credits": {"fee": "days", "claim": None}}

    event = terms_event("v", DAY, False, decode_event(record(TermsPublishedV2, spell_out)).terms)
    expected = TermsPublished("v", DAY, False, replace(BUILT_IN, outage=OutageTerms(24, Exact())))
    assert encode(event) == encode(expected)


def test_the_first_form_ignores_the_new_fields_and_cannot_be_made_with_them():
    data = record(TermsPublished, lambda terms: terms["uptime"].update(period="quarter", step_minutes="x"))
    assert decode_event(data).terms == BUILT_IN
    with pytest.raises(ValueError, match="use TermsPublishedV2"):
        TermsPublished("v", DAY, False, replace(BUILT_IN, plans={"gold": Plan()}))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda terms: terms.update(quota=None), "Expected `object`, got `null` - at `$.terms.quota`"),
        (
            lambda terms: terms["support"]["first_response"]["cloud"].update(down="30m"),
            r"Expected `str` matching regex '^[0-9]{1,4}(h|bd)$(?!\\n)' - at "
            "`$.terms.support.first_response.cloud.down`",
        ),
    ],
)
def test_the_first_form_is_refused_in_the_words_that_histories_have(change, reason):
    with pytest.raises(Undecodable) as refusal:
        decode_event(record(TermsPublished, change))
    assert str(refusal.value) == reason


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda terms: terms.update(credits={"cap": "100"}), "unknown field `cap`"),
        (lambda terms: terms.update(uptime=None), "outage needs uptime"),
        (lambda terms: terms.update(plans={"free": {"uptime": None}}), "which plan free does not have"),
        (lambda terms: terms["support"].update(always_open=["limited"]), "in business days"),
        (
            lambda terms: terms["uptime"].update(credit={"rule": "tiers", "tiers": [{"below_percent": "9"}]}),
            "either percent_of_fee or hours_of_fee",
        ),
    ],
)
def test_the_second_form_refuses_what_it_could_not_keep(change, reason):
    with pytest.raises(Undecodable, match=reason):
        decode_event(record(TermsPublishedV2, change))


@pytest.mark.parametrize(
    ("written", "plan"), [("gold", "gold"), (7, "7"), (None, None), ("", None), ({}, None)]
)
def test_no_value_of_plan_makes_a_subscription_event_invalid(written, plan):
    for event in (started(), changed("2027-01-01")):
        assert b"plan" not in encode(event)
        assert decode_event(json.dumps(json.loads(encode(event)) | {"plan": written}).encode()).plan == plan


def set_at(path, value):
    def change(terms):
        *sections, key = path.split(".")
        reduce(lambda part, name: part.setdefault(name, {}), sections, terms)[key] = value

    return change


@pytest.mark.parametrize(
    ("path", "value", "reason"),
    [
        ("quota.per_hour", {"EUR": "900"}, "Object contains unknown field `per_hour` - at `$.terms.quota`"),
        ("credits.fee", "price", "Invalid enum value 'price' - at `$.terms.credits.fee`"),
        (
            "plans.a.credits.minimum",
            "1",
            "Object contains unknown field `minimum` - at `$.terms.plans[...].credits`",
        ),
    ],
)
def test_the_second_form_refuses_the_third_in_the_words_that_histories_have(path, value, reason):
    with pytest.raises(Undecodable) as refusal:
        decode_event(record(TermsPublishedV2, set_at(path, value)))
    assert str(refusal.value) == reason
    event = decode_event(record(TermsPublishedV3, set_at(path, value)))
    assert decode_event(encode(terms_event("v", DAY, False, event.terms))) == event
    with pytest.raises(ValueError, match="use TermsPublishedV3"):
        TermsPublishedV2("v", DAY, False, event.terms)


@pytest.mark.parametrize(
    ("path", "value", "reason"),
    [
        ("refunds", True, r"unknown field `refunds` - at `\$.terms`"),
        (
            "credits.caps",
            [{"per": "term"}],
            r"either percent_of_fee or hours_of_fee - at `\$.terms.credits.caps",
        ),
        ("credits.caps", [{"per": "term", "hours_of_fee": "1"}] * 2, "same `per`"),
        ("uptime.termination", [{"missed": 3, "of": 2}], "can never be missed"),
        ("uptime.maintenance.windows", {}, "need excluded: true"),
        ("uptime.measure", "requests", "needs the rule tiers or exact"),
        ("quota.per_hour", {"EUR": "0"}, "must be between 1 and"),
    ],
)
def test_the_third_form_refuses_what_it_could_not_keep(path, value, reason):
    with pytest.raises(Undecodable, match=reason):
        decode_event(record(TermsPublishedV3, set_at(path, value)))


@pytest.mark.parametrize(
    ("path", "value", "reason"),
    [
        ("uptime.period", "year", "Invalid enum value 'year' - at `$.terms.uptime.period`"),
        ("uptime.share_of", "month", "Object contains unknown field `share_of` - at `$.terms.uptime`"),
        (
            "uptime.credit",
            {"rule": "blocks", "minutes": 30, "percent_of_fee": "5"},
            "Invalid value 'blocks' - at `$.terms.uptime.credit.rule`",
        ),
        ("support.out_of_hours", None, "Object contains unknown field `out_of_hours` - at `$.terms.support`"),
    ],
)
def test_the_third_form_refuses_the_fourth_in_the_words_that_histories_have(path, value, reason):
    event = json.loads(record(TermsPublishedV3, set_at(path, value)))
    for form in ({}, {"form": 3}):
        with pytest.raises(Undecodable) as refusal:
            decode_event(json.dumps(event | form).encode())
        assert str(refusal.value) == reason
    assert decode_event(json.dumps(event | {"form": 4}).encode()).form == 4


def test_a_later_form_is_refused():
    with pytest.raises(ValueError, match="need a later release"):
        TermsPublishedV3("v", DAY, False, BUILT_IN, form=LATEST_FORM + 1)


@pytest.mark.parametrize(("form", "digest"), [(2, "feefb6a2321b"), (3, "acd36a03164e")])
def test_a_released_form_never_changes(form, digest):
    schema = re.sub(rf"V{form}\b", "", json.dumps(msgspec.json.schema(in_form(Terms, form))))
    rules = json.loads(
        schema, object_hook=lambda one: {key: one[key] for key in sorted(one.keys() - {"description"})}
    )
    assert sha256(json.dumps(rules).encode()).hexdigest()[:12] == digest, "mark what is new with `Since`"


def test_threads_of_a_new_process_can_decode_their_first_terms_at_once():
    program = """
import sys
from concurrent.futures import ThreadPoolExecutor
from garant.events.codec import decode_event
sys.setswitchinterval(1e-6)
print(len({one.terms for one in ThreadPoolExecutor(8).map(decode_event, sys.stdin.buffer.readlines() * 8)}))
"""
    lines = b"\n".join(encode(kind("v", DAY, False, BUILT_IN)) for kind in get_args(AnyTermsPublished))
    assert subprocess.check_output([sys.executable, "-c", program], input=lines) == b"1\n"


@pytest.mark.parametrize("value", [None, 1, "yes", [], {"S-1": 1}])
def test_no_choice_about_emails_gets_terms_rejected_that_earlier_releases_accept(value):
    event = terms_event("v", DAY, True, BUILT_IN)
    fields = msgspec.to_builtins(event) | {"only_affected": value, "plan_changes": value}
    assert encode(decode_event(msgspec.json.encode(fields))) == encode(event)
