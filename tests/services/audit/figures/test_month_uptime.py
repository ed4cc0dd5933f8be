"""A customer's month shows each target that is judged alone, and the deadline for a claim."""

from datetime import date

import pytest

from garant.events import UsageCharged
from garant.money import Amount
from garant.terms import Claim, CreditTerms
from garant.time import MINUTE, Instant
from services.audit.figures.account_month import subscription_month
from shared.figures.month_wording import word_awaited_usage
from tests.services.audit.kit.exclusions import excluded
from tests.services.audit.kit.months import read, story_of
from tests.services.sla.kit.other_terms import promise, run_targets, uptime
from tests.services.sla.kit.story import lasting, months
from tests.system.oracle.random_v5_histories import v5_history

LONG, SHORT = lasting("2026-11-03 10:00", 200 * MINUTE), lasting("2026-11-09 10:00", 30 * MINUTE)
CLAIMED = CreditTerms(claim=Claim(30, runs_from="outage"))


@pytest.mark.parametrize(("until", "verdicts"), [("2026-11-20", [None, None]), ("2026-12-01", [True, False])])
def test_each_target_has_its_figures_and_only_a_missed_one_dates_the_claim(until, verdicts):
    story = run_targets(
        promise(uptime(targets="worst"), credits=CLAIMED), until=until, api=[SHORT], web=[LONG]
    )
    (month,) = read(story).subscriptions
    assert {name: one.down_ms / MINUTE for name, one in month.by_target.items()} == {"api": 30, "web": 200}
    assert [one.met for one in month.by_target.values()] == verdicts
    assert (month.deciding_target, month.uptime) == ("web", month.by_target["web"])
    assert month.claim.until == date(2026, 12, 3)


@pytest.mark.parametrize(
    ("outages", "until", "deadline"),
    [([], "2026-11-20", None), ([SHORT], "2026-11-20", date(2026, 12, 9)), ([SHORT], "2026-12-01", None)],
)
def test_any_downtime_gives_a_deadline_until_the_month_is_met(outages, until, deadline):
    (month,) = read(run_targets(promise(credits=CLAIMED), until=until, app=outages)).subscriptions
    assert (month.claim and month.claim.until) == deadline


def test_a_closed_month_has_the_deadline_of_its_open_quarter_despite_an_exclusion():
    terms = promise(uptime(period="quarter"), credits=CLAIMED)
    story = run_targets(
        terms, excluded(*SHORT), starts_on="2026-10-01", until="2026-11-20", app=[LONG, SHORT]
    )
    (october,) = read(story, "2026-10").subscriptions
    assert (october.claim.period, october.claim.until) == ("2026-Q4", date(2026, 12, 9))


def test_the_customer_reads_that_usage_is_still_to_come():
    story, said = run_targets(promise(), starts_on="2026-10-01", app=[LONG]), []
    for month in ("2026-12", "2026-10", "2026-11"):
        story.record(UsageCharged("A-1", "S-1", month, Amount(100), Instant(story.now)))
        said.append("not all known" in word_awaited_usage(read(story).subscriptions[0], "en"))
    assert said == [False, True, False]


@pytest.mark.slow
def test_the_deciding_target_has_the_figures_with_which_the_period_closed():
    compared = 0
    for seed in range(25):
        story = story_of(v5_history(seed))
        history = story.projection.history
        for event in {(one.subscription, one.month): one for one in months(story.emitted)}.values():
            day = date.fromisoformat(f"{event.month}-01")
            shown = subscription_month(history, history.subscriptions[event.subscription], day, story.now)
            if shown.by_target and (closed := event.longer or event).met is not None:
                own = shown.by_target[shown.deciding_target]
                assert (own.down_ms, own.uptime_percent, own.met) == (
                    closed.down_ms,
                    closed.uptime_percent,
                    closed.met,
                )
                compared += 1
    assert compared > 10
