"""Billing holds what the status service does not clear, once it has heard of an untrusted monitor."""

import asyncio

import pytest
from fastapi import APIRouter

from garant.client import STATUS
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.holds.unconfirmed import OutageCheck
from shared.web.peer_client import PeerClient
from tests.kit.waiting import until
from tests.services.billing.kit.basics import ON_BOTH, credit
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.restores import Restorable
from tests.services.sla.kit.story import close_month, corrected, november
from tests.services.status.kit.served_routes import serve_status


@pytest.fixture
def answer():
    """What the status service answers; `rests` is None while it cannot tell."""
    answer, routes = {"has_monitors": True, "rests": True}, APIRouter()

    @routes.post("/unconfirmed-outages/check")
    def check(credits: list[dict]):
        unconfirmed = None if answer["rests"] is None else [answer["rests"]] * len(credits)
        return {"has_monitors": answer["has_monitors"], "unconfirmed": unconfirmed}

    with serve_status(routes):
        yield answer


def new_check(billing, path=""):
    status = PeerClient(STATUS.url + path, lambda: "token", "GARANT_BILLING_STATUS", "status")
    return OutageCheck(billing.engine, status, billing.clock)


async def consume(billing, check):
    await check.mark([credit("33.27")])
    return billing.book(credit("33.27"))


async def run_until(check, is_done):
    running = asyncio.create_task(check.run(lambda: None))
    try:
        await until(is_done)
    finally:
        running.cancel()
        await asyncio.wait({running})


@ON_BOTH
async def test_a_credit_is_approved_only_once_its_outage_is_confirmed(billing, answer):
    check = new_check(billing)
    assert await consume(billing, check) == "held"
    assert ([one.review for one in billing.held()], approved(billing)) == (["unconfirmed"], [])
    answer["rests"] = False
    await run_until(check, lambda: approved(billing))
    assert billing.held() == []


@pytest.mark.parametrize(("has_monitors", "result"), [(False, "booked"), (True, "held")])
async def test_without_an_answer_only_an_installation_with_a_monitor_waits(
    billing, answer, has_monitors, result
):
    answer.update(has_monitors=has_monitors, rests=None)
    await new_check(billing).ask()
    restarted = new_check(billing, "/wrong")
    assert await consume(billing, restarted) == result
    if has_monitors:
        await run_until(restarted, lambda: "answered 404" in restarted.problem)
        assert approved(billing) == []


@pytest.mark.parametrize("rests", [False, True])
async def test_a_correction_that_keeps_the_amount_can_leave_it_resting_on_a_monitor(billing, answer, rests):
    story = november(("2026-11-10 08:00", "2026-11-10 18:00"))
    events = {type(event).__name__: event for event in close_month(story)}
    assert billing.book(events["CreditGranted"]) == "booked"
    (restated,) = story.record(corrected("2026-11-10 08:00", "2026-11-10 12:00", "up"))
    answer["rests"] = rests
    await new_check(billing).mark_restated([restated])
    store_closed_months(billing.engine, [restated], "sla.credits/0", -1, billing.clock)
    assert [held.review for held in billing.held()] == ["unconfirmed"] * rests


async def test_a_person_can_release_the_credit(billing, answer):
    await consume(billing, new_check(billing))
    billing.release()
    assert (billing.held(), len(approved(billing))) == ([], 1)


@pytest.mark.parametrize("rests", [False, True])
async def test_a_restore_neither_approves_a_held_credit_nor_holds_an_approved_one(billing, answer, rests):
    billing, answer["rests"] = Restorable(billing.engine, billing.clock), rests
    check = new_check(billing)
    await check.ask()
    billing.dump()
    await consume(billing, check)
    before = billing.held_amounts(), approved(billing)
    billing.restore()
    assert (billing.held_amounts(), approved(billing)) == before
    assert bool(billing.held()) == rests
