"""A webhook upserts unless it may have been called without upserts."""

import json
from contextlib import AsyncExitStack

import pytest
from sqlalchemy import update

from services.billing.invoices.settlements import settle_credit
from services.billing.restore.database import restore_at_start
from services.billing.settings import BillingSettings
from services.billing.tables import credit_transfers
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.webhook_upserts import decide_webhook_upserts, read_webhook_upserts
from shared.database import TRANSFERRING_CREDITS, write_transaction
from shared.database.leader_election import leadership
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit
from tests.services.billing.kit.connectors import ACCEPTED, SECRET, webhook  # noqa: F401
from tests.services.billing.kit.consumers import CREDITS_ONLY
from tests.services.billing.kit.restores import Restorable, lose_database
from tests.services.billing.kit.service import run_service, wait_for


def decide(billing, setting=None, invoiced_by="webhook"):
    upserts = decide_webhook_upserts(billing.engine, invoiced_by, setting)
    assert billing.read(read_webhook_upserts) == upserts
    return upserts


def add_transfer(billing, **values):
    billing.start()
    billing.book(credit("5.00"))
    plan_transfers(billing.engine, billing.clock)
    with write_transaction(billing.engine) as connection:
        connection.execute(update(credit_transfers).values(values))


@ON_BOTH
def test_upserts_outlast_the_first_call(billing):
    assert decide(billing)
    add_transfer(billing, system="webhook", written=5_00)
    assert decide(billing)


@pytest.mark.parametrize(
    ("transfer", "upserts"),
    [
        ({"system": "webhook", "written": 5_00}, False),
        ({"system": "webhook", "next_attempt_at": None}, False),
        ({"system": None, "unanswered": "deduct"}, False),
        ({"system": "api"}, False),
        ({"system": "api", "next_attempt_at": None}, True),
        ({"system": "stripe", "written": 5_00}, True),
    ],
    ids=["sent", "settled", "restored", "perhaps dumped before its call", "deducted by hand", "at Stripe"],
)
@ON_BOTH
def test_the_transfers_of_an_earlier_release_decide(billing, transfer, upserts):
    add_transfer(billing, **transfer)
    assert [decide(billing), decide(billing)] == [upserts, upserts]


def test_credits_that_waited_for_a_person_do_not_count_against_a_later_webhook(billing):
    add_transfer(billing, system="api")
    assert decide(billing, invoiced_by="api")
    assert decide(billing)


def test_the_setting_wins_and_its_rule_stays_when_it_is_removed(billing):
    add_transfer(billing, system="webhook", written=5_00)
    decided = [decide(billing, setting) for setting in (None, True, None, False, None)]
    assert decided == [False, True, True, False, False]


@pytest.mark.parametrize("upserts", [True, False], ids=["began with upserts", "earlier release"])
@pytest.mark.parametrize("dumped", ["before the credit", "before the call"])
@pytest.mark.parametrize("is_settled", [True, False], ids=["settled", "open"])
def test_a_dump_from_before_the_first_call_keeps_the_rule(billing, topics, upserts, dumped, is_settled):
    it = Restorable(billing.engine, billing.clock, CREDITS_ONLY)
    it.start()
    if upserts:
        decide(it)
    it.dump()
    it.book(credit("5.00"))
    plan_transfers(it.engine, it.clock, upserts=upserts)
    if dumped == "before the call":
        it.dump()
    if is_settled:
        settle_credit(it.engine, "S-1", CREDIT, 5_00, f"{CREDIT}#1", "deducted", it.clock, document="W-1")
    lose_database(it, topics)
    restore_at_start(topics, it.engine, BillingSettings(invoiced_by="webhook"), it.clock)
    assert decide(it) == upserts


@pytest.fixture
def serve(billing, topics, webhook, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.setenv("GARANT_BILLING_WEBHOOK_URL", f"https://localhost:{webhook.receiver.port}/credits")
    monkeypatch.setenv("GARANT_BILLING_WEBHOOK_SECRET", SECRET)
    url = billing.engine.url.render_as_string(hide_password=False)
    settings = {"invoiced_by": "webhook", "issue_every_s": 0.1, "quiet_minutes": 0}
    return lambda: run_service(topics, url, tmp_path, billing.clock, **settings)


async def wait_for_call(webhook, kind, amount):  # noqa: F811
    async def has_arrived():
        calls = [json.loads(call.body) for call in webhook.received]
        return (kind, amount) in [(call["type"], call["data"]["amount"]) for call in calls]

    await wait_for(has_arrived)


async def test_a_new_installation_asks_for_the_credit_note_after_a_restart(billing, webhook, serve):  # noqa: F811
    billing.start()
    billing.book(credit("5.00"))
    async with serve():
        await wait_for_call(webhook, "credit.deduct", "5.00")
    billing.cancel("2026-01-15")
    async with serve():
        await wait_for_call(webhook, "credit.issue-note", "5.00")


@pytest.mark.parametrize("kind", ["postgresql"])
async def test_the_first_call_may_come_from_an_earlier_release_that_still_leads(billing, webhook, serve):  # noqa: F811
    billing.start()
    async with AsyncExitStack() as stack:
        async with leadership(billing.engine, TRANSFERRING_CREDITS, 0.1, lambda: None):
            service = await stack.enter_async_context(serve())
            await wait_for(service.is_ready)
            billing.book(credit("5.00"))
            await webhook.transfer(ACCEPTED)
        billing.book(credit("1.00", period="2025-12"))
        await wait_for_call(webhook, "credit.deduct", "1.00")
    assert not billing.read(read_webhook_upserts)
    assert webhook.amounts() == ["5.00", "1.00"]
