"""Which outages, verdicts and rights to terminate are under review, and what ends the review."""

from decimal import Decimal

import pytest

from garant.client.status.account_month import AccountMonth
from garant.terms import BUILT_IN, Termination
from garant.time import format_instant
from services.status.alerts.termination_alerts import TerminationWatch
from shared.pages.credits.explanation import _is_right_under_review
from tests.services.audit.kit.explanations import explain
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.other_terms import promise, tiers, uptime
from tests.services.sla.kit.story import corrected, observed
from tests.services.status.kit.sites import render
from tests.services.status.kit.unconfirmed import (
    AGENT,
    KUMA,
    Customer,
    at,
    down,
    up,
)

ONCE = (Termination(1, 1),)
ALL = {"outage", "verdict", "right"}
FALSE_ALARM = down(1, KUMA), up(31)
IN_DECEMBER = 24 * 35


@pytest.mark.parametrize(
    ("promised", "changes", "expected"),
    [
        ({}, FALSE_ALARM, ALL),
        ({"credit": tiers()}, FALSE_ALARM, ALL),
        ({}, (down(1, AGENT), up(31)), set()),
        ({}, (down(1, KUMA), up(1.1)), {"outage"}),
        ({}, (*FALSE_ALARM, down(40, AGENT), up(42)), {"outage"}),
        (
            {"termination": (Termination(1, 1, Decimal(99)),)},
            (*FALSE_ALARM, down(40, AGENT), up(42)),
            {"outage", "right"},
        ),
    ],
)
def test_only_what_would_differ_without_the_unconfirmed_time_is_under_review(promised, changes, expected):
    assert Customer(promise(uptime(**{"termination": ONCE} | promised)), *changes).under_review() == expected


@pytest.mark.parametrize("stated", ["down", "up"])
def test_a_confirmation_or_a_correction_ends_the_review(stated):
    customer = Customer(promise(uptime(termination=ONCE)), *FALSE_ALARM)
    correction = corrected(at(1), at(31), stated)
    customer.page.record(correction)
    assert customer.under_review() == ALL  # the figures do not have it yet
    customer.story.record(correction)
    assert customer.under_review() == set()


def test_releasing_the_credit_of_a_long_outage_ends_the_review_of_that_outage_alone():
    terms = promise(uptime(termination=ONCE), outage=BUILT_IN.outage)
    released = f"S-1/outage/{format_instant(at(1))}"
    assert Customer(terms, *FALSE_ALARM).under_review(released=released) == set()
    assert Customer(terms, *FALSE_ALARM, down(40, KUMA), up(42)).under_review(released=released) == {"outage"}


def test_a_later_right_is_under_review_while_a_period_that_it_counts_is():
    terms = promise(uptime(termination=(Termination(2, 3),)))
    customer = Customer(terms, *FALSE_ALARM, down(IN_DECEMBER, AGENT), up(IN_DECEMBER + 5))
    assert customer.under_review("2026-12") == {"right"}
    (notes,) = customer.get("consequences")
    assert (notes["termination"]["is_under_review"], notes["periods_under_review"]) == (True, ["2026-11"])
    assert customer.under_review("2026-12", released="S-1/uptime/2026-11") == set()


@pytest.mark.parametrize(("length", "period"), [("quarter", "2026-Q4"), ("year", "2026")])
def test_a_longer_period_is_under_review_for_an_outage_in_an_earlier_month(length, period):
    customer = Customer(promise(uptime(period=length, termination=ONCE)), *FALSE_ALARM)
    assert customer.under_review("2026-12") == {"verdict", "right"}
    assert customer.under_review("2026-12", released=f"S-1/uptime/{period}") == set()


def test_an_open_period_is_under_review_from_the_first_minutes_of_the_outage():
    customer = Customer(promise(), down(1, KUMA), now=at(1.9))
    assert customer.under_review() == {"outage", "verdict"}
    assert customer.get("consequences")[0]["periods_under_review"] == ["2026-11"]


def test_the_public_page_says_when_a_breach_includes_unconfirmed_downtime():
    customer = Customer(promise(), *FALSE_ALARM)

    def count_marks():
        site = customer.watch.mark_breaches(customer.page.record(observed(at(50))).at(at(50)))
        return [
            render(site, page).count("unconfirmed")
            for page in ("index.html", "en/components/shop/index.html")
        ]

    assert count_marks() == [1, 1]
    customer.page.record(corrected(at(1), at(31), "down"))
    assert count_marks() == [0, 0]


def test_writing_the_page_reads_no_outages_of_a_component_without_a_breach(monkeypatch):
    customer, walked = Customer(promise(), down(1, KUMA), up(1.01)), []
    monkeypatch.setattr(
        "services.status.registry.unconfirmed.downtime._walk", lambda *args: walked.append(args) or ()
    )
    site = customer.page.record(observed(at(50))).at(at(50))
    assert (customer.watch.mark_breaches(site), len(walked)) == (site, 0)


@pytest.mark.parametrize(("vote", "is_under_review"), [(KUMA, True), (AGENT, False)])
def test_the_alert_about_a_right_says_whether_it_is_under_review(vote, is_under_review):
    customer = Customer(promise(uptime(termination=ONCE)), down(1, vote), up(31))
    watch = TerminationWatch(replica_of(customer.story))
    watch.note_spans(customer.watch.spans_until_now)
    (finding,) = watch.find_alerts(customer.story.now, {})
    assert finding.describe().subscriptions[0].right.is_under_review == is_under_review


@pytest.mark.parametrize(("released", "is_under_review"), [([], True), (["S-1/uptime/2026"], False)])
def test_the_explanation_of_a_credit_finds_the_review_of_its_right(released, is_under_review):
    customer = Customer(promise(uptime(period="year", termination=ONCE)), *FALSE_ALARM)
    found, _ = explain(customer.story, "S-1/uptime/2026")

    def read_month(month):
        return AccountMonth.model_validate(customer.get(f"months/{month}", released=released))

    assert _is_right_under_review(found, read_month) == is_under_review
