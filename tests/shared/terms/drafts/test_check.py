"""`garant terms check` reads files of terms where no service runs."""

from __future__ import annotations

import json
import socket

import pytest

from garant.terms import Claim
from shared.terms.drafts.draft_json import read_draft
from shared.terms.drafts.findings import WARNING_NAMES
from shared.terms.drafts.preview import request_body
from shared.terms.drafts.template import file_fields, format_yaml
from shared.terms.drafts.terms_file import read_terms_file
from tests.cli.kit.commands import run

pytestmark = pytest.mark.usefixtures("clean_environment")

TERMS = """\
form: 4
version: v2
effective_on: 2027-01-01
major: false
terms:
  zone: UTC
  uptime:
    target_percent: 99.9
    period: yearly
    close_after_hours: 6
    bridge_hours: 6
    maintenance: {excluded: no, notice_hours: 0}
    credit: {rule: blocks, minutes: 30, percent_of_fee: 5, beyond_allowance: yes}
  outage: null
  quota: null
  support:
    week: {mon: 09:00-17:00}
    business_day_minutes: 480
    holidays: []
    at_risk_percent: 75
    news_grace_minutes: 5
    first_response: {cloud: &day {down: 1h, serious: 4h, moderate: 1bd, limited: 2bd}, on-premises: *day}
    out_of_hours: {cloud: &night {down: null, serious: 8 hours, moderate: null, limited: null},
      on-premises: *night}
  credits:
    claim: 30 days
    caps: [{per: period, percent_of_fee: 50}]
"""
PUBLIC_NAMES = """
allowance_of_nothing begins_inside_quarter begins_inside_year blocks_without_cap built_in_terms_apply_before
business_day_differs cap_below_tier cap_of_nothing cap_of_whole_period claim_ends_before_close
claim_in_hours credit_of_nothing credits_unused currency_without_quota forfeited_with_yearly_terms
gap_below_target language_missing late_credit_without_cap limit_never_reached limit_of_nothing
longer_outage_pays_less lower_tier_pays_less needs_request_counts needs_upgrade
nothing_promised_before per_day_never_pays
plan_bridge_ignored plan_keeps_old_hours plan_lacks_holidays plan_lacks_promise plan_lacks_windows
plan_lacks_zone plan_same_as_base quota_in_other_currency share_of_unused short_outages_hide_target
small_credits_lost target_never_missed tier_above_target tier_never_pays tiers_with_same_threshold
twelfth_unused worse_ticket_waits_longer worse_ticket_without_deadline zone_without_summer_time
plan_adds_up_targets
"""


@pytest.fixture
def check(tmp_path, monkeypatch):
    def check(old="", new="", *options):
        (tmp_path / "terms.yaml").write_text(TERMS.replace(old, new))
        return run("terms check", "terms.yaml", *options)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(socket.socket, "connect", lambda *_: pytest.fail("it has asked a service"))
    return check


def test_valid_terms_pass_and_survive_every_way_of_writing_them(check, tmp_path):
    result = check("", "", "--strict")
    assert (result.exit_code, result.output.splitlines()[-1]) == (0, "terms.yaml: valid. Warnings: none.")
    assert "Time that we could not measure" in result.output
    draft = read_terms_file(tmp_path / "terms.yaml")
    assert draft.form == 4
    assert read_draft(request_body(draft)) == read_draft(request_body(draft) | {"form": 4}) == draft
    for text in (format_yaml(draft, {}), json.dumps(file_fields(draft))):
        (tmp_path / "again").write_text(text)
        assert read_terms_file(tmp_path / "again") == draft


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("form: 4", "form: 6", "terms.yaml:1: form: must be at most 5"),
        ("30 days", "{within_hours: 72}", "{within_days: 30, from: outage}"),
        ("30 days", "{within_days: 30, after: outage}", "from: outage"),
        ("30 days", "{within_days: 2 months}", "within_months: 2"),
        ("30 days", "{within_months: 60 days}", "is not whole calendar months"),
        ("30 days", "{within_months: 2, within_days: 30}", "terms.yaml:26: terms.credits.claim"),
        ("30 days", "{within_months: null}", "terms.yaml:26: terms.credits.claim"),
        ("30 days", "{from: outage}", "terms.yaml:26: terms.credits.claim"),
        ("30 days", "30 days after the invoice", "terms.credits.claim"),
        ("  uptime:\n", "  uptime:\n    per_product: true\n", "`targets: worst` under `uptime`"),
        ("minutes: 30", "minutes: 0", "terms.yaml:13: terms.uptime.credit.minutes"),
        ("percent_of_fee: 5, ", "", "give either percent_of_fee or hours_of_fee"),
        ("8 hours", "nbd", "out_of_hours.cloud.serious: nbd is in business days"),
        ("8 hours", "8 business hours", "out_of_hours.cloud.serious: is in business hours"),
        ("down: null", "down: best effort", "out_of_hours.cloud.down"),
    ],
)
def test_a_mistake_fails_with_its_place(check, old, new, reason):
    result = check(old, new)
    assert result.exit_code == 1
    assert reason in result.output


@pytest.mark.parametrize(
    ("written", "claim", "sentence"),
    [
        ("within 2 calendar months", Claim(within_months=2), "2 full calendar months after the last day"),
        ("{within_months: 0}", Claim(within_months=0), "[claim_ends_before_close]"),
        ("30 days of the incident", Claim(30, runs_from="outage"), "last day of the latest outage"),
        ("{within_months: 1, from: outage}", Claim(within_months=1, runs_from="outage"), "as soon as"),
    ],
)
def test_a_deadline_is_read_worded_and_written_again(check, tmp_path, written, claim, sentence):
    assert sentence in check("30 days", written).output
    draft = read_terms_file(tmp_path / "terms.yaml")
    assert (draft.form, draft.terms.credits.claim) == (5, claim)
    (tmp_path / "again").write_text(format_yaml(draft, {}))
    assert read_terms_file(tmp_path / "again") == read_draft(request_body(draft)) == draft


@pytest.mark.parametrize("claim", ["72 hours", "within 72h", "{within_days: 72 Stunden}", "4320 min"])
def test_a_claim_in_hours_is_warned_of_and_fails_a_strict_check(check, claim):
    result = check("30 days", claim)
    assert result.exit_code == 0
    assert "warning: terms.yaml:26: terms.credits.claim" in result.output
    assert "not from the outage" in result.output
    assert check("30 days", claim, "--strict").exit_code == 1


@pytest.mark.parametrize("claim", ["3 days", "3", "2 weeks", "30 calendar days", "{within_days: null}"])
def test_a_claim_in_days_is_not(check, claim):
    assert check("30 days", claim, "--strict").exit_code == 0


def test_every_file_is_checked_although_one_is_missing(check):
    result = check("", "", "missing.yaml", "terms.yaml")
    assert (result.exit_code, result.output.count("terms.yaml: valid")) == (1, 2)
    assert "missing.yaml" in result.output


def test_no_warning_changes_its_name():
    """Pipelines depend on these names. Add the name of a new warning, and never remove one."""
    assert set(PUBLIC_NAMES.split()) == WARNING_NAMES


def test_a_strict_check_passes_once_every_warning_is_accepted(check):
    strict = ("30 days", "72 hours\n    minimum: 1", "--strict")
    assert str(check(*strict).exception).endswith("add: --accept claim_in_hours --accept small_credits_lost")
    partly = check(*strict, "--accept=claim_in_hours")
    assert str(partly.exception).endswith("add: --accept small_credits_lost")
    assert partly.output.endswith("[small_credits_lost]\nterms.yaml: valid. Warnings: 1. Accepted: 1.\n")
    passed = check(
        *strict, "--accept=claim_in_hours", "--accept=small_credits_lost", "--accept=cap_of_nothing"
    )
    assert (passed.exit_code, passed.output.count("\naccepted warning: terms.yaml:")) == (0, 2)


def test_a_warning_that_several_plans_share_is_accepted_by_its_name(check):
    plans = "quota: null\n  plans: {a: {credits: &own {minimum: 1}}, 'b [x]': {credits: *own}}"
    result = check(
        "quota: null", plans, "--strict", "--accept=small_credits_lost", "--accept=blocks_without_cap"
    )
    assert result.exit_code == 0
    assert "(also in plan 'b [x]') [small_credits_lost]" in result.output


@pytest.mark.parametrize(
    ("name", "advice"),
    [("small-credit-lost", "did you mean small_credits_lost?"), ("all", "in brackets"), ("unknown_zone", "")],
)
def test_only_the_name_of_a_warning_can_be_accepted(check, name, advice):
    result = check("", "", "--accept", name)
    assert result.exit_code == 2
    assert f"no warning is named {name!r}" in result.output
    assert advice in result.output
