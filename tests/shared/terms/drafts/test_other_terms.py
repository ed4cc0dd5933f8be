"""Terms with plans, tiers and other zones are read, refused and written alike in files and as JSON."""

from __future__ import annotations

import json
from datetime import date
from decimal import Decimal

import pytest
import yaml
from msgspec import UNSET
from msgspec.structs import replace

from garant.events import TermsPublished, TermsPublishedV2, terms_event
from garant.terms import (
    BUILT_IN,
    BUILT_IN_SUPPORT,
    BUILT_IN_UPTIME,
    Claim,
    CreditTerms,
    Exact,
    HolidayHours,
    MaintenanceLimit,
    PerDay,
    Plan,
    QuotaTerms,
    Tier,
    Tiers,
    Week,
)
from shared.terms.drafts.draft_json import DraftInvalid, read_draft
from shared.terms.drafts.findings import CONTRADICTIONS
from shared.terms.drafts.shapes import SHAPES, shape_terms
from shared.terms.drafts.template import file_fields, format_yaml
from shared.terms.drafts.traps import find_traps
from shared.terms.drafts.zones import suggest_zone
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.cli.kit.commands import garant, run

TERMS = """\
version: v2
effective_on: 2027-01-01
major: false
terms:
  zone: America/New_York
  uptime: &uptime
    target_percent: 99.9
    period: Quarterly
    min_outage_minutes: 5 min
    close_after_hours: 6
    bridge_hours: 6
    maintenance: {excluded: yes, notice_hours: 48, counts_as_up: yes, limit: 4 hours per month}
    credit:
      rule: tiers
      tiers:
        - {below_percent: 99.9, percent_of_fee: 10 %}
        - {below_percent: 99, hours_of_fee: 30 days}
  outage: none
  support:
    week: {mon: 9am-5pm}
    zone: Asia/Kolkata
    business_day_minutes: 8 h
    holidays: none
    at_risk_percent: 75
    news_grace_minutes: 5
    always_open: down, serious
    first_response:
      cloud: &times {down: 30 min, serious: 1.5 h, moderate: 8 business hours, limited: 2bd}
      on-premises: *times
  quota: ~
  credits: {claim: 30 days, fee: twelfth}
  plans:
    2024: {uptime: null}
    no:
      uptime: {<<: *uptime, credit: {rule: exact, times: 10x}}
      credits: {claim: {within_days: any time}}
    null:
      uptime: {<<: *uptime, credit: none}
      support: None
"""


@pytest.fixture
def mistakes(read):
    def mistakes(text):
        with pytest.raises(ConfigurationInvalid) as refused:
            read(text)
        return list(refused.value.mistakes)

    return mistakes


def test_every_field_is_read_as_people_write_it(read):
    terms = read(TERMS).terms
    uptime, support, plans = terms.uptime, terms.support, terms.plans
    assert (uptime.period, uptime.min_outage_minutes, terms.outage, terms.quota) == ("quarter", 5, None, None)
    assert (uptime.maintenance.counts_as_up, uptime.maintenance.limit) == (True, MaintenanceLimit(4, "month"))
    assert uptime.credit.tiers[1] == Tier(Decimal(99), None, Decimal(720))
    assert (support.zone, support.always_open) == ("Asia/Kolkata", ("down", "serious"))
    assert (support.first_response.cloud.down, support.first_response.cloud.serious) == ("30m", "90m")
    assert terms.credits == CreditTerms("twelfth", Claim(30))
    assert plans == {
        "2024": Plan(uptime=None, support=UNSET),
        "no": Plan(replace(uptime, credit=Exact(Decimal(10))), credits=CreditTerms(claim=Claim(None))),
        "null": Plan(replace(uptime, credit=Tiers(())), support=None),
    }


@pytest.mark.parametrize("named", ["TermsPublished", "TermsPublishedV2", "TermsPublishedV3"])
def test_the_terms_decide_the_type_of_the_event(read, named):
    built_in = format_yaml(terms_event("1", date(2027, 1, 1), False, BUILT_IN), {})
    assert type(read(f"type: {named}\n{built_in}")) is TermsPublished
    assert type(read(f"type: {named}\n{TERMS}")) is TermsPublishedV2


@pytest.mark.parametrize(
    ("old", "new", "mistake"),
    [
        ("  quota: ~\n", "", "f:4: terms.quota: is missing; fill it in, or write null for no such promise"),
        ("quota: ~", "quota:", "f:30: terms.quota: is empty; fill it in, or write null"),
        ("support: None", "support:", "f:39: terms.plans.null.support: is empty; fill it in, or write null"),
        ("{uptime: null}", "", "f:33: terms.plans.2024: has no sections"),
        ("{uptime: null}", "{credits: null}", "f:33: terms.plans.2024.credits: says how credits are given"),
        ("any time", "", "f:36: terms.plans.no.credits.claim.within_days: is empty"),
        ("claim: 30 days", "claim: 30 business days", "f:31: terms.credits.claim: '30 business days' is not"),
        ("down, serious", "", "f:26: terms.support.always_open: is empty"),
        (
            "  credits: {claim: 30",
            "  claim: {x: 30",
            "f:31: terms.claim: is not known here; it belongs under",
        ),
        ("version", "plans: {a: &gone {quota: null}}\nx: *gone\nversion", "f:2: x: is not known here"),
    ],
)
def test_nothing_that_is_left_empty_or_out_drops_a_promise(mistakes, old, new, mistake):
    [found] = mistakes(TERMS.replace(old, new))
    assert found.startswith(mistake)


def test_plans_beside_the_terms_are_not_taken_for_holders_of_anchors(mistakes):
    text = "plans: {gold: {quota: &no null}}\n" + TERMS.partition("  plans:")[0].replace("~", "*no")
    assert mistakes(text) == ["f:1: plans: is not known here; it belongs under `terms`"]


def test_a_holder_of_anchors_may_have_the_name_of_a_section(read):
    text = garant("terms template --yaml").replace("rule: started-day", "<<: *rule")
    assert read("credits: &rule {rule: started-day}\n" + text).terms == BUILT_IN


@pytest.mark.parametrize(
    ("old", "new", "line", "code"),
    [
        ("outage: none", "outage: {longer_than_hours: 1, credit: exact}", 33, "plan_outage_without_uptime"),
        ("null}", "null, outage: {longer_than_hours: 1, credit: exact}}", 33, "outage_without_uptime"),
        ("down: 30 min", "down: 1bd", 28, "always_open_in_business_days"),
        ("10 %}", "10 %, hours_of_fee: 1}", 16, "tier_with_both_amounts"),
        (", hours_of_fee: 30 days", "", 17, "tier_without_amount"),
        ("below_percent: 99,", "below_percent: 99.90,", 17, "tiers_with_same_threshold"),
        ("excluded: yes", "excluded: no", 12, "maintenance_not_excluded"),
        ("America/New_York", "New York", 5, "misspelled_zone"),
        ("Asia/Kolkata", "UTC+5", 21, "unknown_zone"),
        ("{mon: 9am-5pm}", "{}", 20, "support_hardly_open"),
        ("    2024:", "    NO:", 34, "plan_names_alike"),
        ("    2024:", '    "2024 ":', 33, "plan_name_not_plain"),
    ],
)
def test_a_contradiction_is_refused_with_its_line(mistakes, old, new, line, code):
    found = mistakes(TERMS.replace(old, new))[0]
    assert found.startswith(f"f:{line}: terms.")
    assert found.endswith(CONTRADICTIONS[code].rpartition("}")[2])


def test_all_severities_can_be_always_open(read):
    text = TERMS.replace("down, serious", "all").replace("business ", "").replace("2bd", "48h")
    assert read(text).terms.support.always_open == ("down", "serious", "moderate", "limited")


def test_business_hours_are_not_read_as_hours_around_the_clock(read, mistakes):
    assert read(TERMS).terms.support.first_response.cloud.moderate == "8h"
    assert (
        "cloud.moderate: is in business hours, but" in mistakes(TERMS.replace("down, serious", "moderate"))[0]
    )


def test_contradictions_are_named_together_with_other_mistakes(mistakes):
    text = TERMS.replace("New_York", "new york").replace("5 min\n", "soon\n").replace(" 30 min", " 1bd")
    assert {one.split(":")[1] for one in mistakes(text)} == {"5", "9", "28"}


def test_json_has_the_same_contradictions_and_names_the_plan_of_a_mistake(read):
    fields = file_fields(read(TERMS))
    assert read_draft(fields) == read(TERMS)
    fields["terms"]["plans"]["no"]["uptime"]["bridge_hours"] = -1
    with pytest.raises(DraftInvalid, match=r"^terms\.plans\.no\.uptime\.bridge_hours: Expected `int` >= 0$"):
        read_draft(fields)
    fields["terms"] |= {"uptime": None, "outage": {"longer_than_hours": 1, "credit": {"rule": "exact"}}}
    fields["terms"]["plans"] = {"gold": {"cap": 30}}
    with pytest.raises(DraftInvalid) as refused:
        read_draft(fields)
    cap, outage = refused.value.mistakes
    assert str(cap).startswith("terms.plans.gold.cap: is not known here; write it like `caps: [")
    assert (outage.path, outage.finding.code) == (("terms", "outage"), "outage_without_uptime")


def test_what_could_always_be_published_is_only_warned_of(read):
    twice = Tiers((Tier(Decimal("99.5"), Decimal(1)), Tier(Decimal("99.5"), Decimal(2))))
    draft = terms_event(
        "1", date.min, False, replace(BUILT_IN, uptime=replace(BUILT_IN_UPTIME, credit=twice))
    )
    assert read(format_yaml(draft, {})) == read_draft(file_fields(draft)) == draft
    assert [one.code for one in find_traps(draft.terms)] == ["tiers_with_same_threshold"]


@pytest.mark.parametrize(
    ("after", "key", "reason"),
    [
        *(("period", key, "`caps: ") for key in ("cap", "max_credit", "maxCreditPercent")),
        *(("always_open", key, "`late_credit: ") for key in ("credit", "late_response_credit")),
        *(("always_open", key, "`resolution: ") for key in ("time_to_resolve", "RTO")),
        *(("period", key, "`termination: ") for key in ("exit", "terminate_after_months")),
        *(("period", key, "`measure: ") for key in ("error_rate", "failed_requests")),
        *(("period", key, "not cover promises of latency") for key in ("p99", "request_latency")),
        ("period", "mean_over_instances", "not cover a mean over instances"),
        ("period", "block_minutes", "`credit: {rule: blocks"),
        ("period", "downtime_from_report", "not cover downtime that counts from the customer's report"),
        ("always_open", "after_hours", "`out_of_hours: "),
        ("period", "repeat_tiers", "not cover tiers that rise"),
        ("period", "usage_refund", "usage fees need no field"),
    ],
)
def test_an_unknown_promise_is_pointed_to_its_field_or_refused_by_name(mistakes, after, key, reason):
    assert reason in mistakes(TERMS.replace(after, f"{key}: 1\n    {after}"))[0].partition(f"{key}: ")[2]


def test_a_zone_is_suggested_unless_that_would_mislead():
    typed = ("europe/berlin", "Europe/Zurick", "Zürich", "PST", "utc", "GMT+1")
    zones = ["Europe/Berlin", "Europe/Zurich", "Europe/Zurich", "America/Los_Angeles", "UTC", None]
    assert list(map(suggest_zone, typed)) == zones


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("form", ["", "--yaml"])
def test_each_template_is_read_as_its_shape(read, shape, form):
    found = read(garant(f"terms template {shape} {form} --zone Pacific/Auckland"))
    assert found.terms == shape_terms(shape, "Pacific/Auckland")


def test_the_options_in_a_template_work_without_their_comment_sign(read):
    text = garant("terms template plans --yaml --zone UTC --holidays France --years 2027")
    lines = (line.replace("# ", "", 1) if line.lstrip()[0] == "#" else line for line in text.splitlines())
    terms = read("\n".join(lines).replace("measure: requests", "measure: time")).terms
    assert (terms.uptime.period, terms.credits.at_end) == ("quarter", "forfeited")
    assert date(2027, 7, 14) in terms.for_plan("enterprise").support.holidays
    assert text.count("2027-07-14") == 1
    assert garant("terms holidays France --years 2027") in text
    assert "did you mean Asia/Tokyo?" in run("terms template --zone tokyo").stderr
    assert "none of" in run("terms template tiers --zone UTC --holidays FR").stderr


@pytest.mark.parametrize(
    "name",
    ["null", "~", "1_000", "a: b # c", "- x", "<<", "“Zürich”", 'it\'s \\ "🙂"', "*a", "{period}", "x" * 200],
)
def test_any_terms_are_written_so_that_they_are_read_again(read, name):
    odd_hours = (("00:00", "00:00"), ("22:00", "24:00"), ("01:00", "05:00"))
    holidays = (HolidayHours(date(2027, 1, 1), odd_hours), HolidayHours(date(2027, 1, 2), ()), date.min)
    support = replace(BUILT_IN_SUPPORT, week=Week(mon=odd_hours), holidays=holidays)
    plans = {
        name: Plan(
            replace(BUILT_IN_UPTIME, credit=PerDay(5, Decimal("1.125"))),
            support=support,
            quota=QuotaTerms(Decimal("100.125"), ()),
            credits=CreditTerms(),
        ),
        "credits": Plan(replace(BUILT_IN_UPTIME, credit=Tiers(())), None, None, None),
        "times": Plan(),
    }
    draft = terms_event(name, date.min, True, replace(read(TERMS).terms, plans=plans))
    text = format_yaml(draft, {})
    assert read(text) == read(json.dumps(file_fields(draft), ensure_ascii=False)) == draft
    assert len(yaml.safe_load(text)["terms"]["plans"]) == 3
