"""What is left of a forfeited credit is written off when its subscription is over, and never becomes a debt.
Today is 15 January 2026."""

from __future__ import annotations

import json
import random
from contextlib import suppress
from datetime import date
from types import SimpleNamespace
from typing import get_args

import pytest

from cli.audit.checks.billing_credits import compare_billing_credits
from garant.choices import CreditStatus
from garant.errors import InvalidRequest
from garant.events import CreditSettled
from garant.money import format_amount, parse_amount
from garant.time import DAY
from services.billing.app import issue_and_update_gauges
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import find_credits
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import read_document
from services.billing.invoices.write_offs import write_off_credits
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit, lines
from tests.services.billing.kit.connectors import (  # noqa: F401
    ACCEPTED,
    UNAVAILABLE,
    spreadsheet,
    transfer,
    webhook,
)
from tests.services.billing.kit.credits_only import CREDITS_ONLY, LOW, approved, events
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller
from tests.services.billing.kit.write_offs import LOST, OTHER, end_with, issue_on, write_off


@ON_BOTH
def test_what_is_left_is_written_off_and_the_rest_goes_on_a_credit_note(billing, http, tmp_path):
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    end_with(billing, "30.00", rules)
    billing.book(credit("5.00", period="2025-10"))
    close_month(billing, "2025-12")
    (number,) = issue_and_update_gauges(billing.engine, rules, billing.clock)
    assert [line.amount for line in billing.read(read_document, number).lines] == [500]
    assert [one.credit for one in events(billing) if isinstance(one, CreditSettled)] == [OTHER]
    (shown,) = http.get("/credits?status=written-off").json()
    assert [shown[name] for name in ("written_off", "settled", "open")] == ["30.00", "0.00", "0.00"]
    assert (write_off(billing), billing.unsettled()) == (["30.00"], [])


def test_nothing_is_written_off_before_the_end_or_the_last_invoice(billing):
    billing.start(starts_on="2025-01-20")
    billing.cancel("2026-01-20")
    issue_on(billing, "2025-01-20")
    billing.book(credit("1300.00", **LOST))
    assert (write_off(billing), billing.unsettled()) == ([], [])
    billing.cancel("2026-01-21")
    billing.clock.now += 10 * DAY
    assert write_off(billing) == []
    billing.issue("2026-01-25")
    assert write_off(billing) == ["100.00"]


def test_a_final_invoice_uses_forfeited_credit_first_and_says_what_lapses(billing, tmp_path):
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH", language="en")
    billing.start()
    issue_on(billing, "2025-01-01", rules)
    billing.book(credit("5.00", period="2025-10"))
    billing.book(credit("130.00", **LOST))
    billing.change_price("2025-01-01", "1300.00")
    billing.cancel("2026-01-01")
    assert write_off(billing) == []
    invoice = billing.issue_final(rules=rules)
    assert lines(invoice) == [("price-settlement", "100.00"), (CREDIT, "-100.00")]
    _, refund, lapse = billing.read(read_document, invoice.number).notes
    assert ("5.00" in refund, "30.00 lapses" in lapse) == (True, True)
    assert write_off(billing) == ["30.00"]


@pytest.mark.parametrize("is_noticed_first", [True, False])
def test_a_withdrawn_cancellation_brings_the_credit_back(billing, is_noticed_first):
    end_with(billing, "30.00")
    write_off(billing)
    billing.cancel(None)
    if is_noticed_first:
        assert (write_off(billing), billing.open_amounts()) == (["30.00", "-30.00"], {CREDIT: "30.00"})
    assert lines(billing.issue("2026-01-15")[0])[1:] == [(CREDIT, "-30.00")]
    assert (billing.open_amounts(), write_off(billing)) == ({CREDIT: "0.00"}, ["30.00", "-30.00"])


def test_revisions_change_the_write_off_and_leave_no_debt(billing):
    end_with(billing, "30.00")
    write_off(billing)
    billing.book(credit("-10.00", total="20.00", revision=2, **LOST))
    assert (billing.open_amounts(), billing.unsettled()) == ({CREDIT: "0.00"}, [])
    billing.book(credit("5.00", total="25.00", revision=3, **LOST))
    assert write_off(billing) == ["30.00", "-10.00", "5.00"]
    billing.book(credit("1.00", total="26.00", revision=4))
    assert billing.unsettled() == [(CREDIT, "26.00", "subscription-ended")]


def test_a_write_off_covers_another_credit_that_is_lowered_after_its_deduction(billing):
    billing.book(credit("50.00", period="2025-10"))
    end_with(billing, "30.00")
    write_off(billing)
    billing.book(credit("-20.00", total="30.00", period="2025-10", revision=2))
    assert (billing.unsettled(), write_off(billing)) == ([], ["30.00", "-20.00"])


def test_a_person_can_pay_it_out_and_a_restore_knows(billing):
    billing = Restorable(billing.engine, billing.clock)
    end_with(billing, "30.00")
    write_off(billing)
    billing.dump()
    with pytest.raises(InvalidRequest, match=r"30\.00 is open or written off"):
        billing.settle(CREDIT, "30.01")
    billing.settle(CREDIT, "20.00")
    for step in (lambda: None, billing.restore):
        step()
        assert (billing.open_amounts(), write_off(billing)) == ({CREDIT: "0.00"}, ["30.00", "-20.00"])


@pytest.mark.parametrize("is_deducted", [False, True])
def test_another_system_keeps_its_line_for_some_days_and_gets_no_credit_note(
    billing,
    spreadsheet,  # noqa: F811
    is_deducted,
):
    billing.start(starts_on="2025-01-15")
    billing.book(credit("30.00", **LOST))
    transfer(billing, spreadsheet.connector)
    billing.cancel("2026-01-15")
    billing.book(credit("5.00", period="2025-10", **LOST))
    assert (transfer(billing, spreadsheet.connector), write_off(billing, CREDITS_ONLY)) == (None, [])
    assert [(row["amount"], row["kind"]) for row in spreadsheet.rows()] == [
        ("30.00", "deduct from the next invoice")
    ]
    billing.clock.now += 7 * DAY
    assert write_off(billing, CREDITS_ONLY) == ["30.00", "5.00"]
    if is_deducted:
        spreadsheet.fill_in("R-1")
    assert transfer(billing, spreadsheet.connector) is None
    assert len(spreadsheet.rows()) == is_deducted
    assert write_off(billing, CREDITS_ONLY)[2:] == (["-30.00"] if is_deducted else [])
    assert billing.open_amounts() == {CREDIT: "0.00", OTHER: "0.00"}


@pytest.mark.parametrize("answer", [ACCEPTED, UNAVAILABLE], ids=["accepted", "lost"])
async def test_a_webhook_is_told_to_remove_its_line_and_never_to_pay_out(billing, webhook, answer):  # noqa: F811
    billing.start(language="en", starts_on="2025-01-15")
    billing.book(credit("30.00", period="2025-Q3", **LOST))
    await webhook.transfer(answer)
    billing.cancel("2026-01-15")
    billing.book(credit("5.00", **LOST))
    assert await webhook.transfer(ACCEPTED) is None
    billing.clock.now += 7 * DAY
    assert write_off(billing, CREDITS_ONLY) == ["30.00", "5.00"]
    for _ in range(2):
        assert await webhook.transfer(ACCEPTED) is None
    assert webhook.amounts() == ["30.00"] * (1 if answer == ACCEPTED else 2) + ["0.00"]
    for call in (json.loads(one.body) for one in webhook.received):
        assert (call["type"], call["data"]["service_date"]) == ("credit.deduct", "2025-07-01")
        assert call["data"]["text"].startswith("Credit: uptime in Q3\xa02025")


def test_a_revision_that_only_lifts_the_restrictions_makes_the_credit_owed(billing):
    end_with(billing, "30.00")
    billing.book(credit("5.00", period="2025-10", claim={"until": "2025-11-30"}, **LOST))
    write_off(billing)
    billing.book(credit("0.00", total="30.00", revision=2))
    billing.book(credit("0.00", total="5.00", revision=2, period="2025-10"))
    assert approved(billing) == [(1, "30.00", "30.00"), (2, "5.00", "5.00")]
    assert [one[:2] for one in billing.unsettled()] == [(CREDIT, "30.00"), (OTHER, "5.00")]


def test_a_document_that_is_reported_after_the_write_off_is_booked_once(billing):
    end_with(billing, "30.00")
    write_off(billing)

    def settle(key):
        settle_credit(
            billing.engine, "S-1", CREDIT, parse_amount("30.00"), key, key, billing.clock, document=key
        )

    settle("R-1")
    with pytest.raises(InvalidRequest, match="cannot deduct"):
        settle("R-2")
    assert write_off(billing) == ["30.00", "-30.00"]


@pytest.mark.slow
@ON_BOTH
def test_in_any_history_the_books_agree_with_the_lists_and_the_events(billing):
    chance, today = random.Random(25), date(2026, 1, 15)
    restrictions = [
        LOST,
        LOST,
        LOST | {"claim": {"until": "2026-01-15"}},
        {"claim": {"until": "2025-12-31"}},
        {},
    ]
    ids = [f"S-{n}" for n in range(12)]
    for id in ids:
        billing.start(id, term="month", price="20.00", starts_on="2025-10-01")
        billing.cancel("2025-12-01", id)
        usual = {period: chance.choice(restrictions) for period in ("2025-Q3", "2025-10", "2025-11")}
        totals = {period: [0] for period in usual}
        for step in range(10):
            period, action = chance.choice(list(usual)), chance.random()
            total, earlier = chance.choice([0, 700, 1500, 4000]), totals[period]
            if action < 0.6 and total != earlier[-1]:
                amounts = {"amount": format_amount(total - earlier[-1]), "total": format_amount(total)}
                of = {"subscription": id, "account": "A-1", "period": period, "revision": len(earlier)}
                billing.book(credit(**amounts, **of, **usual[period]), LOW if action < 0.05 else None)
                earlier.append(total)
            elif action < 0.75:
                with suppress(InvalidRequest):  # it is late, or not needed
                    billing.claim(f"{id}/uptime/{period}", f"C-{step}")
            else:
                issue_on(billing, "2025-11-01")
            write_off_credits(billing.engine, [id] * chance.randrange(2), RULES, billing.clock)
            balances = compute_balances(billing.read(read_entries, id))
            usable = [one for one in balances if not one.held]
            assert all(one.written_off >= 0 for one in balances)
            assert sum(one.open for one in usable) >= 0 or not any(one.written_off for one in usable)
    balances = compute_balances(billing.read(read_entries, *ids))
    for status in get_args(CreditStatus):
        expected = {one.credit for one in balances if one.status_on(today) == status}
        assert {one.credit for one in billing.read(find_credits, status, today=today)} == expected
        assert expected, status
    nothing_published = SimpleNamespace(read_topic=lambda _: [], archived_at=None)
    assert compare_billing_credits(nothing_published, billing.engine, 0).differences == []


def test_a_switch_to_another_system_is_refused_while_it_would_write_credit_off(billing, http):
    billing.start()
    billing.cancel("2026-01-01")
    billing.book(credit("30.00", **LOST))
    assert "would lapse" in http.put("/seller/issuer", json={"invoiced_here": False}).text
    billing.issue("2025-01-01")
    assert http.put("/seller/issuer", json={"invoiced_here": False}).is_success
