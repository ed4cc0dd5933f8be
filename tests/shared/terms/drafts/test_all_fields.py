"""Caps, late credits, windows, resolution times, requests and `base`, in files and as JSON."""

import json
import re
from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from cli.commands.terms_preview import merge_warnings
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS
from garant.events import TermsPublishedV3
from garant.terms import BUILT_IN, WEEKDAYS, Allowances, Cap, Termination, Week
from shared.terms.drafts.draft_json import DraftInvalid, read_draft
from shared.terms.drafts.first_use import find_first_uses
from shared.terms.drafts.preview import compare_terms
from shared.terms.drafts.template import file_fields, format_yaml
from shared.terms.drafts.traps import find_currency_traps, find_traps
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.cli.kit.commands import garant

TERMS = Path(__file__).with_name("all_fields.yaml").read_text()
ALL_WEEK = json.dumps(dict.fromkeys(WEEKDAYS, "24h"))
NO_DEADLINES = "{cloud: &no {down: ~, serious: ~, moderate: ~, limited: ~}, on-premises: *no}"


def test_every_field_is_read_and_written(read):
    draft = read(TERMS)
    terms = draft.terms
    assert type(draft) is TermsPublishedV3
    assert terms.uptime.termination == (Termination(2, 3, Decimal("99.5")),)
    assert terms.support.first_response.cloud == Allowances("1h", "4h", "nbd", None)
    assert terms.quota.per_hour == {"CHF": 1_000, "EUR": Decimal("999.125")}
    assert terms.credits.caps[0] == Cap("outage", None, Decimal(72))
    terms.quota.per_hour["EUR"] = Decimal("999.125")
    assert read(format_yaml(draft, {})) == draft
    for fields in (file_fields(draft), file_fields(draft, with_shorthand=True)):
        assert read(json.dumps(fields)) == read_draft(fields) == draft
    assert "chf_per_hour" not in format_yaml(draft, {})
    assert "quota.chf_per_hour" not in [row.path for row in compare_terms(terms, terms)[0]]


def test_base_stands_for_the_value_of_the_base_and_a_field_left_out_does_not(read):
    terms = read(TERMS.replace("resolution: base", "")).terms
    gold = terms.plans["gold"]
    own = {"at_risk_percent": 50, "resolution": None, "late_credit": gold.support.late_credit}
    assert (gold.support, gold.quota) == (replace(terms.support, **own), UNSET)


@pytest.mark.parametrize("form", ["", "--yaml"])
def test_the_plans_of_a_template_follow_the_hours_of_its_base(read, form):
    text = garant(f"terms template plans {form} --zone UTC")
    terms = read(re.sub(r"(mon\W+)08", r"\g<1>07", text, count=1)).terms
    assert terms.for_plan("enterprise").support.week.mon == (("07:00", "17:00"),)


@pytest.mark.parametrize(
    ("old", "new", "line", "reason"),
    [
        ("5bd", "", 31, "is empty; write a time like 4h, or null"),
        ("{sun: 02:00-04:00}", "", 14, "is empty"),
        ("02:00-04:00", "22:00-02:00", 14, "under the next day"),
        ("CHF: 1000", "CHF: EUR 1000", 36, "as an amount in CHF"),
        ("CHF: 1000", "eur: 1000", 37, "must be given once"),
        ("CHF: 1000", "CHX: 1000", 36, "is not a currency"),
        ("always_open: base", "always_opn: base", 64, "did you mean `always_open`"),
        ("quota: base", "quota: {chf_per_hour: base}", 67, "the base does not have this field"),
        ("missed: 2", "missed: 4", 18, "can never be missed"),
        ("99.5}", "99.91}", 18, "is above the target"),
        (
            "limit: 2 hours a week\n      windows: {sun: 02:00-04:00}",
            f"windows: {ALL_WEEK}",
            13,
            "whole week",
        ),
        ("down: 8h", "down: 59m", 31, "ends before the 1h"),
        ("moderate: 5bd", "moderate: 8h", 31, "ends before the nbd"),
        ("first_response: base", f"first_response: {NO_DEADLINES}", 65, "none is ever late"),
        ("quota: base", "credits: {caps: base}", 67, "limits only the credits of `outage`"),
        ("outage: null", "outage: base", 55, "requests has no outages"),
        ("zone: Europe/Berlin", "always_open: [down]", 32, "2bd is in business days"),
        ("whole_period: true", "period: 12 months", 16, "does not cover rolling periods"),
        ("whole_period: true", "period: billing cycle", 16, "does not cover periods that follow the billing"),
    ],
)
def test_a_mistake_is_refused_with_its_line(read, old, new, line, reason):
    with pytest.raises(ConfigurationInvalid) as refused:
        read(TERMS.replace(old, new).replace("resolution: base", "").replace("termination: base", ""))
    [mistake] = refused.value.mistakes
    assert mistake.startswith(f"f:{line}: ")
    assert reason in mistake


@pytest.mark.parametrize(
    ("path", "value", "code"),
    [
        ("uptime.maintenance", {"excluded": False, "notice_hours": 0, "windows": {}}, "windows_not_excluded"),
        ("uptime.termination", [{"missed": 2, "of": 1}], "more_missed_than_periods"),
        ("uptime.measure", "requests", "requests_with_other_rule"),
        ("plans.gold.uptime.step_minutes", 5, "requests_with_lengths"),
        ("plans.gold.outage", "base", "requests_with_outage"),
        ("support.late_credit.every_minutes", 5, "late_credit_with_two_rules"),
        ("credits.caps", [{"per": "term", "hours_of_fee": "1"}] * 2, "caps_with_same_span"),
        ("support", None, "not_in_base"),
    ],
)
def test_a_refusal_of_json_has_a_code_and_a_plan_for_the_console(read, path, value, code):
    fields = file_fields(read(TERMS), with_shorthand=True)
    part, (*parents, key) = fields["terms"], path.split(".")
    for one in parents:
        part = part[one]
    part[key] = value
    with pytest.raises(DraftInvalid) as refused:
        read_draft(fields)
    finding = refused.value.mistakes[0].finding
    assert (finding.code, finding.plan) == (code, "gold" if "gold" in path or value is None else None)


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ("week: base", f"week: {dict.fromkeys(WEEKDAYS[:5], '8-17')}", "plan_keeps_old_hours"),
        ("holidays: base", "holidays: []", "plan_lacks_holidays"),
        ("resolution: base", "", "plan_lacks_promise"),
        (", windows: {sat: 01:00-03:00}", "", "plan_lacks_windows"),
        ("zone: base", "", "plan_lacks_zone"),
        ("percent_of_fee: 100", "percent_of_fee: 24", "cap_below_tier"),
        ("quota: base", "credits: {}", "late_credit_without_cap"),
        ("quota: base", "credits: {caps: [{per: term, hours_of_fee: 0}]}", "cap_of_nothing"),
        (
            "first_response: base",
            f"first_response: {NO_DEADLINES.replace('~}', '1h}')}",
            "worse_ticket_without_deadline",
        ),
    ],
)
def test_a_trap_names_its_plan(read, old, new, code):
    found = find_traps(read(TERMS.replace(old, new)).terms)
    assert {(one.code, one.plan) for one in found} == {("small_credits_lost", None), (code, "gold")}


def test_plans_that_keep_the_hours_of_earlier_terms_share_one_warning(read):
    old = read(TERMS.replace("minimum: 1.50", "")).terms
    support = replace(old.support, week=Week(tue=old.support.week.mon))
    new = replace(old, support=support, plans=dict.fromkeys("abcdefgh", old.plans["gold"]))
    [(first, others)] = merge_warnings(find_traps(new, [old]))
    assert (first.plan, others) == ("a", " (also in plans 'b', 'c', 'd', 'e', 'f' and 2 more)")
    assert find_traps(new) == []


def test_only_the_first_use_of_a_feature_is_warned_of(read):
    terms = read(TERMS).terms
    assert [one.code for one in find_first_uses(terms, [])] == ["needs_request_counts"]
    assert find_first_uses(terms, [terms]) == []
    assert find_first_uses(BUILT_IN, []) == []


def test_a_form_that_the_previous_release_lacks_is_warned_of_once(read, monkeypatch):
    monkeypatch.setattr("shared.terms.drafts.first_use._KNOWN_FORM", 2)
    terms = read(TERMS).terms
    assert "needs_upgrade" in [one.code for one in find_first_uses(terms, [BUILT_IN])]
    assert find_first_uses(terms, [terms]) == []


def test_subscriptions_in_a_currency_that_is_not_listed_are_warned_of(read):
    sold = {"price": "9000.00", "term": "year", "ends_on": None, "coming": []}
    listed = LIST_SUBSCRIPTIONS.read(
        [sold | {"subscription": one, "currency": one} for one in ("CHF", "JPY")]
    )
    [trap] = find_currency_traps(read(TERMS).terms, date.min, listed)
    assert (trap.code, trap.values["currency"]) == ("currency_without_quota", "JPY")
