"""What the status page says of the promise under other terms than the built-in ones."""

import json
import random
from datetime import date

import pytest
from msgspec.structs import replace

from garant.events.codec import encode
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Maintenance, MaintenanceLimit, Plan, Tiers
from garant.time import DAY, HOUR, MINUTE
from services.audit.budgets.budgets import budget_of
from services.status.page.content.model import Quarter
from services.status.page.history.component_history import page_time, refresh_month
from services.status.page.history.figures import decides_credits
from services.status.page.history.projection import ProjectionState
from services.status.page.history.public_terms import choose_targets_note
from services.status.page.history.snapshot import encode_snapshot, open_projection
from tests.services.sla.kit.story import Story, announced, instant, observed, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage, page_config
from tests.services.status.kit.promises import COMPONENT, NOW, outage, page_under, promising
from tests.services.status.kit.sites import render


def test_without_a_promise_there_are_figures_but_no_target_and_no_verdict():
    maintenance = announced("2026-11-25 20:00", "2026-11-25 22:00")
    terms = replace(BUILT_IN, uptime=None, outage=None)
    site = page_under(terms, *outage("2026-11-02 10:00", 600), maintenance).at(NOW)
    month = site.components["shop"].months[0]
    assert (month.figure.down_ms, month.target_percent, month.met) == (10 * HOUR, None, None)
    for path in ("index.html", COMPONENT):
        shown = render(site, path).partition("<main")[2]
        assert month.figure.uptime_percent in shown
        assert "SLA" not in shown
    assert "against the SLA" not in render(site, "en/feed.atom")


def test_a_yearly_promise_has_its_verdict_on_the_year():
    site = page_under(promising(period="year"), *outage("2026-08-02 10:00", 600)).at(NOW)
    assert [bool(one.quarter) for one in site.components["shop"].months] == [True] + [False] * 4
    assert "yearly SLA</p>" in render(site, "index.html")
    assert '<th scope="row">2026 <small>so far' in render(site, COMPONENT)


def test_a_year_that_can_still_be_met_is_not_called_breached_in_january():
    now = "2027-01-20 12:00"  # 99.5 % of a year allow 43 hours and 48 minutes
    site = page_under(promising(period="year"), *outage("2027-01-10 08:00", 43 * 60), until=now).at(now)
    assert 'yearly SLA: <span class="below">below so far' in render(site, "index.html")


def test_the_verdict_on_a_year_has_the_downtime_and_the_gap_of_that_year():
    gap = state("2026-09-01 00:00", "unmeasured"), state("2026-09-21 00:00", "up")
    site = page_under(promising(period="year"), *outage("2026-08-02 10:00", 600), *gap).at(NOW)
    assert "yearly SLA (no data for 20 days)" in " ".join(render(site, "index.html").split())
    year = render(site, COMPONENT).partition('<th scope="row">2026 ')[2].partition("<tr>")[0]
    assert " ".join(year.split()).endswith("<td>10 h<td>20 days")


def test_a_quarterly_promise_has_its_verdict_on_the_quarter():
    terms = promising(period="quarter")
    site = page_under(terms, *outage("2026-08-02 10:00", 600), *outage("2026-10-02 10:00", 600)).at(NOW)
    months = site.components["shop"].months
    assert [one.met for one in months] == [None] * 5
    assert {one.month.month: one.quarter for one in months if one.quarter} == {
        11: Quarter("99.175", met=None, over=False, can_recover=True),
        9: Quarter("99.547", met=True, over=True),
    }
    assert 'quarterly SLA: <span class="below">below so far' in render(site, "index.html")
    assert render(site, COMPONENT).count('<span class="kept">') == 1


@pytest.mark.parametrize(
    ("minutes", "met", "verdict", "words"),
    [
        (1, True, "met_so_far", "SLA</p>"),
        (60, None, "below_so_far", ">below so far<"),
        (216, None, "below_so_far", ">below so far<"),  # 0.5 % of November
        (217, False, "missed", ">breached<"),
    ],
)
def test_an_open_month_is_missed_only_once_it_can_no_longer_be_met(minutes, met, verdict, words):
    now = "2026-11-01 18:00"
    site = page_under(BUILT_IN, *outage("2026-11-01 10:00", minutes), until=now).at(now)
    assert words in render(site, "index.html")
    assert ("breached" in render(site, COMPONENT)) == (verdict == "missed")
    [shop] = json.loads(render(site, "api/uptime.json"))["components"]
    assert (shop["met"], shop["verdict"]) == (met, verdict)


@pytest.mark.parametrize("seed", range(40))
def test_the_page_calls_a_period_missed_exactly_when_the_error_budget_does(seed):
    chance = random.Random(seed)
    period = chance.choice(["month", "quarter"])
    terms = promising(
        period=period,
        step_minutes=chance.choice([0, 7]),
        maintenance=Maintenance(True, 0, counts_as_up=chance.random() < 0.3),
    )
    allowed = 216 if period == "month" else 662
    events = [
        state("2026-07-01 00:00", "up"),
        *outage("2026-11-02 10:00", allowed + chance.randrange(-20, 10)),
        announced("2026-11-25 00:00", f"2026-11-{chance.choice([26, 28])} 00:00"),
        observed(NOW),
    ]
    month = page_under(terms, *events).component(NOW).months[0]
    story = Story().at("2026-07-01 00:00")
    story.record(terms_event("t", date(2020, 1, 1), False, terms), started(starts_on="2026-07-01"))
    story.at(NOW).record(*events)
    history = story.projection.history
    budget = budget_of(history, history.subscriptions["S-1"], instant(NOW))
    judged = month.quarter or month
    assert (judged.met is False, judged.can_recover) == (budget.is_missed, not budget.is_missed)


def test_an_outage_below_the_minimum_is_shown_but_not_counted():
    terms = promising(min_outage_minutes=10, step_minutes=5)
    site = page_under(terms, *outage("2026-11-02 10:00", 9), *outage("2026-10-31 23:56", 13)).at(NOW)
    shop = site.components["shop"]
    assert [one.down_ms / MINUTE for one in shop.outages] == [9, 13]
    assert [one.figure.down_ms / MINUTE for one in shop.days if one.figure.down_ms] == [4, 9, 9]
    assert [(one.figure.down_ms / MINUTE, one.uncounted_ms / MINUTE) for one in shop.months[:2]] == [
        (6, 12),
        (4, 0),
    ]
    assert "doesn’t count very short outages" in render(site, COMPONENT)


def test_maintenance_that_counts_as_up_stays_in_the_measured_time():
    terms = promising(maintenance=Maintenance(True, 0, counts_as_up=True))
    maintenance = announced("2026-10-05 00:00", "2026-10-06 00:00", "2026-10-01 00:00")
    shop = page_under(terms, maintenance, *outage("2026-10-05 00:00", 1500)).component(NOW)
    figure = shop.months[1].figure
    assert (figure.measured_ms, figure.excluded_ms, figure.down_ms) == (31 * DAY + HOUR, DAY, HOUR)
    assert (figure.uptime_percent, figure.coverage_percent) == ("99.865", "100.000")


def test_a_yearly_limit_of_maintenance_remembers_months_that_are_no_longer_shown():
    terms = promising(maintenance=Maintenance(True, 0, limit=MaintenanceLimit(3, "year")))
    events = []
    for day in ("2025-02-03", "2025-12-03"):
        events += [
            announced(f"{day} 10:00", f"{day} 12:00", "2025-01-01 00:00", day),
            *outage(f"{day} 10:00", 120),
        ]
    coming = announced("2026-12-25 20:00", "2026-12-25 22:00")
    page = page_under(terms, *events, coming, since="2025-01-01 00:00")
    page.at(NOW)
    site = page.record(observed("2026-12-02 00:00")).at("2026-12-02 00:00")
    assert site.components["shop"].months[-1].figure.down_ms == HOUR
    assert "up to its limit for maintenance" in render(site, "en/feed.atom")


@pytest.mark.parametrize(
    ("terms", "is_said"),
    [
        (promising(period="quarter"), True),
        (replace(promising(credit=Tiers(())), outage=None), False),
    ],
)
def test_the_page_says_that_credits_follow_from_its_figures_only_where_they_do(terms, is_said):
    assert ("calculate SLA credits" in render(page_under(terms).at(NOW), "index.html")) == is_said


@pytest.mark.parametrize(
    ("rule", "components", "sentences"),
    [
        ("together", {"shop": ("app", "db")}, ["calculate SLA credits"]),
        ("together", {"shop": ("app",), "api": ("db",)}, ["calculate SLA credits", "subscription add up"]),
        ("worst", {"shop": ("app",), "api": ("db",)}, ["calculate SLA credits"]),
        ("worst", {"shop": ("app", "db")}, ["each part separately"]),
    ],
)
def test_the_page_says_how_several_components_count(rule, components, sentences):
    terms = replace(BUILT_IN, uptime=replace(BUILT_IN_UPTIME, targets=rule), outage=None)
    page = ProjectedPage(components, NOW).record(terms_event("t", date(2020, 1, 1), False, terms))
    shown = render(page.at(NOW), "index.html")
    every = ("calculate SLA credits", "subscription add up", "each part separately")
    assert [one for one in every if one in shown] == sentences


@pytest.mark.parametrize(("public", "note"), [((), "outages_add_up"), (("gold",), "outages_may_add_up")])
def test_only_a_public_plan_changes_what_the_page_says_of_several_components(public, note):
    terms = replace(BUILT_IN, plans={"gold": Plan(replace(BUILT_IN_UPTIME, targets="worst"), None)})
    config = ProjectedPage({"shop": ("app",), "api": ("db",)}, NOW).projection.config
    assert choose_targets_note(terms, config.model_copy(update={"public_plans": public})) == note


def test_only_a_public_plan_with_its_own_promise_takes_that_sentence_away():
    plans = {"gold": Plan(uptime=promising(step_minutes=5).uptime), "silver": Plan(quota=None)}
    terms = replace(BUILT_IN, plans=plans)
    assert decides_credits(terms, ("silver",))
    assert not decides_credits(terms, ("gold",))


@pytest.mark.parametrize("seed", range(4))
def test_a_page_that_is_kept_up_to_date_equals_one_that_is_made_at_the_end(seed):
    chance = random.Random(seed)
    terms = promising(
        period=("month", "quarter", "year")[seed % 3], min_outage_minutes=600 * (seed > 1), step_minutes=7
    )
    at, events = instant("2026-10-31 18:00"), []
    page = page_under(terms, until=at)
    for number in range(12):
        at += chance.randrange(1, 200) * MINUTE
        events += [state(at, "down" if number < 6 else chance.choice(["up", "down"])), observed(at)]
        kept = page.record(*events[-2:]).component(at)
        assert kept == page_under(terms, *events, until=at).component(at)
        time = page_time(at, "Europe/Zurich", SILENT_AFTER)
        assert (
            refresh_month(page.projection._components[0], page.projection.state.terms, time) == kept.months[0]
        )


def test_a_snapshot_keeps_new_terms_and_is_dropped_where_an_earlier_release_skipped_some(tmp_path):
    path, config = tmp_path / "snapshot", page_config({"shop": ("app",)})

    def reopened(saved):
        path.write_bytes(encode_snapshot(saved))
        return open_projection(config, path, instant(NOW), SILENT_AFTER)

    earlier = ProjectionState()
    earlier.journal.positions["terms.events/0"] = 1
    projection = reopened(earlier)
    assert projection.state.journal.positions == {}
    projection.note_terms(1, encode(terms_event("t", date(2020, 1, 1), False, promising(period="quarter"))))
    projection.state.journal.positions["terms.events/0"] = 2
    assert reopened(projection.state).state == projection.state
