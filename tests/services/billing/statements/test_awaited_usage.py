"""Statements and emails about credits wait for a usage fee, but not for ever and not without need."""

import pytest

from garant.terms import Claim, CreditTerms, Tiers
from garant.time import DAY, HOUR, MINUTE
from services.billing import metrics
from services.billing.statements.emails import credits
from services.billing.subscriptions.usage.store import enter_usage
from services.billing.tables import EVENT_OUTBOX
from shared.calendar import local_date
from shared.requests.billing.subscriptions import EnterUsage
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.customer_emails import attached, words
from tests.services.billing.kit.customer_emails import post as post
from tests.services.billing.kit.goodwill import give_goodwill
from tests.services.sla.kit.other_terms import promise, publish, uptime
from tests.services.sla.kit.story import corrected, started

DECEMBER = {"period": "2026-12"}


def enter(billing, month, amount, subscription="S-1"):
    request = EnterUsage(rows=[{"subscription": subscription, "month": month, "amount": amount}])
    enter_usage(billing.engine, request, local_date(billing.clock(), RULES.zone), billing.clock)


def overdue_ms():
    return metrics.REGISTRY.get_sample_value("garant_billing_customer_emails_oldest_seconds") * 1000


@pytest.fixture
def january(post, billing):
    """S-1 had usage in November. December is over, and has none yet."""
    enter(billing, "2026-11", "100")
    post.switch(credits=True)
    billing.clock.now += 61 * DAY + 7 * HOUR


@pytest.fixture
def missed(post, billing):
    """B-1 pays only for usage, and its first month was missed. Only A-1 has had a usage fee."""
    post.services.subscribe(started("S-2", "B-1", price="0.00"))
    enter(billing, "2026-11", "0")
    post.switch(statements=True)
    post.close_november()
    post.services.story.record(corrected("2026-11-25 00:00", "2026-11-25 09:00", "down"))
    post.services.catch_up()


@ON_BOTH
async def test_a_statement_waits_for_the_usage_fee_and_its_revision(post, billing, missed):
    assert list(await post.send()) == ["C-1"]
    for _ in range(2):
        assert not await post.send(3 * 24 * 60)
    assert not await post.send(10)
    assert overdue_ms() == 10 * MINUTE

    enter(billing, "2026-11", "3000", "S-2")
    assert not await post.send(1)
    post.services.story.record(billing.read(EVENT_OUTBOX.read_unsent)[-1].event)
    post.services.catch_up()

    assert "100.00" in attached((await post.send(1))["C-2"])


async def test_a_statement_waits_ten_days_at_most(post, missed):
    post.services.at("2026-12-11 05:58")
    assert list(await post.send(1)) == ["C-1"]
    assert list(await post.send(1)) == ["C-2"]


@ON_BOTH
async def test_an_email_names_only_the_amount_with_usage(post, billing, january):
    billing.book(credit("75.00", **DECEMBER))
    assert not await post.send(3 * 24 * 60)
    assert not await post.send(10)
    assert overdue_ms() == 10 * MINUTE

    enter(billing, "2026-12", "3000")
    assert not await post.send(1)
    billing.book(credit("308.64", total="383.64", revision=2, **DECEMBER))

    text = words((await post.send(1))["C-1"])
    assert ("383.64" in text, "75.00" in text) == (True, False)


@pytest.mark.parametrize(("amount", "minutes"), [(None, 10 * 24 * 60 - 10), ("0", 1), ("0.01", 60)])
async def test_an_email_goes_out_although_no_revision_comes(post, billing, january, amount, minutes):
    billing.book(credit("75.00", **DECEMBER))
    assert not await post.send(10)
    if amount:
        enter(billing, "2026-12", amount)
    assert minutes == 1 or not await post.send(minutes - 1)
    assert "75.00" in words((await post.send(1))["C-1"])


@pytest.mark.parametrize(("day", "waits"), [("2027-01-21", False), ("2027-01-23", True)])
async def test_an_outages_email_waits_only_if_its_month_ends_within_ten_days(
    post, billing, january, day, waits
):
    post.services.at(f"{day} 12:00")
    billing.book(credit("75.00", cause="outage", period=f"{day}T01:00:00.000Z"))
    assert list(await post.send()) == ([] if waits else ["C-1"])
    post.services.at("2027-02-02 12:00")
    assert list(await post.send()) == (["C-1"] if waits else [])


@pytest.mark.parametrize("page_size", [100, 1])
async def test_a_request_for_a_claim_passes_a_credit_that_waits(
    post, billing, january, monkeypatch, page_size
):
    monkeypatch.setattr(credits, "MOST_CREDITS", page_size)
    billing.book(credit("75.00", cause="outage", period="2026-12-05T10:00:00.000Z"))
    billing.book(credit("20.00", claim={"until": "2027-01-30"}, **DECEMBER))

    text = words(((await post.send()) | (await post.send()))["C-1"])

    assert ("20.00" in text, "75.00" in text) == (True, False)


async def test_goodwill_does_not_wait(post, billing, january):
    billing.book(credit("75.00", **DECEMBER))
    give_goodwill(billing)
    text = await post.text()
    assert ("20.00" in text, "75.00" in text) == (True, False)


@pytest.mark.parametrize(
    ("price", "terms"),
    [("100.00", promise(credits=CreditTerms(claim=Claim(7)))), ("0.00", promise(uptime(credit=Tiers(()))))],
    ids=["only it asks for the claim", "the terms pay nothing"],
)
async def test_a_statement_does_not_wait_in_vain(post, billing, price, terms):
    services = post.services
    services.subscribe(started("S-2", "B-1", price=price))
    store_terms(billing.engine, terms, "t")
    services.story.record(publish(terms))
    post.switch(statements=True)
    post.close_november()
    enter(billing, "2026-11", "100", "S-2")
    await post.send(120)
    services.story.observe("2026-12-02 00:00", "2027-01-01 00:00", ("2026-12-20 00:00", "2026-12-20 09:00"))
    services.pass_time("2027-01-01 07:00")
    assert "C-2" in await post.send()
