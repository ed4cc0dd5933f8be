"""No figure shows a promise of built-in terms that never applied, and the projection concludes the same."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant.events import terms_event
from garant.events.codec import decode_event, encode, encode_state
from garant.terms import BUILT_IN
from services.audit.budgets.budgets import read_account_budgets
from services.audit.reports.report_months import tally_account
from services.sla.checkpoints.contents import credit_state
from tests.services.audit.kit.months import DECEMBER, NOVEMBER, moved_in, read
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import HOUR, instant, observed


def test_a_month_before_the_first_terms_has_its_outages_and_no_promise():
    figures = read(moved_in(applied=False))
    (month,), (response,) = figures.subscriptions, figures.responses
    assert (month.terms, month.uptime, month.quotas) == ("none", None, [])
    assert [one.down_ms for one in month.outages] == [6 * HOUR]
    assert (response.due_at, response.outcome) == (None, "no-deadline")


@pytest.mark.parametrize(("applied", "quotas"), [(True, [900]), (False, [])])
def test_a_year_that_began_before_the_first_terms_has_a_quota_only_if_it_was_promised(applied, quotas):
    (month,) = read(moved_in(applied), "2026-12").subscriptions
    assert ([one.quota_minutes for one in month.quotas], month.uptime.target_percent) == (quotas, "99.5")


@pytest.mark.parametrize(
    ("applied", "effective_on", "expected"),
    [
        (True, DECEMBER, (1, {"CHF": 4110}, 73, 1)),
        (False, DECEMBER, (0, {}, 0, 0)),
        (False, NOVEMBER, (1, {"CHF": 4110}, 0, 0)),
    ],
)
def test_the_report_counts_what_was_promised(applied, effective_on, expected):
    tally = tally_account(replica_of(moved_in(applied, effective_on)), "A-1", DECEMBER)[NOVEMBER]
    assert (tally.periods_missed, tally.credits, tally.included_minutes, len(tally.responses)) == expected


def test_the_answer_changes_no_conclusion_and_no_checkpoint():
    yes, no = (moved_in(applied).projection.history for applied in (True, False))
    assert credit_state(replace(no, digest=yes.digest)) == credit_state(yes)
    assert b"built_in" not in encode_state(yes)


@pytest.mark.parametrize("value", [b"null", b'"false"', b"0", b"{}"])
def test_no_answer_gets_terms_rejected_that_an_earlier_release_accepts(value):
    event = terms_event("own", DECEMBER, False, BUILT_IN)
    assert decode_event(encode(event)[:-1] + b',"built_in_applied":' + value + b"}") == event


@pytest.mark.parametrize(("applied", "targets"), [(True, ["99.5"]), (False, [])])
def test_a_month_has_a_budget_only_if_its_uptime_was_promised(applied, targets):
    story = moved_in(applied, date(2027, 1, 1))
    story.record(observed(story.now))
    budgets = read_account_budgets(replica_of(story), "A-1", instant(story.now))
    assert [one.target_percent for one in budgets] == targets
