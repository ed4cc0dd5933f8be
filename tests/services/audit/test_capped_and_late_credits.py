"""Explanations, previews, comparisons and evidence under terms with caps, late credits and requests."""

from datetime import date
from decimal import Decimal
from fractions import Fraction
from unittest.mock import MagicMock

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.main import app
from cli.outages.credit_report import credits_as_json
from garant import events
from garant import terms as t
from garant.client.status.explanations import RequestSum
from garant.events.codec import decode_entry_with_event
from garant.time import HOUR, format_instant
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.figures import monitoring_gaps
from services.audit.figures.format_values import format_local_time
from services.audit.previews.credit_preview import preview_partition
from services.sla.checkpoints import store
from services.sla.checkpoints.contents import credit_state
from services.sla.checkpoints.writer import update_checkpoints
from shared.figures.gaps import read_basis
from tests.services.audit.kit.evidence import events_in, file_of
from tests.services.audit.kit.example_journal import journal
from tests.services.audit.kit.explanations import MONTH, OUTAGE, explain, page_of
from tests.services.audit.kit.what_if import rows, what_if
from tests.services.sla.kit.checkpoints import record
from tests.services.sla.kit.other_terms import promise, run_november, run_year, subscribed, tiers, uptime
from tests.services.sla.kit.story import corrected, granted, instant, started

TEN_PERCENT = uptime(credit=tiers(("99.9", "10")))
LATE = "S-1/response/desk/7"


def capped(percent="8", per="term", late=t.LateCredit(Decimal(2)), section=TEN_PERCENT):  # noqa: B008
    support = replace(t.BUILT_IN_SUPPORT, late_credit=late)
    return promise(section, support=support, credits=t.CreditTerms(caps=(t.Cap(per, Decimal(percent)),)))


def opened(ticket="desk/7", at="2026-11-02 09:00"):
    """It is due an hour later."""
    return events.TicketOpened("A-1", "S-1", ticket, "down", "account", instant(at))


def answered(ticket="desk/7", at="2026-11-02 12:30"):
    return events.FirstResponseSent("A-1", ticket, instant(at))


def counted(since, until, total, failed, target="app"):
    return events.RequestsCounted(target, instant(since), instant(until), total, failed)


def late_november(terms):
    return run_november(terms, OUTAGE, before=[opened(), answered()])


@pytest.mark.parametrize(
    ("starts_on", "fee", "total", "words"),
    [
        ("2026-10-03", "days", 12473, "1250.00 x 2 / 31 days of the billing period from 2026-10-03"),
        ("2026-10-12", "days", 12352, "1250.00 x 19 / 30 days of the billing period from 2026-11-12"),
        ("2026-10-12", "price", 12500, "1250.00 x 30 / 30 days of the month"),
    ],
)
def test_customers_with_one_price_see_why_their_fees_differ(starts_on, fee, total, words):
    terms = promise(TEN_PERCENT, credits=t.CreditTerms(fee))
    found, text = explain(run_november(terms, OUTAGE, starts_on=starts_on, price="1250.00"))
    assert found.credit.total == total
    assert words in text
    assert words[10:35] in page_of(found)


@pytest.mark.parametrize("per", ["period", "term", "12-months"])
def test_a_cap_is_shown_with_its_fee_and_the_credits_that_used_it(per):
    found, text = explain(late_november(capped(per=per)))
    assert sum(Fraction(one.exact) for one in found.cap.fee) == 3000
    assert "It earns CHF 300.00, but the cap" in text
    assert f"Earlier credits use CHF 60.00 of it. {LATE}: 60.00 So the credit is CHF 180.00." in text
    assert "240.00 Already credited Late response to ticket desk/7" in page_of(found)
    assert "desk/7" not in page_of(found, is_signed_in=False)


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        (t.Blocks(60, Decimal(5)), "For each full 1 h in 6 h of downtime CHF 3,000.00 × 5% × 6 900"),
        (
            t.Blocks(20, Decimal(5), None, True),
            "of downtime beyond the 5 h 8 min 13 s allowed CHF 3,000.00 × 5% × 2",
        ),
        (tiers(("99.9", "10")), "10% of the monthly fee for 99.883% uptime CHF 3,000.00 × 10%"),
    ],
)
def test_the_page_of_a_yearly_credit_derives_its_share_and_the_mean_monthly_fee(rule, words):
    terms = promise(uptime(credit=rule, period="year", share_of="month"))
    found, _ = explain(run_year(terms, OUTAGE, starts_on="2026-06-01"), "S-1/uptime/2026")
    assert words in page_of(found)
    assert "Average monthly fee 21,000.00 / 7.00 3,000.00" in page_of(found)


def test_a_revision_says_that_another_credit_took_or_freed_the_cap():
    story = run_november(capped(), OUTAGE)
    story.record(opened(), answered(), answered(at="2026-11-02 09:30"))
    found, text = explain(story)
    assert [one.reason for one in found.revisions] == [None, "cap_taken", "cap_freed"]
    assert "ticket desk/7 answered; an earlier credit now uses less of the cap" in text
    assert "answered or withdrawn in time" in explain(story, LATE)[1]


def test_a_late_credit_is_explained_without_an_uptime_promise():
    late = t.LateCredit(hours_of_fee=Decimal(6), every_minutes=60)
    story = subscribed(replace(capped("100", late=late), uptime=None))
    story.at("2026-11-30 15:00").record(opened(at="2026-11-30 15:00"))
    story.at("2026-12-01 00:00").record(started("S-2", "A-2"))
    story.at("2026-12-01 09:30").record(answered(at="2026-12-01 09:30"))
    found, text = explain(story, LATE)
    assert [(one.reason, one.total) for one in found.revisions] == [("unanswered", 2500), ("response", 5000)]
    assert "due Mon 30 Nov 2026 16:00:00 CET" in text
    assert "late by 2 h 30 min of support hours" in text
    assert "CHF 3000.00 / 30 days x 6 / 24 h x 2" in text
    assert "response" in found.promise.page
    assert "Late by 2 h 30 min" in page_of(found)
    assert "Recalculated when the response was recorded." in page_of(found)


def test_a_credit_that_fell_to_the_minimum_says_so():
    story = run_november(promise(credits=t.CreditTerms(minimum=Decimal(20))), OUTAGE)
    story.record(corrected("2026-11-10 09:00", OUTAGE[1], "up"))
    assert "It earns CHF 12.50, which is not above the minimum of CHF 20." in explain(story)[1]


def test_windows_days_out_of_service_and_the_right_to_terminate_are_explained():
    windows = t.Week(tue=(("06:00", "09:00"),))
    section = uptime(
        credit=t.PerDay(5, percent_of_fee=Decimal(5)),
        maintenance=t.Maintenance(True, 0, False, t.MaintenanceLimit(1, "week"), windows),
        whole_period=True,
        termination=(t.Termination(1, 1),),
    )
    found, text = explain(run_november(promise(section), OUTAGE, starts_on="2026-11-05"))
    assert (found.idle_ms, found.standing_ms, found.over_limit_ms) == (96 * HOUR, 9 * HOUR, 2 * HOUR)
    assert "5 % of the month's fee for an outage on 2026-11-10" in text
    assert "right to terminate" in text


COUNTS = [
    counted("2026-11-10 20:00", "2026-11-11 06:00", 1_000, 100),
    counted("2026-11-10 22:00", "2026-11-10 23:00", 50, 50),
    counted("2026-10-10 20:00", "2026-10-11 06:00", 7, 7),
    counted("2026-11-10 20:00", "2026-11-11 06:00", 7, 7, "another"),
]


def test_requests_are_summed_once_where_dates_and_later_counts_cut_an_interval():
    found, text = explain(run_november(promise(uptime(measure="requests")), before=COUNTS))
    assert found.requests == (RequestSum("app", 10 * HOUR, 950, 140, found.down_ms),)
    assert found.forgiven_ms == 0
    assert "app 10 h 950 140 1 h 54 min" in text
    assert "Failed requests: 140 of 950" in page_of(found)


@pytest.mark.parametrize(("plan", "totals"), [("api", [1_000, 50]), (None, [])])
def test_evidence_has_only_the_counts_that_concern_the_customer(plan, totals):
    terms = promise(plans={"api": t.Plan(uptime(measure="requests"))})
    found = events_in(file_of(run_november(terms, before=COUNTS, plan=plan)), "RequestsCounted")
    assert [(one["target"], one["total"]) for one in found] == [("server-1", total) for total in totals]


@pytest.mark.parametrize(("cap", "is_earned"), [("10", True), ("11", False)])
def test_gaps_do_not_matter_where_a_milder_tier_fills_the_cap_too(cap, is_earned):
    story = run_november(capped(cap, section=uptime(credit=tiers(("99.9", "10"), ("99.5", "50")))), OUTAGE)
    basis = read_basis(*granted(story.emitted), story.projection.history.terms.numbered(1).terms)
    assert basis.is_earned_by(6 * HOUR, 2_000 * HOUR) is is_earned
    assert not basis.is_earned_by(6 * HOUR, 7_000 * HOUR)


def test_gaps_do_not_matter_to_credits_that_ignore_the_uptime():
    story = late_november(capped(section=uptime(credit=t.PerDay(5, Decimal(1), even_if_met=True))))
    assert [
        read_basis(one, story.projection.history.terms.numbered(1).terms) for one in granted(story.emitted)
    ] == [None, None]


def test_counted_time_is_no_gap(monkeypatch):
    story, opening = subscribed(promise(uptime(measure="requests"))), MagicMock()
    story.record(counted("2026-11-01 00:00", "2026-11-30 00:00", 10, 1))
    opening().__enter__().read.return_value = story.projection, 0
    monkeypatch.setattr(monitoring_gaps, "open_histories", opening)
    [(gap,)] = monitoring_gaps.find_gaps(None, "A-1", "S-1", (date(2026, 11, 1), date(2026, 12, 1)), 0)
    assert gap.starts_at == instant("2026-11-30 00:00")


def test_under_a_cap_a_checkpoint_knows_that_the_built_in_terms_never_applied():
    history = subscribed(capped()).projection.history
    history.terms.built_in_applied = False
    assert b"built_in_applied" in credit_state(history).common


def test_a_preview_shows_the_cap_and_a_new_right_to_terminate():
    terms = capped(section=replace(TEN_PERCENT, termination=(t.Termination(1, 1),)))
    story = run_november(terms, before=[opened(), answered(), opened("open", "2026-12-01 05:00")])
    story.pass_time("2026-12-02 00:00")
    found = credits_as_json(preview_partition(story.projection, [corrected(*OUTAGE, "down")], story.now))
    assert [(one["after"], one["limited_by"]) for one in found["credits"]] == [("180.00", "cap")]
    assert [(one["month"], one["may_terminate"]) for one in found["terminations"]] == [("2026-11", True)]


def test_what_if_counts_capped_and_late_credits_resolutions_and_rights_to_terminate(tmp_path):
    terms = capped(section=replace(TEN_PERCENT, termination=(t.Termination(1, 1),)))
    terms = replace(terms, support=replace(terms.support, resolution=terms.support.first_response))
    story = late_november(t.BUILT_IN)
    (row,) = rows(what_if(tmp_path, story, terms, "--json"))
    names = "credits", "late_credits", "missed_resolutions", "termination_rights"
    assert [row[f"{name}_with_terms"] for name in names] == ["240.00", "60.00", 1, 1]
    assert "for late responses: 60.00 instead of 0.00" in what_if(tmp_path, story, terms).stdout


def test_checkpoints_explain_late_credits_and_the_command_one_that_was_never_granted(topics, monkeypatch):
    monkeypatch.setattr(store, "INTERVAL", 2)
    story = run_november(capped("4"), OUTAGE, before=[opened(), opened("8"), answered("8")])
    entries = [decode_entry_with_event(one) for one in story.entries]
    record(topics, journal([(format_instant(one.recorded_at), one.event) for one in entries]))
    update_checkpoints(topics, 0)
    quick, full = explain_from_checkpoints(topics, LATE), explain(story, LATE)[0]
    assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full
    answer = CliRunner().invoke(app, ["explain", MONTH])
    assert (answer.exit_code, f"No credit with the id {MONTH} was granted" in answer.stderr) == (1, True)
    assert "It earns CHF 300.00, but the terms cap credits at CHF 120.00." in answer.stdout
    assert "CHF 60.00 of the cap went to the late response to ticket desk/7." in answer.stdout


def test_a_late_response_names_the_severity_that_set_its_deadline_and_the_promised_time():
    names = t.Severities(down=t.SeverityWords(t.Texts(en="P1", de="Stufe 1")))
    raised, lowered = (
        events.SeverityChanged("A-1", "desk/7", severity, instant(f"2026-11-02 {at}"))
        for severity, at in (("down", "09:30"), ("moderate", "12:00"))
    )
    before = [replace(opened(), severity="limited"), raised, lowered, answered()]
    found, text = explain(run_november(replace(capped(), severities=names), before=before), LATE)
    ticket = found.ticket
    assert (ticket.severity, ticket.severity_name, ticket.runs_from) == ("down", "P1", raised.at)
    assert f"severity P1 promised time 1 hour, from {format_local_time(raised.at, found.zone)}" in text
    assert "Severity P1 Promised response time 1 hour" in " ".join(page_of(found).split())
    assert "The promised time ran from" in page_of(found)
    assert "Schweregrad Stufe 1" in page_of(found, "de")

    found, text = explain(late_november(capped()), LATE)
    assert "promised time 1 hour due" in text
    assert "The promised time ran from" not in page_of(found)
