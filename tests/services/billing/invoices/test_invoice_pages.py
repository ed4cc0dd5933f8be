"""Pending invoices are read a page at a time, with the same result as all at once."""

from __future__ import annotations

import asyncio
import threading
from functools import partial

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from structlog.testing import capture_logs

from services.billing import app, metrics, overview, summaries
from services.billing.invoices.issue import issue_due_invoices
from services.billing.invoices.schedule import list_pending_invoices, scan_pending_invoices
from services.billing.invoices.store import list_invoices
from services.billing.runtime.rounds import run_round
from services.billing.subscriptions import store as subscriptions
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.seller import move_to, rules_with_seller

BY_TERM = ["S-5", "S-3", "S-4", "S-1", "S-2"]


@pytest.fixture
def due(billing, monkeypatch):
    """Five subscriptions whose terms have begun in the order of BY_TERM, and pages of two. Only the account
    of the odd ones has an address."""
    for module in (app, summaries, subscriptions):
        monkeypatch.setattr(module, "MAX_IN_QUERY", 2)
    for n, day in ((1, 9), (2, 9), (3, 5), (4, 7), (5, 2)):
        billing.start(f"S-{n}", account="A-1" if n % 2 else f"A-{n}", starts_on=f"2026-01-0{day}")
    move_to(billing, "CH")
    return billing


def test_a_round_holds_one_page_and_numbers_invoices_in_the_order_of_their_terms(due, monkeypatch):
    held = []

    def issue(engine, pending, *others):
        held.append(len(pending))
        return issue_due_invoices(engine, pending, *others)

    monkeypatch.setattr(app, "issue_due_invoices", issue)
    due.add_addresses()
    assert app.issue_and_update_gauges(due.engine, RULES, due.clock) == [
        f"2026-00000{n}" for n in range(1, 6)
    ]
    assert [one.subscription for one in due.read(list_invoices)] == BY_TERM
    assert held == [2, 2, 1]


def test_blocked_invoices_of_all_pages_are_counted(due, tmp_path):
    rules = rules_with_seller(tmp_path)
    api = FastAPI()
    api.include_router(overview.overview_routes(due.engine, rules, due.clock))
    summary = overview.Overview.model_validate(TestClient(api).get("/overview").json())
    assert (summary.subscriptions, [one.account for one in summary.blocked]) == (5, ["A-4", "A-2"])
    assert len(app.issue_and_update_gauges(due.engine, rules, due.clock)) == 3
    assert metrics.INVOICES_BLOCKED.collect()[0].samples[0].value == 2


def test_a_scan_and_a_short_list_agree_with_the_whole_list(due):
    whole = due.read(list_pending_invoices, RULES, due.clock())
    scanned = due.read(lambda connection: list(scan_pending_invoices(connection, RULES, due.clock())))
    assert [one.subscription.id for one in whole] == BY_TERM
    assert sorted(scanned, key=lambda one: one.place) == whole
    assert due.read(list_pending_invoices, RULES, due.clock(), after=whole[0].place, limit=3) == whole[1:4]


def test_a_cancelled_round_ends_after_the_invoice_in_hand_and_the_next_one_goes_on(due):
    due.add_addresses()
    in_hand, cancelled = threading.Event(), threading.Event()

    def beat():
        in_hand.set()
        cancelled.wait(WITHIN_S)

    async def cancel():
        issue = partial(app.issue_and_update_gauges, due.engine, RULES, due.clock)
        task = asyncio.create_task(run_round(issue, beat))
        await asyncio.to_thread(in_hand.wait, WITHIN_S)
        task.cancel()
        await asyncio.wait({task})
        cancelled.set()

    with capture_logs() as logs:
        asyncio.run(cancel())  # which waits for the thread, as the service does
    assert [one["invoice"] for one in logs if one["event"] == "billing.invoice.issued"] == ["2026-000001"]
    assert len(app.issue_and_update_gauges(due.engine, RULES, due.clock)) == 4
    assert [one.subscription for one in due.read(list_invoices)] == BY_TERM
