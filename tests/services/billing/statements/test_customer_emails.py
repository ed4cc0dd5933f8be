"""Customers get each statement once, and hear of each credit once, but never of history."""

import asyncio
from contextlib import suppress
from datetime import date
from email import message_from_bytes, policy

import pytest
from msgspec.structs import replace
from sqlalchemy import update

from garant.client import send_request
from garant.client.support.contacts import Contact
from garant.client.support.profile import Brand
from garant.events import CreditApproved
from services.billing import metrics
from services.billing.app import serve
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.offsets import offset_credits
from services.billing.customers.email_switches import read_switches, skip_after_restore
from services.billing.runtime.clock_jumps import check_clock
from services.billing.statements.emails import statements
from services.billing.subscriptions.products import store_products
from services.billing.subscriptions.store import record_event
from services.billing.tables import BRANDS, email_switches
from services.support.notifications import customer_emails
from services.support.tickets.erasure.erase_contact import erase_contact
from services.support.tickets.subscriptions.store import apply_subscription_events
from shared.database import write_transaction
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.services.billing.kit.basics import DEFAULT_RULES, ON_BOTH, credit
from tests.services.billing.kit.customer_emails import NOVEMBER, attached, post, words
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.released_database import upgraded_billing
from tests.services.billing.kit.rounds import let_rounds_pass
from tests.services.billing.kit.service import make_settings, run_service, wait_for
from tests.services.billing.kit.statement_services import PORTAL
from tests.services.sla.kit.story import corrected, started
from tests.services.sla.kit.support_story import opened
from tests.services.support.kit.basics import TOKEN, add_subscription, open_ticket

__all__ = ["post"]


@ON_BOTH
async def test_each_contact_gets_the_statement_once_when_all_subscriptions_are_closed(post, billing):
    services = post.services
    post.switch(statements=True)
    post.add(Contact("C-4", "A-1", ("dario@customer.example",), "Dario", "it"))
    services.subscribe(started("S-2", targets=()), started("S-3", "B-1", targets=()))
    services.story.observe("2026-11-01 00:00", "2026-12-01 00:00")
    services.pass_time("2026-12-01 02:00")
    assert list(await post.send()) == ["C-2"]  # no promise, so nothing to wait for

    services.pass_time("2026-12-01 07:00")
    emails = await post.send()

    assert set(emails) == {"C-1", "C-4"}
    assert f"{PORTAL}/statements" in words(emails["C-1"])
    assert "Statement for November 2026" in attached(emails["C-1"])
    assert "Rendiconto di novembre 2026" in attached(emails["C-4"])
    services.story.record(corrected("2026-11-25 00:00", "2026-11-25 01:00", "down"))
    services.pass_time("2026-12-11 00:00")
    assert not await post.send()
    post.in_billing(
        lambda connection: connection.execute(update(email_switches).values(done_until=1795000000000))
    )
    assert not await post.send()  # billing has forgotten, and support has not


async def test_the_service_sends_them_and_gives_the_portal_the_same(
    post, billing, topics, tmp_path, monkeypatch
):
    post.switch(statements=True)
    post.close_november()
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", "of-the-portal")
    others = {"support_token": TOKEN, "status_token": "any", **post.services.urls}
    settings = make_settings(str(billing.engine.url), **others)
    service = asyncio.create_task(serve(settings, topics, tmp_path, billing.clock))
    try:
        (email,) = await wait_for(lambda: asyncio.to_thread(post.stored))
        url = f"http://127.0.0.1:{settings.port}/portal/accounts/A-1/statements/2026-11/pdf?language=en"
        answer = await asyncio.to_thread(
            send_request, "GET", url, None, {"Authorization": "Bearer of-the-portal"}
        )
    finally:
        service.cancel()
        with suppress(asyncio.CancelledError):
            await service
    assert text_of(answer.body) == attached(message_from_bytes(email.data, policy=policy.default))


@pytest.mark.slow
async def test_no_statement_goes_out_after_the_clock_has_jumped(post, billing, topics, tmp_path):
    post.switch(statements=True)
    assert check_clock(billing.engine, billing.clock, 24)
    post.close_november()
    others = {"support_token": TOKEN, "status_token": "any", "issue_every_s": 0.05, **post.services.urls}
    async with run_service(topics, str(billing.engine.url), tmp_path, billing.clock, **others) as service:
        await wait_for(service.is_ready)
        await let_rounds_pass()
        assert not post.stored()
        await service.request("POST", "/invoice-hold/release", {"last_number": ""})
        await wait_for(lambda: asyncio.to_thread(post.stored))


async def test_no_statement_goes_out_for_history(post, billing):
    services = post.services
    post.close_november()
    post.switch(statements=True)
    imported = started("S-2", "B-1", targets=(), starts_on="2026-01-01")
    services.at("2026-12-15 00:00")
    record_event(billing.engine, imported, billing.clock, invoice_from=date(2027, 1, 1))
    services.story.record(imported)
    services.catch_up()
    assert not await post.send()

    services.pass_time("2027-01-01 07:00")
    assert list(await post.send()) == ["C-1"]
    services.pass_time("2027-02-01 07:00")
    assert set(await post.send()) == {"C-1", "C-2"}
    services.pass_time("2027-03-01 07:00")
    post.in_billing(skip_after_restore, billing.clock())
    assert not await post.send()


async def test_statements_wait_for_status_and_for_the_mail_relay(post, monkeypatch):
    post.switch(statements=True)
    post.close_november()
    post.services.replica.problem = "the journal is still being read"
    assert not await post.send()
    post.services.catch_up()
    with monkeypatch.context() as patch:
        patch.setattr(customer_emails, "MOST_WAITING", 0)
        assert not await post.send(60)
    assert metrics.REGISTRY.get_sample_value("garant_billing_customer_emails_oldest_seconds") == 130 * 60

    assert list(await post.send(60)) == ["C-1"]


async def test_erasing_a_person_erases_the_statements_that_have_their_subjects(post, billing):
    post.switch(statements=True)
    add_subscription(post.services.support)
    ticket = open_ticket(post.services.support_http, contact="C-3", subject="Quiet cannot log in")
    post.services.story.record(opened("2026-11-02 10:00", ticket=ticket))
    post.close_november()
    assert "Quiet cannot log in" in attached((await post.send())["C-1"])

    erase_contact(post.services.support, "C-3", billing.clock)

    assert [(one.data, one.state) for one in post.stored()] == [(None, "cancelled")]
    assert "Quiet" not in post.services.http.get("/accounts/A-1/statements/2026-11").text


@ON_BOTH
async def test_credits_that_come_together_are_one_email_and_revisions_another(post, billing):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    assert not await post.send(1)
    billing.book(credit("5.00", cause="outage", period="2026-11-05T08:00:00.000Z"))

    text = await post.text()
    assert "credits for you" in text
    assert "Amount: CHF 10.00 Status: To be deducted" in text
    assert "outage on 5 November 2026" in text

    billing.issue("2026-11-01")
    billing.book(credit("-4.00", total="6.00", revision=2, period="2026-11"))
    text = await post.text()
    assert "your credit was revised" in text
    assert "Amount: CHF 6.00 Previously: CHF 10.00 Status: The excess" in text
    assert "outage" not in text

    again = CreditApproved("A-1", "S-1", NOVEMBER, 2, 600, 600, "CHF", "uptime", "2026-11")
    post.in_billing(queue_credits, [again], (), billing.clock)
    assert not await post.send()


async def test_a_late_credit_is_told_with_its_ticket_and_its_cap(post, billing):
    post.switch(credits=True)
    post.close_november()
    cap = {"per": "term", "limit": "5.00", "used": "0.00"}
    late = credit("5.00", cause="response", period="2026-11-05T08:00:00.000Z", cap=cap)
    billing.book(replace(late, credit="S-1/response/desk/7"))

    assert "late response to ticket desk/7 (capped at CHF 5.00 for the billing period)" in await post.text()


async def test_a_credit_that_is_taken_back_in_its_quiet_period_is_never_told(post, billing):
    rules = replace(DEFAULT_RULES, quiet_minutes=15)
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("5.00", period="2026-11"))
    assert not await post.send(10, rules)
    billing.book(credit("-5.00", total="0.00", revision=2, period="2026-11"))
    assert not await post.send(15, rules)

    billing.book(credit("3.00", total="3.00", revision=3, period="2026-11"))
    assert not await post.send(14, rules)
    assert "CHF 3.00" in words((await post.send(1, rules))["C-1"])


async def test_the_withdrawal_of_a_credit_that_was_never_told_or_used_is_no_news(post, billing):
    post.close_november()
    late = {"cause": "response", "period": "2026-12-01T05:00:00.000Z"}
    billing.book(credit("5.00", **late))
    post.switch(credits=True)
    billing.book(credit("-5.00", total="0.00", revision=2, **late))
    assert not await post.send()


async def test_a_statement_waits_for_the_quiet_period(post, billing):
    rules = replace(DEFAULT_RULES, quiet_minutes=15)
    post.switch(statements=True)
    post.close_november()
    post.services.story.record(corrected("2026-11-25 00:00", "2026-11-25 09:00", "down"))
    post.services.catch_up()
    assert not await post.send(10, rules)
    assert list(await post.send(20, rules)) == ["C-1"]


async def test_a_held_credit_is_told_when_it_is_released(post, billing):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("12000.00", period="2026-11"))
    assert not await post.send()

    billing.release(NOVEMBER)

    assert "CHF 12,000.00 Status: To be deducted" in await post.text()


@pytest.mark.parametrize(
    ("amount", "shown"), [("10.00", "CHF 10.00"), ("12000.00", "under review, not yet approved")]
)
async def test_a_credit_that_must_be_claimed_says_by_when_and_how(post, billing, amount, shown):
    post.switch(credits=True)
    post.close_november()
    for language in ("de", "fr", "it"):
        post.add(Contact(language, "A-1", (f"{language}@customer.example",), "", language))
    billing.book(credit(amount, period="2026-11", claim={"until": "2026-12-30"}))

    emails = {contact: words(one) for contact, one in (await post.send()).items()}

    assert "claim your credit by 30 December 2026" in emails["C-1"]
    assert f"Amount: {shown} Status: To be claimed" in emails["C-1"]
    assert "reply to this email or use your customer portal" in emails["C-1"]
    assert "bis 30. Dezember 2026" in emails["de"]
    assert "le 30 décembre 2026" in emails["fr"]
    assert "il 30 dicembre 2026" in emails["it"]
    billing.claim(NOVEMBER)
    assert len(await post.send()) == (4 if amount == "10.00" else 0)


async def test_a_waiting_claim_is_acknowledged_without_a_promise(post, billing):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11", claim={"until": "2026-12-30"}))
    await post.send()
    record_claim(billing.engine, "S-1", Claim(NOVEMBER, "anna"), "C-1", "UTC", billing.clock, review=True)
    text = words((await post.send())["C-1"])
    assert "we have received your claim" in text
    assert "Status: Claim received, awaiting approval" in text
    assert "deducted" not in text
    billing.release(NOVEMBER)
    assert "Status: To be deducted" in words((await post.send())["C-1"])


async def test_no_credit_is_told_that_is_history_or_came_to_nothing(post, billing):
    post.close_november()
    billing.book(credit("1.00", cause="outage", period="2026-12-01T01:00:00.000Z"))
    post.switch(credits=True)
    billing.book(credit("2.00", period="2026-11"))
    post.services.at("2026-12-15 00:00")
    post.services.subscribe(started("S-2", "B-1", starts_on="2026-01-01"))
    billing.book(
        credit("3.00", cause="outage", period="2026-12-03T08:00:00.000Z", subscription="S-2", account="B-1")
    )
    outage = {"cause": "outage", "period": "2026-12-04T08:00:00.000Z"}
    billing.book(credit("4.00", **outage))
    billing.book(credit("-4.00", total="0.00", revision=2, **outage))
    billing.book(
        credit("5.00", cause="outage", period="2026-12-05T08:00:00.000Z", claim={"until": "2026-12-06"})
    )
    assert not await post.send()

    billing.book(credit("6.00", cause="outage", period="2026-12-06T08:00:00.000Z"))
    assert (await post.text()).count("Amount:") == 1


def states(answer):
    return {kind: one["on"] for kind, one in answer.json().items()}


def test_a_new_installation_has_both_on_and_switches_each_by_itself(http):
    assert states(http.get("/customer-emails")) == {"statements": True, "credits": True}
    assert states(http.put("/customer-emails", json={"credits": False})) == {
        "statements": True,
        "credits": False,
    }


def test_an_empty_database_that_is_restored_from_kafka_has_both_off(http, billing):
    with write_transaction(billing.engine) as connection:
        skip_after_restore(connection, billing.clock())
    assert states(http.get("/customer-emails")) == {"statements": False, "credits": False}


def test_an_upgrade_leaves_both_off(tmp_path):
    with upgraded_billing("sqlite", tmp_path) as billing:
        assert billing.read(read_switches) == {}


@pytest.mark.parametrize("own", ["", "Maps"])
async def test_a_credit_in_the_united_states_names_the_product_and_no_tax(post, own):
    post.in_billing(store_products, {"S-1": own})
    profile = {"product": "Longhorn", "country": "US"}
    assert post.services.support_http.patch("/profile", json=profile).is_success
    BRANDS.save(post.billing.engine, Brand(**profile))
    post.services.in_support(apply_subscription_events, [started()])
    post.switch(credits=True)
    post.services.story.observe(
        "2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-20 08:00", "2026-11-20 13:00")
    )
    post.services.pass_time("2026-12-01 07:00")

    text = await post.text()

    assert f"Subscription: {own or 'Longhorn'} Amount" in text
    assert "VAT" not in text


@pytest.mark.parametrize(
    ("ends_on", "outcome"), [("2027-12-01", "or refunded"), ("2026-12-01", "this credit lapses")]
)
async def test_a_leaver_is_told_whether_a_forfeiting_credit_lapses(post, ends_on, outcome):
    post.switch(credits=True)
    post.close_november()
    post.billing.cancel(ends_on)
    post.billing.book(credit("5.00", period="2026-11", rule="none", at_end="forfeited"))
    assert outcome in await post.text()


async def test_goodwill_and_its_withdrawal_are_told_with_their_reasons(post):
    post.switch(credits=True)
    post.services.at("2026-11-10 10:00")
    id = give_goodwill(post.billing, "Sorry\n| for Monday")
    text = await post.text()
    assert "Goodwill credit (Sorry ¦ for Monday)" in text
    assert "a gesture of goodwill Hello Anna, We would like to offer you a credit as a gesture" in text
    assert not any(word in text for word in ("SLA", "staff-7"))
    take_goodwill_back(post.billing, id)
    text = await post.text()
    assert "Taken back: Wrong customer" in text
    assert "We have revised our gesture of goodwill." in text
    assert "SLA" not in text


async def test_goodwill_beside_a_credit_under_the_sla_is_still_a_gesture(post, billing):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    give_goodwill(billing, "Sorry")
    assert "Here is what our SLA gives you. We are adding a gesture of goodwill." in await post.text()


async def test_a_settled_credit_names_its_invoice_and_not_a_voided_one(post, billing):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    (voided,) = billing.issue("2026-12-01")
    invoice = billing.void(voided.number, replace=True)
    assert f"Status: Already deducted from invoice {invoice.number} Amounts" in await post.text()


@pytest.mark.parametrize(
    ("amount", "expected"),
    [
        ("4.00", "Amount: CHF 4.00 Status: Offset against a credit that was lowered after its deduction."),
        ("5.00", "Amount: CHF 5.00 Offset: CHF 4.00 of this was offset against a credit that was lowered"),
    ],
)
async def test_a_credit_that_covers_an_earlier_excess_says_so(post, billing, amount, expected):
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    billing.settle(NOVEMBER, "10.00")
    assert "Status: Already settled Amounts" in await post.text()
    billing.book(credit("-4.00", total="6.00", revision=2, period="2026-11"))
    outage = {"cause": "outage", "period": "2026-11-05T08:00:00.000Z"}
    billing.book(credit(amount, **outage))
    post.in_billing(offset_credits, "S-1", billing.clock())
    assert expected in await post.text()
    billing.book(credit("-3.00", total=f"{float(amount) - 3:.2f}", revision=2, **outage))
    text = await post.text()
    assert (f"Amount: CHF {float(amount) - 3:.2f}" in text, "of this was offset" in text) == (True, False)


async def test_an_account_that_fails_unexpectedly_gets_its_statement_later_and_holds_up_no_other(
    post, monkeypatch
):
    post.switch(statements=True)
    post.services.subscribe(started("S-3", "B-1"))
    post.close_november()
    with monkeypatch.context() as patched:
        break_for(patched, statements, "read_account_months", "A-1")
        assert list(await post.send()) == ["C-2"]
    retry_set_aside()
    assert list(await post.send()) == ["C-1"]
