"""Billing holds what imported history earns, until staff say whether it was paid before Garant.

A day of the subscription costs CHF 100, and an import in January 2027 covers November 2026.
"""

from datetime import date
from types import SimpleNamespace

import pytest

from cli.outages.credit_report import print_credits
from garant.events import Credit, DowntimeExcluded, ExclusionWithdrawn
from garant.events.codec import encode_state, state_decoder
from garant.money import format_amount
from services.audit.previews.credit_preview import preview_partition
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.holds.imported import mark_imported
from services.billing.credits.ledger import read_entries
from services.billing.statements.credits import list_credits
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime import imported_credits
from services.sla.runtime.imported_credits import find_imported
from shared.database import write_transaction
from shared.kafka.publish import publish_events
from shared.previews.fetch_preview import mark_held
from tests.cli.kit.commands import garant, refusal
from tests.services.billing.kit.basics import ON_BOTH, credit, lines
from tests.services.billing.kit.credits_only import program  # noqa: F401
from tests.services.billing.kit.customer_emails import post as post
from tests.services.billing.kit.findings import differences
from tests.services.billing.kit.imported_credits import (
    BLIP,
    CLAIMS,
    LONG,
    MONTH,
    NOW,
    SECOND,
    SHORT,
    TERMS,
    Vendor,
    history,
    mark_paid,
    vendor,
)
from tests.services.billing.kit.service import run_service, wait_for
from tests.services.sla.kit.other_terms import publish, subscribed
from tests.services.sla.kit.service import published, sla_service
from tests.services.sla.kit.story import corrected, instant, observed, started, state

__all__ = ["vendor"]


def imported(story, emitted):
    """The causes of the credits that the SLA service would mark, or "month" for a restated month."""
    return [getattr(one, "cause", "month") for one in find_imported(story.projection.history, emitted)]


def test_what_an_import_earns_is_found_whether_the_customer_comes_before_or_after_it():
    story = subscribed(TERMS).at(NOW)
    assert sorted(imported(story, story.record(*history(SHORT, LONG)))) == ["month", "outage", "uptime"]
    assert sorted(imported(story, story.record(started("S-2")))) == ["outage", "uptime"]


@pytest.mark.parametrize(
    ("earlier", "measured", "expected"),
    [
        ([SHORT], [], ["uptime"]),
        ([BLIP], [("2026-11-20 00:00", "2026-11-20 10:00")], []),
        ([SHORT], [("2026-11-20 00:00", "2026-11-20 20:00")], ["uptime"]),
        ([SHORT], [LONG], ["uptime"]),
        ([], [LONG], []),
    ],
)
def test_the_running_month_counts_only_if_imported_downtime_raises_its_credit(earlier, measured, expected):
    story, moved_in = subscribed(TERMS).at("2026-11-15 00:00"), "2026-11-15 00:00"
    story.record(*history(*earlier, until=moved_in, at=moved_in))
    emitted = story.observe(moved_in, "2026-12-01 00:00", *measured) + story.pass_time("2026-12-01 06:00")
    assert any(isinstance(one, Credit) for one in emitted)
    assert imported(story, emitted) == expected


def test_a_correction_by_staff_is_no_import():
    story = subscribed(TERMS).at(NOW)
    story.record(*history(BLIP))
    emitted = story.record(corrected(*SHORT, "down", NOW))
    assert (any(isinstance(one, Credit) for one in emitted), imported(story, emitted)) == (True, [])


def test_a_failure_to_recompute_holds_the_credit_and_stops_nothing(monkeypatch):
    monkeypatch.setattr(imported_credits, "update_credits", None)
    story = subscribed(TERMS).at(NOW)
    assert imported(story, story.record(*history(LONG)))[-1] == "outage"


@pytest.mark.parametrize(
    ("now", "text"),
    [
        (NOW, "of which 100.00 only with `garant credit claim`."),
        ("2027-03-01 12:00", "of which 100.00 expired"),
    ],
)
def test_the_preview_counts_expired_credits_apart(capsys, now, text):
    story = subscribed(CLAIMS)
    story.pass_time(now)
    print_credits(preview_partition(story.projection, history(SHORT), story.now))
    shown = capsys.readouterr().out
    assert f"Total: CHF +100.00, {text}" in shown
    assert ("Credits from imported history: 1." in shown) == (now == NOW)


@ON_BOTH
def test_nothing_leaves_for_an_imported_credit_until_it_is_released(vendor):
    assert ([one.review for one in vendor.held()], vendor.published()) == (["imported"], [])
    for invoice in vendor.issue("2026-12-01"):
        assert (lines(invoice), invoice.held) == ([("fee", "3000.00")], 0)
    entries = vendor.read(read_entries, "S-1")
    november, january = (
        list_credits(entries, month, date(2027, 2, 1), "Europe/Zurich")
        for month in (date(2026, 11, 1), date(2027, 1, 1))
    )
    assert ([one.is_under_review for one in november], january, differences(vendor)) == ([True], [], [])
    vendor.release(MONTH)
    assert lines(vendor.issue("2027-01-01")[0]) == [("fee", "3000.00"), (MONTH, "-100.00")]


@pytest.mark.parametrize("answer", ["none", "paid", "owed"])
def test_a_corrected_file_asks_again_only_for_a_rise_also_after_a_restore(vendor, http, answer):
    {"none": list, "paid": lambda: mark_paid(http), "owed": lambda: vendor.release(MONTH)}[answer]()
    approved = [10_000] * (answer == "owed")
    vendor.record(*history(SHORT, SECOND))
    left = {MONTH: "100.00" if answer == "paid" else "200.00"}
    assert vendor.state() == (left, left, approved)
    vendor.restore()
    assert (vendor.state(), differences(vendor)) == ((left, left, approved), [])
    vendor.record(*history(SHORT))
    left = {MONTH: "0.00" if answer == "paid" else "100.00"}
    assert vendor.state() == (left if answer == "none" else {}, left, approved)


@pytest.mark.parametrize("outages", [[SHORT], []])
def test_what_was_paid_before_falls_with_its_credit_and_leaves_no_debt(vendor, http, outages):
    vendor.record(*history(SHORT, SECOND))
    mark_paid(http)
    http.app.include_router(limit_preview_routes(vendor.engine, vendor.limits, vendor.clock))
    preview = http.post("/credit-limits/preview", json={"revisions": [["A-1", MONTH, "CHF", "-100.00"]]})
    assert preview.json()["deducted"] == {}
    vendor.record(*history(*outages))
    assert (vendor.state(), differences(vendor)) == (({}, {MONTH: "0.00"}, []), [])
    vendor.restore()
    assert (vendor.state(), differences(vendor)) == (({}, {MONTH: "0.00"}, []), [])
    undoable = http.get(f"/credits/{MONTH}").json()["undoable"]
    assert [one["amount"] for one in undoable] == ["-100.00"] * len(outages)
    vendor.record(*history(SHORT, SECOND))
    assert vendor.held_amounts() == {MONTH: "100.00" if outages else "200.00"}


def test_a_credit_that_an_earlier_release_approved_is_held_only_if_it_rises(billing):
    billing.book(credit("50.00"))
    with write_transaction(billing.engine) as connection:
        mark_imported(connection, ["S-1/uptime/2025-11"], billing.clock())
    assert billing.book(credit("-10.00", total="40.00", revision=2)) == "booked"
    assert billing.held() == []
    assert billing.book(credit("5.00", total="45.00", revision=3)) == "held"


def test_the_commands_answer_for_imported_credits_alone(vendor, http, program):  # noqa: F811
    vendor.record(*history(SHORT, LONG))
    vendor.book(credit("20000.00"))
    vendor.book(credit("5.00", period="2025-10"))
    paid = f"credit paid-before --except {MONTH}"
    assert "these 1 as paid, repeat with --amount CHF=200.00" in refusal(paid)
    assert garant(f"{paid} --amount CHF=200.00") == "marked as paid: 1 of 1\n"
    owed = "credit release-all --imported --key R-1 --reason unpaid"
    assert "repeat with --amount 100.00" in refusal(owed)
    assert garant(f"{owed} --amount 100.00") == "released: 1 of 1\n"
    assert garant("credit paid-before") == "nothing to mark in imported history\n"
    assert vendor.held_amounts() == {"S-1/uptime/2025-11": "20000.00"}


@pytest.mark.parametrize("is_released", [False, True])
def test_a_claim_is_paid_only_with_an_answer(billing, http, program, is_released):  # noqa: F811
    vendor = Vendor(billing, CLAIMS)
    vendor.start(price="3000.00", term="month", starts_on="2026-11-01")
    vendor.record(*history(SHORT))
    if is_released:
        garant("credit release-all --imported --key R-1 --reason unpaid --amount 100.00")
    assert not any(vendor.state()[2])
    vendor.claim(MONTH)
    held, _, approved = vendor.state()
    assert (held, approved) == (({}, [0, 10_000]) if is_released else ({MONTH: "100.00"}, []))


async def test_the_customer_is_invited_to_claim_only_after_the_answer(post, billing, http):
    post.switch(credits=True)
    Vendor(billing, CLAIMS).record(*history(SHORT))
    assert await post.send() == {}
    body = {"release": "R-1", "credits": {MONTH: "100.00"}, "author": "anna", "reason": "unpaid"}
    assert http.post("/releases", json=body).json() == {"credits": [MONTH]}
    assert "claim your credit" in await post.text()


@pytest.mark.slow
async def test_an_import_that_only_fills_a_months_gaps_does_not_lift_its_hold(topics, billing, tmp_path):
    """One hour of downtime in the only measured day earns as much as the month with its imported outage."""
    billing.clock.now = instant(NOW)
    changes = ("2026-11-30 00:00", "up"), ("2026-11-30 10:00", "down"), ("2026-11-30 11:00", "up")
    measured = [publish(TERMS), *(state(*one) for one in changes), observed(NOW), started()]
    await publish_events(topics, measured, "/test")

    async def has_review(reason):
        return [one["review"] for one in await service.request("GET", "/held")] == [reason]

    async with (
        sla_service(topics, billing.clock) as sla,
        run_service(topics, str(billing.engine.url), tmp_path, billing.clock) as service,
    ):
        await wait_for(service.is_ready)
        await sla.until(lambda: b"CreditGranted" in b"".join(published(topics)))
        await wait_for(lambda: has_review("unmeasured"))
        await publish_events(topics, history(SHORT, until="2026-11-30 00:00"), "/test")
        await sla.until(lambda: b'"revision":2' in b"".join(published(topics)))
        await wait_for(lambda: has_review("imported"))
    assert [one.revision for one in billing.read(read_entries, "S-1")] == [1]


@pytest.mark.parametrize(("outages", "is_held"), [([SHORT], False), ([SHORT, SECOND], True)])
def test_a_preview_announces_no_hold_for_what_staff_have_released_before(vendor, http, outages, is_held):
    vendor.release(MONTH)
    november, now = (instant("2026-11-01 00:00"), instant("2026-12-01 00:00")), instant(NOW)
    vendor.record(DowntimeExcluded("X-1", "app", *november, "attack", "olga", now), *history(*outages))
    withdrawn = ExclusionWithdrawn("X-1", "app", "olga", instant("2027-01-10 12:01"))
    copy = state_decoder(History).decode(encode_state(vendor.story.projection.history))
    preview = preview_partition(SlaProjection(copy), [withdrawn], withdrawn.at)
    http.app.include_router(limit_preview_routes(vendor.engine, vendor.limits, vendor.clock))

    def call(endpoint, body):
        return endpoint.read(http.post(endpoint.path, json=body).json())

    (change,) = mark_held(SimpleNamespace(call=call), preview).changes
    vendor.record(withdrawn)
    assert (bool(vendor.held_amounts()), vendor.open_amounts()) == (
        is_held,
        {MONTH: format_amount(change.after)},
    )
    assert (change.before, change.held, change.is_imported) == (0, is_held, is_held)
