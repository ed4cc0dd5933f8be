"""A credit that has to be claimed reaches no invoice and no other system until the customer asks for it.
Today is 15 January 2026."""

from __future__ import annotations

from datetime import date
from types import SimpleNamespace

import pytest

from cli.audit.checks.billing_credits import compare_billing_credits
from cli.outages.credit_report import credits_as_json, print_credits
from garant.errors import InvalidRequest, NotFound
from garant.terms import Claim, CreditTerms, Plan
from garant.time import DAY
from services.audit.previews.credit_preview import preview_partition
from services.billing import metrics
from services.billing.app import issue_and_update_gauges
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.claims.store import list_claims
from services.billing.credits.limits import CreditLimits
from services.billing.credits.search import find_credits, list_statuses
from services.billing.runtime.change_cache import ChangeCache
from services.billing.transfers.jobs import plan_transfers
from shared.previews.credit_preview import CreditChange, CreditPreview
from shared.previews.fetch_preview import mark_held
from tests.cli.kit.commands import garant, garant_json
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit, lines
from tests.services.billing.kit.connectors import spreadsheet, transfer  # noqa: F401
from tests.services.billing.kit.credits_only import LOW, approved, program  # noqa: F401
from tests.services.billing.kit.released_database import upgraded_billing
from tests.services.billing.kit.restores import Restorable
from tests.services.sla.kit.other_terms import promise, run_november
from tests.services.sla.kit.story import changed, granted, lasting

TODAY, OVER = {"until": "2026-01-15"}, {"until": "2025-12-30"}


def statuses(http):
    return {one["credit"]: one["status"] for one in http.get("/credits").json()}


@ON_BOTH
def test_a_credit_waits_for_its_claim_which_covers_later_revisions(billing):
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    billing.book(credit("10.00", claim=TODAY))
    assert lines(billing.issue("2025-12-01")[0]) == [("fee", "100.00")]
    assert approved(billing) == []
    with pytest.raises(InvalidRequest, match="is not claimed"):
        billing.settle(CREDIT, "10.00")
    billing.claim()
    billing.clock.now += 2 * DAY
    billing.book(credit("-10.00", total="0.00", revision=2))
    billing.book(credit("12.00", revision=3, claim=TODAY))
    assert approved(billing) == [(1, "10.00", "10.00"), (2, "-10.00", "0.00"), (3, "12.00", "12.00")]
    assert lines(billing.issue("2026-01-01")[0]) == [("fee", "100.00"), (CREDIT, "-12.00")]


def test_an_unclaimed_credit_is_not_owed_when_the_subscription_ends(billing):
    billing.start()
    billing.cancel("2026-01-01")
    billing.issue("2026-01-15")
    billing.book(credit("10.00", claim={"until": None}))
    assert billing.unsettled() == []
    billing.claim()
    assert billing.unsettled() == [(CREDIT, "10.00", "subscription-ended")]


@ON_BOTH
def test_a_claim_is_no_release_and_only_a_claimed_credit_is_held(billing):
    billing.start()
    assert billing.book(credit("60.00", claim=TODAY), LOW) == "booked"
    assert (billing.held(), billing.unsettled(), billing.issue("2025-01-01")[0].held) == ([], [], 0)
    with pytest.raises(InvalidRequest, match="is not claimed"):
        billing.release()
    billing.claim()
    assert (billing.held_amounts(), approved(billing)) == ({CREDIT: "60.00"}, [])
    billing.release()
    assert approved(billing) == [(1, "60.00", "60.00")]


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("first", "third", "status"),
    [
        ({"claim": TODAY}, {"claim": TODAY}, "claimable"),
        ({"claim": OVER}, {"claim": OVER}, "expired"),
        ({"claim": TODAY}, {"claim": OVER}, "claimable"),
        ({"claim": OVER}, {"claim": {"until": None}}, "claimable"),
        ({}, {"claim": OVER}, "open"),
        ({"claim": OVER}, {}, "open"),
    ],
)
def test_the_best_restrictions_of_the_first_and_the_last_revision_count(
    billing, http, first, third, status, order
):
    revisions = [
        credit("10.00", **first),
        credit("-5.00", total="5.00", revision=2, **first),
        credit("2.00", total="7.00", revision=3, **third),
    ]
    for one in revisions[::order]:
        billing.book(one)
    assert statuses(http) == {CREDIT: status}
    assert len(http.get("/credits", params={"status": status}).json()) == 1
    assert [total for *_, total in approved(billing)][-1:] == (["7.00"] if status == "open" else [])


@pytest.mark.parametrize("excuse", [{"on": "2025-12-30"}, {"reason": "granted too late to know"}])
def test_a_late_claim_needs_an_earlier_date_or_a_reason(billing, excuse):
    billing.book(credit("10.00", claim=OVER))
    with pytest.raises(InvalidRequest, match="by 2025-12-30, and was granted only on 2026-01-15"):
        billing.claim(on="2025-12-31")
    assert billing.claim(**excuse)
    assert billing.open_amounts() == {CREDIT: "10.00"}


@pytest.mark.parametrize(
    ("asked_for", "on", "granted_for", "is_claimed"),
    [
        ("2025-11", "2025-11-20", "2025-11", True),
        ("2025-11", "2025-11-20", "2025-Q4", True),
        ("2025-Q4", "2025-11-20", "2025-11", True),
        ("2025-Q4", "2025-10-20", "2025-11", False),
        ("2025-10", "2025-11-20", "2025-11", False),
        ("2025-11", "2025-12-31", "2025-11", False),
    ],
)
def test_a_claim_before_the_credit_counts_by_its_date(billing, asked_for, on, granted_for, is_claimed):
    billing.start()
    billing.claim(f"S-1/uptime/{asked_for}", on=on)
    billing.book(credit("10.00", period=granted_for, claim=OVER))
    assert approved(billing) == ([(1, "10.00", "10.00")] if is_claimed else [])


@ON_BOTH
def test_a_claim_follows_its_outage_when_a_correction_moves_the_start(billing):
    def outage(start, end):
        period, ends_at = (f"2025-11-20T{hour}:00:00.000Z" for hour in (start, end))
        return credit("10.00", cause="outage", period=period, ends_at=ends_at, claim=OVER)

    first, moved, other = outage("10", "14"), outage("09", "14"), outage("14", "18")
    billing.book(first)
    billing.claim(first.credit, on="2025-11-21")
    billing.book(credit("-10.00", total="0.00", revision=2, cause="outage", period=first.period))
    billing.book(moved)
    billing.book(other)
    assert billing.open_amounts() == {first.credit: "0.00", moved.credit: "10.00", other.credit: "0.00"}
    assert [one.made_for for one in billing.read(list_claims, "S-1")] == [None, first.credit]


@pytest.mark.parametrize(
    ("claim", "error", "message"),
    [
        ({"on": "2026-01-16"}, InvalidRequest, "cannot have asked"),
        ({"on": "2025-10-31"}, InvalidRequest, "cannot have asked"),
        ({"credit": "S-1/uptime/2026-02"}, InvalidRequest, "cannot have asked"),
        ({"credit": "S-1/uptime/2025-10"}, InvalidRequest, "needs no claim"),
        ({"credit": "S-1/uptime/2025-13"}, NotFound, "no credit"),
        ({"credit": "S-1/outage/2025-11"}, NotFound, "no credit"),
        ({"credit": "S-2/uptime/2025-11"}, NotFound, "no subscription"),
    ],
)
def test_a_claim_that_makes_no_sense_is_refused(billing, claim, error, message):
    billing.book(credit("10.00", claim=TODAY))
    billing.book(credit("10.00", period="2025-10"))
    with pytest.raises(error, match=message):
        billing.claim(**claim)
    assert billing.read(list_claims, "S-1") == []


@pytest.mark.parametrize("restrictions", [{"claim": {"until": "soon"}}, {"claim": {}}, {"at_end": "halved"}])
def test_restrictions_that_cannot_be_read_are_never_taken_for_none(billing, restrictions):
    assert billing.book(credit("10.00", **restrictions)) == "quarantined"


def test_a_repeated_request_records_one_claim_with_its_author(billing, http):
    billing.book(credit("10.00", claim=TODAY))
    body = {"claim": "C-1", "credit": CREDIT, "author": "anna", "reference": "T-7"}

    def post(**changed):
        return http.post("/subscriptions/S-1/claims", json=body | changed)

    assert post().json()[0]["open"] == "10.00"
    billing.clock.now += DAY
    assert [post().status_code, post(asked_on="2026-01-14").status_code] == [200, 409]
    assert "claimed already: anna" in post(claim="C-2").text
    (claim,) = http.get(f"/credits/{CREDIT}").json()["claims"]
    assert (claim["author"], claim["asked_on"], claim["reference"]) == ("anna", "2026-01-15", "T-7")


def test_a_credit_expires_at_local_midnight_also_for_the_gauge(billing, http):
    billing.book(credit("10.00", claim=TODAY))
    cache, seen = ChangeCache(), []
    for now in ("2026-01-15T22:59:59.999Z", "2026-01-15T23:00:00.000Z"):
        billing.clock.now = SetClock(now).now
        issue_and_update_gauges(billing.engine, RULES, billing.clock, cache=cache)
        gauge = metrics.REGISTRY.get_sample_value("garant_billing_claimable_hundredths", {"currency": "CHF"})
        seen.append((statuses(http)[CREDIT], gauge))
    assert seen == [("claimable", 1000), ("expired", None)]


def test_a_restore_takes_an_approval_for_the_claim(billing):
    billing = Restorable(billing.engine, billing.clock)
    billing.start()
    billing.book(credit("10.00", claim=TODAY))
    billing.dump()
    for period in ("2025-09", "2025-10"):
        billing.book(credit("5.00", period=period, claim=TODAY))
    billing.claim()
    billing.claim("S-1/uptime/2025-10", "C-2")
    before = billing.open_amounts(), approved(billing)
    billing.restore()
    assert (billing.open_amounts(), approved(billing)) == before
    assert [one.author for one in billing.read(list_claims, "S-1")] == ["anna"] * 2


def test_a_connector_gets_a_quarter_once_it_is_claimed(billing, spreadsheet):  # noqa: F811
    billing.start(language="de")
    billing.book(credit("10.00", period="2025-Q4", claim=TODAY))
    assert (transfer(billing, spreadsheet.connector), spreadsheet.rows()) == (None, [])
    billing.claim("S-1/uptime/2025-Q4")
    spreadsheet.issue_invoice(date(2026, 1, 15))
    ((text, day),) = ((row["text"], row["service_date"]) for row in spreadsheet.rows())
    assert (text.split()[-3:], day) == (["4.", "Quartal", "2025"], "2025-10-01")
    assert billing.open_amounts() == {"S-1/uptime/2025-Q4": "0.00"}


def preview_plan(billing, http, story, plan):
    """Previews a backdated change of plan, and then makes it."""
    http.app.include_router(limit_preview_routes(billing.engine, billing.limits, billing.clock))
    client = SimpleNamespace(call=lambda route, body: route.read(http.post(route.path, json=body).json()))
    event = changed("2026-11-01", plan=plan)
    preview = mark_held(client, preview_partition(story.projection, [event], story.now))
    for one in preview.revisions:
        billing.book(one)
    return preview


def test_a_preview_says_what_was_deducted_of_a_credit_that_falls(billing, http, capsys):
    story = run_november(
        promise(plans={"free": Plan(uptime=None, outage=None)}), lasting("2026-11-10 00:00", DAY)
    )
    billing.clock.now = story.now
    billing.book(*granted(story.emitted))
    billing.settle("S-1/uptime/2026-11", "70.00")
    preview = preview_plan(billing, http, story, "free")
    (change,) = preview.changes
    assert (change.before, change.after, change.deducted) == (100_00, 0, 70_00)
    print_credits(preview)
    printed, listed = capsys.readouterr().out, credits_as_json(preview)
    assert "70.00 of the decrease already deducted" in printed
    assert "CHF 70.00 was already deducted or paid out, and will be overpaid" in printed
    assert [one["overpaid"] for one in (*listed["credits"], *listed["totals"])] == ["70.00", "70.00"]


def test_only_the_received_part_of_each_decrease_is_overpaid():
    def change(currency, before, after, deducted):
        ids = "A-1", "S-1", CREDIT, "uptime", "2025-11", "2025-11"
        return CreditChange(*ids, currency, before, after, max(before, after), "changed", deducted=deducted)

    lowered_twice, still_open, raised = ("CHF", 80, 50, 100), ("CHF", 100, 60, 40), ("CHF", 20, 30, 100)
    preview = CreditPreview([change(*one) for one in (lowered_twice, still_open, raised, ("EUR", 9, 2, 7))])
    assert [one.overpaid for one in preview.changes] == [30, 0, 0, 5]
    assert [(one.currency, one.overpaid) for one in preview.totals] == [("CHF", 30), ("EUR", 5)]


@pytest.mark.parametrize(("is_claimed", "payable"), [(False, 100_00), (True, 0)])
def test_a_preview_shows_what_another_plan_makes_payable(billing, http, capsys, is_claimed, payable):
    terms = promise(credits=CreditTerms(claim=Claim(5)), plans={"gold": Plan(credits=CreditTerms())})
    story = run_november(terms, lasting("2026-11-10 00:00", DAY))
    (earned,) = granted(story.emitted)
    billing.clock.now = story.now
    billing.book(earned)
    if is_claimed:
        billing.claim(earned.credit)
    preview = preview_plan(billing, http, story, "gold")
    assert [(one.difference, one.payable) for one in preview.totals] == [(0, payable)]
    print_credits(preview)
    assert ("CHF 100.00 becomes payable" in capsys.readouterr().out) == bool(payable)
    billing.clock.now += 30 * DAY
    undone = preview_plan(billing, http, story, None)
    assert (undone.totals[0].unclaimed_again, undone.changes[0].is_expired) == (payable, not is_claimed)
    assert billing.open_amounts() == {earned.credit: "100.00" if is_claimed else "0.00"}


@ON_BOTH
@pytest.mark.parametrize("order", [1, -1])
def test_a_credit_that_was_withdrawn_has_the_restrictions_of_its_new_grant(billing, http, order):
    withdrawn = credit("10.00"), credit("-10.00", total="0.00", revision=2)
    for one in (*withdrawn, credit("7.00", revision=3, claim=OVER))[::order]:
        billing.book(one)
    assert [one["status"] for one in http.get("/credits?status=expired").json()] == ["expired"]


def drop_the_claim(billing):
    billing.book(credit("150.00", claim=OVER, at_end="forfeited"))
    billing.book(credit("0.00", total="150.00", revision=2))


UNDONE = credit("0.00", total="150.00", revision=3, claim=OVER, at_end="forfeited")


@ON_BOTH
@pytest.mark.parametrize(
    ("invoiced_until", "deducted", "status"),
    [
        ("2025-11-01", "0.00", "expired"),
        ("2025-12-01", "100.00", "expired"),
        ("2026-01-01", "150.00", "deducted"),
    ],
)
def test_undoing_a_plan_restores_the_restrictions_of_what_is_not_deducted(
    billing, http, invoiced_until, deducted, status
):
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    drop_the_claim(billing)
    billing.issue(invoiced_until)
    billing.book(UNDONE)
    (found,) = http.get("/credits", params={"status": status}).json()
    assert [found[name] for name in ("status", "used", "open", "forfeits")] == [
        status,
        deducted,
        "0.00",
        True,
    ]
    assert approved(billing)[-1][2] == deducted


def test_a_deducted_credit_that_an_undone_plan_lowers_is_taken_back(billing, http):
    billing.start()
    drop_the_claim(billing)
    billing.issue("2025-01-01")
    billing.book(credit("-50.00", total="100.00", revision=3, claim=OVER))
    assert [one["open"] for one in http.get("/credits?status=open").json()] == ["-50.00"]


@pytest.mark.parametrize("is_claimed", [False, True])
def test_a_withdrawn_approval_survives_a_restore_and_verifies(billing, is_claimed):
    billing = Restorable(billing.engine, billing.clock)
    billing.dump()
    drop_the_claim(billing)
    billing.book(UNDONE)
    if is_claimed:
        billing.claim(reason="goodwill")
    billing.restore()
    assert billing.open_amounts() == {CREDIT: "150.00" if is_claimed else "0.00"}
    events = [(2, "150.00", "150.00"), (3, "-150.00", "0.00"), (3, "150.00", "150.00")]
    assert approved(billing) == events[: 2 + is_claimed]
    nothing_published = SimpleNamespace(read_topic=lambda _: (), archived_at=None)
    assert compare_billing_credits(nothing_published, billing.engine, 0).differences == []


@pytest.mark.parametrize("is_too_late", [False, True])
def test_another_system_gives_up_a_credit_that_needs_a_claim_again(billing, http, program, is_too_late):  # noqa: F811
    billing.start()
    drop_the_claim(billing)
    plan_transfers(billing.engine, billing.clock)
    billing.book(UNDONE)
    if is_too_late:
        garant("credit", "settle", CREDIT, "150.00", "--key", f"{CREDIT}#2", "--document", "INV-1")
    program.issue_invoice(date(2026, 1, 1))
    assert (program.lines, statuses(http)) == ({}, {CREDIT: "deducted" if is_too_late else "expired"})


def test_a_preview_holds_what_the_ledger_holds(billing, http):
    billing.limits = CreditLimits(1000, None, RULES.zone)
    http.app.include_router(limit_preview_routes(billing.engine, billing.limits, billing.clock))
    revisions = [
        credit("20.00", period="2025-09", claim=TODAY),
        credit("8.00", period="2025-10", claim=TODAY),
        credit("8.00"),
    ]
    changes = [
        CreditChange(
            *("A-1", "S-1", one.credit, "uptime", one.period, one.period, "CHF", 0, one.total, one.total),
            kind="new",
            needs_claim="claim" in one.calculation,
        )
        for one in revisions
    ]
    client = SimpleNamespace(call=lambda route, body: route.read(http.post(route.path, json=body).json()))
    preview = mark_held(client, CreditPreview(changes, revisions))
    for one in revisions:
        billing.book(one)
    assert [one.credit for one in preview.changes if one.held] == list(billing.held_amounts()) == [CREDIT]


def test_the_program_in_the_guide_deducts_what_the_command_has_claimed(billing, program):  # noqa: F811
    billing.start()
    billing.book(credit("10.00", period="2025-Q4", claim=TODAY, at_end="forfeited"))
    billing.book(credit("5.00", period="2025-09", claim=OVER))
    program.issue_invoice(date(2026, 1, 1))
    assert program.lines == {}
    assert [one["claim_until"] for one in garant_json("credit", "claimable")] == ["2026-01-15"]
    assert "expired after 2025-12-30" in garant("credit", "list", "S-1")
    assert "(open: 10.00)\nWhat no invoice could have deducted" in garant(
        "credit", "claim", "S-1/uptime/2025-11", "--key", "1"
    )
    assert "noted" in garant(
        "credit", "claim", "S-1/uptime/2026-Q1", "--key", "2", "--asked-on", "2026-01-14"
    )
    assert "before its credit" in garant("credit", "claims", "S-1")
    program.issue_invoice(date(2026, 2, 1))
    assert program.lines == {"S-1/uptime/2025-Q4#1": ("INV-2026-02-01", "10.00")}


@pytest.mark.slow
@ON_BOTH
def test_the_database_of_a_release_keeps_its_credits_and_takes_claims(kind, tmp_path):
    with upgraded_billing(kind, tmp_path) as billing:
        credits = billing.read(find_credits)
        assert credits
        assert not any(one.needs_claim or one.forfeits or one.written_off for one in credits)
        assert billing.read(list_statuses) == ["held", "open", "deducted"]
        billing.book(credit("10.00", subscription="new", claim={"until": None}))
        billing.claim("new/uptime/2025-11")
        assert billing.open_amounts("new") == {"new/uptime/2025-11": "10.00"}
