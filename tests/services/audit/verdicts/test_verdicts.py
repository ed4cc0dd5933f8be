"""Why a month, an outage or a ticket has earned a credit, or why not."""

from collections import Counter
from decimal import Decimal
from typing import get_args

import pytest
from msgspec.structs import replace

from garant import events
from garant import terms as t
from garant.choices import LANGUAGES
from garant.client.billing.credits import CreditResponse
from garant.client.reading import read
from garant.client.status.verdicts import Discounting, PeriodReason, TicketReason
from garant.errors import InvalidRequest, NotFound
from garant.time import HOUR, MINUTE
from services.audit.verdicts.account_verdicts import Question, read_verdicts
from shared.figures.names import staff_locale
from shared.figures.verdict_wording import list_credits
from shared.terms.credit_periods import is_credit_promised
from tests.kit.effort import tries
from tests.services.audit.kit.exclusions import CAUSE, excluded
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.verdicts import TWO_HOURS, dispute, text_of, verdicts_of
from tests.services.sla.kit.other_terms import promise, run_november, run_quarter, run_targets, tiers, uptime
from tests.services.sla.kit.random_histories import last_totals, lines_of, record_all
from tests.services.sla.kit.story import (
    announced,
    changed,
    close_month,
    corrected,
    granted,
    instant,
    november,
    started,
    state,
)
from tests.services.sla.kit.support_story import answered, opened, severity, withdrawn
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v5_histories import v5_history

THIRTY_HOURS = ("2026-11-10 00:00", "2026-11-11 06:00")
EXCLUDING = t.Maintenance(True, 48)
OPENED, LATE = opened("2026-11-02 09:00"), answered("2026-11-02 12:30")  # it is due at 10:00


def parts(story, period="2026-11"):
    """The counted minutes of each outage, and the minutes that each reason takes away."""
    return [
        (one.counted_ms // MINUTE, {part.reason: part.ms // MINUTE for part in one.discounts})
        for one in verdicts_of(story, period=period).periods[0].outages
    ]


def paying(**rule):
    return promise(support=replace(t.BUILT_IN_SUPPORT, late_credit=t.LateCredit(Decimal(2), **rule)))


def test_the_dispute_about_two_hours_and_a_late_answer_is_settled_in_one_text():
    text = text_of(verdicts_of(dispute()))
    for sentence in (
        "No credit under the terms. November 2026 · S-1",
        "99.722%, with 2 h of downtime. The promise of 99.5% allows 3 h 36 min, so it was kept.",
        "Outage of app from 10 Nov 2026, 14:00 to 10 Nov 2026, 16:00 (2 h) All of it counts as downtime.",
        "It has no credit of its own, which takes more than 1 day",
        "Ticket T-1, severity “down”, received 10 Nov 2026, 14:00 Promised response: 1 hour,",
        "So it was due 10 Nov 2026, 15:00. Answered 10 Nov 2026, 16:30, late by 1 h 30 min",
        "No credit, because the ticket’s terms pay none for late responses.",
    ):
        assert sentence in text


@pytest.mark.parametrize(
    ("section", "before", "expected"),
    [
        (uptime(min_outage_minutes=180), [], (0, {"short": 120})),
        (uptime(step_minutes=50), [], (100, {"rounded": 20})),
        (
            uptime(maintenance=EXCLUDING),
            [announced("2026-11-10 13:00", "2026-11-10 15:00")],
            (60, {"maintenance": 60}),
        ),
        (uptime(), [excluded("2026-11-10 15:30", "2026-11-11 00:00")], (90, {"exclusion": 30})),
        (uptime(), [excluded(*TWO_HOURS, "S-9")], (120, {})),
        (uptime(), [corrected(*TWO_HOURS, "up")], (0, {"correction": 120})),
        (uptime(), [corrected("2026-11-10 15:00", "2026-11-10 17:00", "down")], (180, {})),
        (
            uptime(measure="requests"),
            [events.RequestsCounted("app", *map(instant, TWO_HOURS), 100, 25)],
            (30, {"requests": 90}),
        ),
    ],
)
def test_each_part_of_an_outage_counts_or_has_its_reason(section, before, expected):
    assert parts(run_november(promise(section), TWO_HOURS, before=before)) == [expected]


def test_a_correction_that_was_changed_and_undone_gives_its_last_reason():
    story = run_november(promise())
    story.record(corrected(*TWO_HOURS, "down", "2026-12-02 09:00"))
    story.record(replace(corrected(*TWO_HOURS, "unmeasured", "2026-12-03 09:00"), reason="first thought"))
    story.record(replace(corrected(*TWO_HOURS, "up", "2026-12-04 09:00"), reason="wrong target"))
    assert "It does not count as downtime: 2 h removed by a correction. (wrong target · staff-7)" in text_of(
        verdicts_of(story)
    )
    story.record(corrected(*TWO_HOURS, "down", "2026-12-05 09:00"))
    assert parts(story) == [(120, {})]


def test_an_outage_beyond_the_month_or_the_service_says_so():
    assert parts(run_november(promise(), ("2026-11-30 23:00", "2026-12-01 00:00"))) == [(60, {})]
    story = run_targets(promise(), until="2027-01-01", app=[("2026-11-30 23:00", "2026-12-01 02:00")])
    assert (parts(story), parts(story, "2026-12")) == (
        [(60, {"other_period": 120})],
        [(120, {"other_period": 60})],
    )
    story = run_november(
        promise(), ("2026-11-19 23:00", "2026-11-20 02:00"), before=[changed("2026-11-20", targets=())]
    )
    assert parts(story) == [(60, {"not_covered": 120})]


def test_late_notice_and_unmeasured_time_are_named():
    notice = announced(*TWO_HOURS, announced_at="2026-11-10 13:00")
    story = run_november(promise(uptime(maintenance=EXCLUDING)), TWO_HOURS, before=[notice])
    story.record(state("2026-11-20 14:00", "unmeasured"), state("2026-11-20 15:00", "up"))
    text = text_of(verdicts_of(story))
    assert "2 h in maintenance counts, because it was announced less than 48 h before." in text
    assert "Not measured from 20 Nov 2026, 14:00 to 20 Nov 2026, 15:00 (1 h)" in text


def test_maintenance_that_counts_names_its_own_reason():
    limited = t.Maintenance(True, 48, limit=t.MaintenanceLimit(1, "month"))
    texts = [
        text_of(
            verdicts_of(
                run_november(promise(uptime(maintenance=rule)), TWO_HOURS, before=[announced(*TWO_HOURS)])
            )
        )
        for rule in (limited, t.Maintenance(False, 48))
    ]
    assert "1 h in maintenance counts, because the terms’ limit" in texts[0]
    assert "2 h in maintenance counts, because the terms do not exclude" in texts[1]
    story = run_targets(promise(uptime(maintenance=EXCLUDING)), announced(*TWO_HOURS), app=[], db=[TWO_HOURS])
    assert "in maintenance" not in text_of(verdicts_of(story))


def test_an_outage_says_why_it_has_no_credit_of_its_own():
    def reasons(*arguments, **options):
        return [
            one.reason
            for one in verdicts_of(run_november(t.BUILT_IN, *arguments, **options)).periods[0].outages
        ]

    assert (reasons(THIRTY_HOURS), reasons(THIRTY_HOURS, price="0.00")) == (["earned"], ["no_fee"])
    assert reasons(THIRTY_HOURS, before=[corrected("2026-11-10 15:00", "2026-11-10 16:00", "up")]) == [
        "short"
    ]
    story = run_targets(t.BUILT_IN, corrected("2026-10-30 22:00", "2026-11-01 02:00", "down"), app=[])
    assert (parts(story), verdicts_of(story).periods[0].outages[0].reason) == (
        [(120, {"not_covered": 1560})],
        "short",
    )


def test_a_credit_that_two_months_show_is_in_the_total_of_one():
    story = run_targets(t.BUILT_IN, until="2027-01-01", app=[("2026-11-30 04:00", "2026-12-01 10:00")])
    assert text_of(verdicts_of(story)).startswith("Earned under the terms: CHF 196.77.")
    december = text_of(verdicts_of(story, period="2026-12"))
    assert december.startswith("No credit under the terms. The CHF 196.77 for the outage of 30 Nov 2026")
    assert "04:00 counts in November 2026." in december


def test_a_lengthened_and_a_removed_outage_name_the_correction_and_the_credit_that_was_paid():
    story = november(TWO_HOURS)
    close_month(story)
    story.record(corrected("2026-11-10 14:00", "2026-11-10 19:00", "down", "2026-12-02 09:00"))
    added = "3 h (10 Nov 2026, 16:00 – 10 Nov 2026, 19:00) of it came from a correction"
    assert (added in text_of(verdicts_of(story)), verdicts_of(story).withdrawn_credits) == (True, [])
    story.record(corrected("2026-11-10 16:00", "2026-11-10 19:00", "up", "2026-12-03 09:00"))
    paid = {"status": "open", "open": "-3.29", "currency": "CHF", "invoices": ["R-7"]}
    text = text_of(verdicts_of(story), booked={"S-1/uptime/2026-11": read(CreditResponse, paid)})
    assert "3 h (10 Nov 2026, 16:00 – 10 Nov 2026, 19:00) removed by a correction." in text
    assert "was granted, and later fell to zero It was deducted on invoice or document R-7." in text


def test_a_ticket_that_is_entered_afterwards_is_explained_without_contradiction_or_noise():
    story = run_november(paying())
    story.record(OPENED, withdrawn("2026-11-02 09:30"), replace(OPENED, ticket="T-2"))
    story.record(answered("2026-11-02 09:30", "T-2"), severity("limited", "2026-11-02 09:40", "T-2"))
    text = text_of(found := verdicts_of(story))
    assert (len(found.withdrawn_credits), "fell to zero" in text, "passed without" in text) == (
        2,
        False,
        False,
    )
    assert "recorded only after the deadline" in text
    assert "did not move the deadline, so the response counts under severity “down”." in text


def test_where_targets_are_judged_alone_only_the_worst_one_counts():
    story = run_targets(
        promise(uptime(targets="worst")), app=[TWO_HOURS], db=[("2026-11-12 10:00", "2026-11-12 11:00")]
    )
    assert parts(story) == [(120, {}), (0, {"other_target": 60})]


@pytest.mark.parametrize(
    ("terms", "outages", "subscription", "reason"),
    [
        (promise(), [TWO_HOURS], {}, "earned"),
        (promise(), [], {}, "kept"),
        (promise(), [TWO_HOURS], {"price": "0.00"}, "no_fee"),
        (promise(uptime(credit=tiers(("99", "10")))), [TWO_HOURS], {}, "too_little"),
        (t.BUILT_IN, [THIRTY_HOURS], {}, "outage_credits"),
        (promise(), [], {"targets": ("unprobed",)}, "unmeasured"),
        (promise(), [], {"targets": ()}, "no_target"),
        (replace(t.BUILT_IN, uptime=None, outage=None), [TWO_HOURS], {}, "no_promise"),
    ],
)
def test_a_month_says_why_it_has_no_credit(terms, outages, subscription, reason):
    assert verdicts_of(run_november(terms, *outages, **subscription)).periods[0].reason == reason


def test_an_open_month_says_when_it_is_judged_and_shows_the_outage_that_lasts():
    story = november()
    story.at("2026-12-01 01:00").record(state("2026-12-01 00:30", "down"))
    found = verdicts_of(story, period=None)
    assert [(one.period, one.reason) for one in found.periods] == [("2026-11", "open"), ("2026-12", "open")]
    assert text_of(found).startswith("No credit under the terms so far.")
    assert "judged when it closes, on 1 Dec 2026, 06:00" in text_of(found)
    assert "Outage of app since 1 Dec 2026, 00:30 (30 min so far)" in text_of(found)


def test_a_month_of_a_quarter_is_explained_by_the_whole_quarter():
    story = run_quarter(
        promise(uptime(period="quarter")), ("2026-10-05 00:00", "2026-10-05 10:00"), TWO_HOURS
    )
    (period,) = verdicts_of(story).periods
    assert (period.period, period.credit.credit, len(period.outages)) == ("2026-Q4", "S-1/uptime/2026-Q4", 2)
    assert verdicts_of(story, period="2026-Q4").periods == [period]


def test_a_credit_that_a_cap_the_minimum_or_an_exclusion_has_prevented_is_explained():
    terms = replace(paying(), credits=t.CreditTerms(caps=(t.Cap("term", Decimal(2)),)))
    text = text_of(verdicts_of(run_november(terms, TWO_HOURS, before=[OPENED, LATE])))
    assert "No credit. It earns CHF 8.33, but the terms cap credits at CHF 60.00." in text
    assert "CHF 60.00 of the cap went to the late response to ticket T-1." in text
    terms = promise(credits=t.CreditTerms(minimum=Decimal(10)))
    text = text_of(verdicts_of(run_november(terms, TWO_HOURS)))
    assert "It earns CHF 8.33, which is not above the terms’ minimum of CHF 10.00." in text
    story = november(THIRTY_HOURS)
    story.record(excluded(*THIRTY_HOURS), started("S-3"))
    close_month(story)
    text = text_of(verdicts_of(story, "S-3"))
    assert f"1 day 6 h excluded by staff. ({CAUSE} · olga)" in text
    assert "Without exclusions it would be CHF 6.58." in text


@pytest.mark.parametrize(
    ("terms", "recorded", "reason"),
    [
        (paying(), [OPENED, LATE], "earned"),
        (paying(), [OPENED, answered("2026-11-02 10:00")], "in_time"),
        (t.BUILT_IN, [OPENED, LATE], "not_paid"),
        (paying(every_minutes=180), [OPENED, LATE], "too_little"),
        (paying(after=t.RepeatedMisses(3, 30)), [OPENED, LATE], "not_repeated"),
        (paying(), [OPENED, withdrawn("2026-11-02 09:30")], "withdrawn"),
        (
            paying(),
            [events.RulesCorrected(), OPENED, replace(withdrawn("2026-11-03 09:30"), void=True)],
            "void",
        ),
        (paying(), [replace(OPENED, subscription=None), LATE], "uncovered"),
        (promise(), [OPENED, LATE], "no_deadline"),
        (paying(), [opened("2026-12-01 05:00")], "waiting"),
    ],
)
def test_a_ticket_says_why_it_has_no_credit(terms, recorded, reason):
    found = verdicts_of(run_november(terms, before=recorded), "T-1", None)
    assert ([one.reason for one in found.tickets], found.periods) == ([reason], [])


def test_an_unanswered_ticket_awaits_the_close_and_a_raised_severity_names_its_own_time():
    story = run_november(paying())
    story.record(opened("2026-12-01 08:00", "limited"), severity("down", "2026-12-01 10:00"))
    story.pass_time("2026-12-02 00:00")
    (ticket,) = verdicts_of(story, "T-1", None).tickets
    assert (ticket.reason, ticket.promised, ticket.response.severity) == ("unanswered", "1h", "down")
    assert ticket.response.due_at - HOUR == ticket.counted_from == instant("2026-12-01 10:00")


@pytest.mark.parametrize(
    ("booked", "sentence"),
    [
        ({"status": "deducted", "invoices": ["R-7"]}, "It was deducted on invoice or document R-7."),
        (
            {"status": "expired", "claim_until": "2026-12-30"},
            "not claim it in time. Last day to claim it: 30 Dec",
        ),
        ({"status": "open", "open": "-2.00"}, "so CHF 2.00 is to be taken back."),
        ({"status": "held"}, "It is on hold until staff release it."),
        (
            {"status": "written-off", "declined": "8.33", "decline_reason": "Paid"},
            "8.33 of it was declined: Paid",
        ),
    ],
)
def test_a_credit_says_what_billing_has_done_with_it(booked, sentence):
    found = verdicts_of(run_november(promise(), TWO_HOURS))
    assert sentence in text_of(
        found,
        booked={"S-1/uptime/2026-11": read(CreditResponse, {"open": "0.00", "currency": "CHF"} | booked)},
    )


def test_of_many_outages_the_longest_are_shown():
    blips = [
        (f"2026-11-{day:02d} 0{hour}:00", f"2026-11-{day:02d} 0{hour}:05")
        for day in range(1, 21)
        for hour in (1, 2, 3)
    ]
    text = text_of(verdicts_of(run_targets(promise(), app=[*blips, TWO_HOURS])))
    assert ("10 Nov 2026, 14:00 to" in text, "Shorter outages that are not shown: 11." in text) == (
        True,
        True,
    )


def test_an_unknown_or_ambiguous_id_and_an_impossible_period_are_refused():
    story = dispute()
    story.record(started("T-1", "A-2"))
    with pytest.raises(NotFound, match="no account, subscription or ticket A-9"):
        verdicts_of(story, "A-9")
    with pytest.raises(InvalidRequest, match="give its kind: subscription or ticket"):
        verdicts_of(story, "T-1")
    assert read_verdicts(replica_of(story), Question("T-1", None, "subscription"), story.now).account == "A-2"
    for period, message in ("2027-01", "has not begun"), ("November", "is no period"):
        with pytest.raises(InvalidRequest, match=message):
            verdicts_of(story, period=period)
    assert "No subscription was in service then." in text_of(verdicts_of(story, period="2026-05"))


def test_every_reason_has_a_sentence():
    keys = {f"why_part_{one}" for one in get_args(Discounting)}
    for prefix, reasons in ("period", PeriodReason), ("ticket", TicketReason):
        keys |= {f"why_{prefix}_{one}" for one in get_args(reasons) if one != "earned"}
    assert keys <= staff_locale("en").translations.keys()


@pytest.mark.parametrize(
    "make_history", [history, maintenance_history, exclusion_history, v3_history, v5_history]
)
def test_in_random_histories_the_verdicts_agree_with_the_projection(make_history):
    """Every minute of an outage has one fate, the counted ones are the downtime, and no credit is missing."""
    seen = Counter()
    for seed in range(tries(24)):
        story = record_all(lines_of(make_history(seed)))
        replica, past, credits = replica_of(story), story.projection.history, {}
        years = range(
            min((one.starts_on.year for one in past.subscriptions.values()), default=9999) - 1, 2099
        )
        for account in {one.account for one in past.subscriptions.values()}:
            for year in (one for one in years if instant(f"{one}-01-02 00:00") < story.now + 24 * HOUR):
                found = read_verdicts(replica, Question(account, str(year), "account"), story.now)
                credits |= {one.credit: one.total for one in list_credits(found)}
                assert text_of(found, LANGUAGES[seed % 4])
                for period in found.periods:
                    for one in period.outages:
                        assert (
                            one.counted_ms + sum(its.ms for its in one.discounts)
                            == one.ends_at - one.starts_at
                        ), seed
                        seen["outages"] += 1
                    judged = period.figures.year or period.figures.quarter or period.figures.uptime
                    if judged and not judged.failed_requests_ms:
                        assert sum(one.counted_ms for one in period.outages) == judged.down_ms, (
                            seed,
                            period.period,
                        )
        promised = (
            one
            for one in granted(story.emitted)
            if is_credit_promised(past.terms, one.period, past.subscriptions[one.subscription].starts_on)
        )
        assert credits == {name: total for name, total in last_totals(promised).items() if total}, seed
        seen["credits"] += len(credits)
    assert min(seen["outages"], seen["credits"]) > 0
