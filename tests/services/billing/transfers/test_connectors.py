"""Credits reach another billing system once, whatever crashes, and are settled when its invoice is issued.
The connectors to Stripe and Tryton are tested in tests/system/connectors."""

from __future__ import annotations

import asyncio
import csv
import json
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from sqlalchemy import delete, text

from cli.audit.checks.advice import WHAT_TO_DO
from cli.audit.checks.deductions import DeductionCheck
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import list_undoable, undo_settlement
from services.billing.tables import credit_transfers
from services.billing.transfers import jobs
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from shared.database import write_transaction
from shared.web.webhook_signature import signed_headers
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, Billing, credit
from tests.services.billing.kit.connectors import (
    ACCEPTED,
    SECRET,
    UNAVAILABLE,
    UNKNOWN,
    Spreadsheet,
    WebhookInvoices,
    check_with,
    spreadsheet,
    transfer,
    webhook,
)
from tests.services.billing.kit.customer_year import bill_year
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.billing.kit.restated_figures import restate

__all__ = ["spreadsheet", "webhook"]


def test_a_year_with_a_spreadsheet(billing: Billing, spreadsheet: Spreadsheet) -> None:
    bill_year(billing, spreadsheet)
    kinds = [row["kind"] for row in spreadsheet.rows()]
    assert kinds == [*["deduct from the next invoice"] * (len(kinds) - 1), "credit note"]


@ON_BOTH
def test_a_correction_changes_the_line_until_the_invoice_is_issued(
    billing: Billing, spreadsheet: Spreadsheet
) -> None:
    billing.start()

    def amounts() -> list[tuple[str, str]]:
        transfer(billing, spreadsheet.connector)
        return [(row["reference"], row["amount"]) for row in spreadsheet.rows()]

    billing.book(credit("20.00"))
    assert amounts() == [(f"{CREDIT}#1", "20.00")]
    billing.book(credit("-5.00", total="15.00", revision=2))
    assert amounts() == [(f"{CREDIT}#1", "15.00")]
    billing.book(credit("-15.00", total="0.00", revision=3))
    assert amounts() == amounts() == []

    billing.book(credit("8.00", total="8.00", revision=4))
    assert amounts() == [(f"{CREDIT}#4", "8.00")]
    spreadsheet.fill_in("R-1")
    billing.book(credit("2.00", total="10.00", revision=5))
    assert amounts() == [(f"{CREDIT}#4", "8.00")]
    assert amounts() == [(f"{CREDIT}#4", "8.00"), (f"{CREDIT}#5", "2.00")]


def test_a_credit_that_no_invoice_deducted_before_the_end_becomes_a_credit_note(
    billing: Billing, spreadsheet: Spreadsheet
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    transfer(billing, spreadsheet.connector)
    assert [row["kind"] for row in spreadsheet.rows()] == ["deduct from the next invoice"]
    billing.cancel("2026-01-15")
    for _ in range(2):
        assert transfer(billing, spreadsheet.connector) is None
        assert [(row["kind"], row["amount"]) for row in spreadsheet.rows()] == [("credit note", "20.00")]


@pytest.mark.parametrize("kind", ["postgresql"])
def test_a_round_that_outlasts_its_leader_hands_no_credit_over_twice(billing, spreadsheet, monkeypatch):
    billing.start()
    billing.book(credit("20.00"))
    plan_transfers(billing.engine, billing.clock)
    one_round = partial(transfer_credits, billing.engine, spreadsheet.connector, "UTC", billing.clock)
    waiting = text(
        "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'"
    )
    rounds, written = [], []

    def write_slowly(line, placed):
        written.append(line.reference)
        if not rounds:
            rounds.append(next_leader.submit(one_round))
            eventually(lambda: rounds[0].done() or billing.read(lambda c: c.scalar(waiting)))

    monkeypatch.setattr(spreadsheet.connector, "put_on_next_invoice", write_slowly)
    with ThreadPoolExecutor() as next_leader:
        one_round()
    rounds[0].result()
    assert written == [f"{CREDIT}#1"]


def test_a_line_that_was_copied_waits_for_a_person(billing: Billing, spreadsheet: Spreadsheet) -> None:
    billing.start()
    billing.book(credit("20.00"))
    transfer(billing, spreadsheet.connector)
    header, row, *_ = spreadsheet.file.read_text("utf-8-sig").splitlines()
    spreadsheet.file.write_text("\n".join([header, row, row]))
    assert "is there 2 times" in (transfer(billing, spreadsheet.connector) or "")
    spreadsheet.file.write_text("something else\n")
    assert "has lost columns" in (transfer(billing, spreadsheet.connector) or "")
    spreadsheet.file.write_text("\n".join([header, "x" * (csv.field_size_limit() + 1)]))
    assert "is no CSV file" in (transfer(billing, spreadsheet.connector) or "")
    spreadsheet.file.write_text("\n".join([header, row]))
    assert transfer(billing, spreadsheet.connector) is None


@pytest.mark.parametrize(
    ("delimiter", "line_end", "encoding"),
    [(",", "\r\n", "cp1252"), (";", "\r", "mac_roman"), ("\t", "\r\n", "utf-16")],
    ids=["CSV", "CSV (Macintosh)", "Unicode text"],
)
def test_the_file_may_have_been_saved_in_another_format_of_excel(
    billing: Billing, spreadsheet: Spreadsheet, delimiter: str, line_end: str, encoding: str
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    transfer(billing, spreadsheet.connector)
    spreadsheet.fill_in("R-1")
    text = spreadsheet.file.read_text("utf-8-sig").replace(";", delimiter)
    spreadsheet.file.write_text(text, encoding, newline=line_end)
    transfer(billing, spreadsheet.connector)
    assert billing.open_amounts() == {CREDIT: "0.00"}


def test_the_nightly_check_names_what_was_changed_later_in_the_other_system(
    billing: Billing, spreadsheet: Spreadsheet
) -> None:
    billing.start()
    for month in range(1, 6):
        billing.book(credit(f"{month}.00", period=f"2025-{month:02}"))
    spreadsheet.issue_invoice(date(2026, 1, 15))
    assert check_with(billing, spreadsheet.connector) == DeductionCheck([], {"csv": 5}, [])

    header, deleted, copied, changed, moved, untouched = spreadsheet.file.read_text("utf-8-sig").splitlines()
    changed, moved = changed.replace("3.00", "2.50"), moved.replace("R-2026-01-15", "R-2")
    spreadsheet.file.write_text("\n".join([header, copied, copied, changed, moved, untouched]))
    checked = check_with(billing, spreadsheet.connector)
    assert checked.unchecked[0].endswith("no longer has the row.")
    assert [(one.id, one.detail) for one in checked.differences] == [
        ("repeated-deduction:S-1/uptime/2025-02#1", "there are 2.00 on R-2026-01-15, 2.00 on R-2026-01-15"),
        ("changed-deduction:S-1/uptime/2025-03#1", "2.50 on R-2026-01-15, by the ledger 3.00"),
        ("changed-deduction:S-1/uptime/2025-04#1", "4.00 on R-2, by the ledger 4.00"),
    ]
    assert {one.kind for one in checked.differences} <= WHAT_TO_DO.keys()
    assert deleted.startswith("S-1/uptime/2025-01")


BUSY = b"HTTP/1.1 429 Too Many\r\ncontent-length: 0\r\n\r\n"


async def test_a_year_with_a_webhook(billing: Billing, webhook: WebhookInvoices) -> None:
    await asyncio.to_thread(bill_year, billing, webhook)


async def test_a_webhook_gets_signed_calls_until_it_accepts_them(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.book(credit("3.29"))
    assert await webhook.transfer(UNAVAILABLE) == "the webhook has a problem: it answered 503"
    assert await webhook.transfer(UNKNOWN) == "the webhook refused it: 422 who is A-1?"
    assert await webhook.transfer(ACCEPTED) is None
    assert await webhook.transfer(ACCEPTED) is None
    first, _, last = webhook.received
    assert first.headers["webhook-id"] == last.headers["webhook-id"]
    seconds = int(last.headers["webhook-timestamp"])
    assert (
        signed_headers(SECRET, last.headers["webhook-id"], seconds, last.body).items() <= last.headers.items()
    )
    call = json.loads(last.body)
    assert (call["type"], call["data"]["reference"]) == ("credit.deduct", f"{CREDIT}#1")
    assert (call["data"]["amount"], call["data"]["service_date"]) == ("3.29", "2025-11-01")


async def test_a_yearly_credit_is_dated_in_the_middle_of_its_days_in_service(billing, webhook):
    billing.start(starts_on="2025-07-01")
    billing.book(credit("3.29", period="2025"))
    assert await webhook.transfer(ACCEPTED) is None
    assert json.loads(webhook.received[0].body)["data"]["service_date"] == "2025-10-01"


async def test_a_webhook_is_not_called_before_its_retry_after(
    billing: Billing, webhook: WebhookInvoices, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 0
    monkeypatch.setattr(
        "services.billing.transfers.connectors.webhook.connector.time", SimpleNamespace(time=lambda: now_s)
    )
    billing.start()
    billing.book(credit("1.00"))
    await webhook.transfer(b"HTTP/1.1 429 Too Many\r\nretry-after: 600\r\ncontent-length: 0\r\n\r\n")
    now_s = 599
    assert "Retry-After" in str(await webhook.transfer(ACCEPTED))
    now_s = 600
    assert await webhook.transfer(ACCEPTED) is None
    assert webhook.amounts() == ["1.00", "1.00"]


async def test_a_credit_at_which_a_webhook_fails_does_not_hold_up_others(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.book(credit("1.00", period="2025-10"))
    billing.book(credit("2.00", period="2025-11"))
    assert await webhook.transfer(UNAVAILABLE)
    assert webhook.amounts() == ["1.00", "2.00"]
    for _ in range(2):  # there is one call a round, each time for another credit
        assert await webhook.transfer(BUSY)
    assert webhook.amounts() == ["1.00", "2.00"] * 2


@pytest.mark.parametrize(
    ("answer", "told"),
    [(UNAVAILABLE, ["20.00", "0.00", "0.00"]), (UNKNOWN, ["20.00"])],
    ids=["unavailable", "refused"],
)
async def test_a_credit_is_taken_back_from_a_webhook_that_may_have_it(
    billing: Billing, webhook: WebhookInvoices, answer: bytes, told: list[str]
) -> None:
    """Its answer may have been lost; a call that it refused has not changed anything."""
    billing.start()
    billing.book(credit("20.00"))
    assert await webhook.transfer(answer)
    billing.book(credit("-20.00", total="0.00", revision=2))
    await webhook.transfer(answer)
    for _ in range(3):
        assert await webhook.transfer(ACCEPTED) is None
    assert webhook.amounts() == told


async def test_a_webhook_is_told_again_what_a_lost_call_may_have_changed(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    assert await webhook.transfer(ACCEPTED) is None
    billing.book(credit("-5.00", total="15.00", revision=2))
    assert await webhook.transfer(UNAVAILABLE)
    billing.book(credit("5.00", total="20.00", revision=3))
    for _ in range(2):
        assert await webhook.transfer(ACCEPTED) is None
    assert webhook.amounts() == ["20.00", "15.00", "20.00"]


@pytest.mark.parametrize("is_accepted", [True, False], ids=["corrected", "new"])
async def test_a_lost_call_to_a_webhook_is_repeated_as_it_was_once_the_subscription_has_ended(
    billing: Billing, webhook: WebhookInvoices, is_accepted: bool
) -> None:
    """It may have arrived: with a credit note, the customer would get the credit twice."""
    billing.start()
    billing.book(credit("5.00"))
    if is_accepted:
        assert await webhook.transfer(ACCEPTED) is None
        billing.cancel("2026-01-15")
        billing.book(credit("-2.00", total="3.00", revision=2))
    assert await webhook.transfer(UNAVAILABLE)
    billing.cancel("2026-01-15")
    for _ in range(2):
        assert await webhook.transfer(ACCEPTED) is None
    lost, repeated = webhook.received[is_accepted:]
    assert json.loads(repeated.body)["type"] == "credit.deduct"
    assert (lost.body, lost.headers["webhook-id"]) == (repeated.body, repeated.headers["webhook-id"])


async def test_a_lost_request_for_a_credit_note_is_repeated(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.cancel("2026-01-15")
    billing.book(credit("5.00"))
    assert await webhook.transfer(UNAVAILABLE)
    for _ in range(2):
        assert await webhook.transfer(ACCEPTED) is None
    assert [json.loads(call.body)["type"] for call in webhook.received] == ["credit.issue-note"] * 2


async def test_a_call_that_is_repeated_after_a_correction_has_the_present_uptime_and_the_same_id(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.book(credit("5.00", uptime_percent="99.213", target_percent="99.5"))
    assert await webhook.transfer(UNAVAILABLE)
    restate(billing, "2025-11", uptime_percent="98.765")
    assert await webhook.transfer(ACCEPTED) is None
    lost, repeated = webhook.received
    assert (b"213" in lost.body, b"765" in repeated.body) == (True, True)
    assert lost.headers["webhook-id"] == repeated.headers["webhook-id"]


async def test_a_restored_database_repeats_calls_to_a_webhook_with_their_ids(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    assert await webhook.transfer(ACCEPTED) is None
    with write_transaction(billing.engine) as connection:
        connection.execute(delete(credit_transfers))
    assert await webhook.transfer(ACCEPTED) is None
    first, second = webhook.received
    assert first.headers["webhook-id"] == second.headers["webhook-id"]


async def test_a_webhook_that_drops_repeated_calls_gets_each_correction(
    billing: Billing, webhook: WebhookInvoices
) -> None:
    billing.start()
    for revision, (change, total) in enumerate(
        [("20.00", "20.00"), ("-5.00", "15.00"), ("5.00", "20.00")], 1
    ):
        billing.book(credit(change, total=total, revision=revision))
        assert await webhook.transfer(ACCEPTED) is None
    assert webhook.amounts() == ["20.00", "15.00", "20.00"]
    assert len({call.headers["webhook-id"] for call in webhook.received}) == 3


async def test_a_webhook_follows_declines_and_goodwill_without_learning_who_decided(billing, webhook):
    async def last_amount():
        for _ in range(2):
            assert await webhook.transfer(ACCEPTED) is None
        return webhook.amounts()[-1]

    billing.start()
    billing.book(credit("3.29"))
    assert await last_amount() == "3.29"
    for _ in range(2):
        billing.decline()
        assert await last_amount() == "0.00"
        billing.reinstate()
        assert await last_amount() == "3.29"
    goodwill = give_goodwill(billing)
    assert await last_amount() == "20.00"
    take_goodwill_back(billing, goodwill)
    assert await last_amount() == "0.00"
    assert len({call.headers["webhook-id"] for call in webhook.received}) == len(webhook.received) == 7
    assert not any(b"anna" in call.body or b"staff-7" in call.body for call in webhook.received)


async def test_an_amount_that_returns_with_an_undone_payout_has_a_new_webhook_id(billing, webhook):
    billing.start()
    billing.book(credit("50.00"))
    await webhook.transfer(ACCEPTED)
    billing.settle(CREDIT, "20.00")
    await webhook.transfer(ACCEPTED)
    (payout,) = list_undoable(billing.read(read_entries, "S-1"))
    undo_settlement(billing.engine, CREDIT, payout.sequence, "anna", "The bank returned it", billing.clock)
    await webhook.transfer(ACCEPTED)
    assert webhook.amounts() == ["50.00", "30.00", "50.00"]
    assert len({call.headers["webhook-id"] for call in webhook.received}) == 3


@pytest.mark.parametrize("step", ["credit_line", "_transfer_credit"])
def test_a_credit_that_fails_unexpectedly_is_transferred_later_and_holds_up_no_other(
    billing: Billing, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    billing.start()
    for period in ("2025-01", "2025-02"):
        billing.book(credit("10.00", period=period))
    sheet = Spreadsheet(billing, tmp_path / "credits.csv")
    with monkeypatch.context() as patched:
        break_for(patched, jobs, step, "uptime/2025-01", ZeroDivisionError())
        transfer(billing, sheet.connector)
    assert len(sheet.rows()) == 1
    retry_set_aside()
    assert (transfer(billing, sheet.connector), len(sheet.rows())) == (None, 2)
