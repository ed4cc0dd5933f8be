"""Billing learns from support that an email did not arrive, shows that, and sends the document again."""

import asyncio

import pytest
from sqlalchemy import delete

from garant.time import HOUR, format_instant
from services.billing import metrics
from services.billing.gauges import update_ledger_gauges
from services.billing.invoices import undelivered as undelivered_invoices
from services.billing.invoices.emails import send_invoice_emails, send_next
from services.billing.tables import invoice_emails
from services.support.mail.sending import outbox
from services.support.mail.sending.smtp_client import Accepted, Deferred, Refused
from services.support.notifications.invoice_emails import erase_customer_emails
from services.support.tables import outgoing_emails
from services.support.tickets.worklist import read_undelivered
from shared.database import write_transaction
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.invoice_documents import put
from tests.services.billing.kit.invoice_emails import NUMBER, post
from tests.services.status.kit.basics import rows

__all__ = ["post"]

EMAIL = f"invoice/{NUMBER}"


def state(http):
    """Whether the invoice stands as sent, its problem, and the documents that are listed as undelivered."""
    invoice = http.get(f"/invoices/{NUMBER}").json()
    listed = [one["number"] for one in http.get("/undelivered-invoices").json()]
    return invoice["emailed_at"] is not None, invoice["email_problem"], listed


@pytest.mark.slow
@ON_BOTH
async def test_a_bounced_invoice_is_not_sent_until_it_goes_to_the_corrected_address(post, billing, http):
    await post.bounce()
    assert state(http) == (False, "bounced", [NUMBER])
    billing.read(update_ledger_gauges, billing.clock())
    assert metrics.REGISTRY.get_sample_value("garant_billing_invoices_undelivered") == 1

    put(billing, email="billing@muster.example")
    for _ in range(2):
        assert http.post(f"/invoices/{NUMBER}/resend").json()["to"] == "billing@muster.example"
    await post.exchange()
    assert [one.recipient for one in post.relay(Accepted("queued"))] == ["billing@muster.example"]
    await post.exchange()
    assert state(http) == (True, None, [])
    assert post.in_support(read_undelivered) == []
    assert len({one.message_id for one in rows(post.support, outgoing_emails)}) == 2

    http.post(f"/invoices/{NUMBER}/resend")
    await post.bounce()
    assert state(http) == (False, "bounced", [NUMBER])


@ON_BOTH
async def test_an_invoice_is_emailed_only_once_the_relay_accepts_it(post, billing, http):
    await send_next(billing.engine, post.client)
    assert state(http) == (False, None, [])
    for _ in range(2):  # the invoice's first email, and then a resend
        await post.exchange()
        post.relay(Deferred(None, "connection refused", relay_available=False))
        await post.exchange()
        assert state(http) == (False, None, [])
        accepted_at = billing.clock.now = billing.clock.now + HOUR
        assert len(post.relay(Accepted("queued"))) == 1
        billing.clock.now += HOUR
        await post.exchange()
        assert http.get(f"/invoices/{NUMBER}").json()["emailed_at"] == format_instant(accepted_at)
        http.post(f"/invoices/{NUMBER}/resend")


@pytest.mark.parametrize("has_left", [True, False])
async def test_an_invoice_of_an_earlier_release_stays_emailed_unless_it_still_waits(
    post, billing, http, has_left
):
    await post.exchange()
    with write_transaction(billing.engine) as connection:
        connection.execute(invoice_emails.update().values(sent_at=billing.clock(), problem=None))
    if has_left:
        post.relay(Accepted("queued"))
    await post.exchange()
    assert state(http) == (has_left, None, [])


async def test_a_waiting_email_that_support_has_lost_in_a_restore_can_be_sent_again(post, http):
    await post.exchange()
    post.in_support(lambda connection: connection.execute(delete(outgoing_emails)))
    await post.exchange()
    assert state(http) == (False, "lost", [NUMBER])
    http.post(f"/invoices/{NUMBER}/resend")
    await post.exchange()
    assert len(post.relay(Accepted("queued"))) == 1


async def test_a_waiting_email_is_cancelled_with_the_erasure_of_its_recipient(post, billing, http):
    await post.exchange()
    post.in_support(erase_customer_emails, "A-1", billing.clock())
    await post.exchange()
    assert state(http) == (False, "cancelled", [])


async def test_a_refused_invoice_follows_what_staff_do_with_its_email(post, billing, http):
    await post.exchange()
    post.relay(Refused(550, "no such user"))
    await post.exchange()
    assert state(http) == (False, "undeliverable", [NUMBER])
    post.in_support(outbox.resend_email, EMAIL, billing.clock)
    await post.exchange()
    assert state(http) == (False, None, [])
    await post.bounce()
    post.in_support(outbox.give_up_email, EMAIL)
    await post.exchange()
    assert state(http) == (False, "cancelled", [])


async def test_the_service_asks_by_itself(post, billing, http):
    await post.exchange()
    post.relay(Refused(550, "no such user"))
    sending = asyncio.create_task(send_invoice_emails(billing.engine, post.client, lambda: None))
    await asyncio.to_thread(eventually, lambda: state(http) == (False, "undeliverable", [NUMBER]))
    sending.cancel()
    with pytest.raises(asyncio.CancelledError):
        await sending


async def test_a_bounce_that_support_has_lost_in_a_restore_stays_a_bounce(post, http):
    await post.bounce()
    post.in_support(lambda connection: connection.execute(delete(outgoing_emails)))
    await post.exchange()
    assert state(http) == (False, "bounced", [NUMBER])


@pytest.mark.slow
async def test_of_a_void_invoice_only_the_credit_note_is_sent_again(post, billing, http, monkeypatch):
    monkeypatch.setattr(undelivered_invoices, "_PAGE", 1)
    await post.exchange()
    first = post.relay(Accepted("queued"))
    billing.void(NUMBER, rules=post.rules)
    await post.bounce(*first)
    assert state(http) == (False, "bounced", ["2026-000002"])
    assert [one.id for one in post.in_support(read_undelivered)] == ["credit-note/2026-000002"]
    assert "is void" in http.post(f"/invoices/{NUMBER}/resend").json()["detail"]
    assert http.post("/invoices/2026-000009/resend").status_code == 404
    put(billing)
    assert "has no email address" in http.post("/invoices/2026-000002/resend").json()["detail"]
    put(billing, email="billing@muster.example")
    assert http.post("/invoices/2026-000002/resend").status_code == 202
    await post.exchange()
    (email,) = post.relay(Accepted("queued"))
    assert email.id.startswith("credit-note/2026-000002/")


async def test_invoices_after_an_erasure_count_as_undelivered_until_staff_choose_another_way(
    post, billing, http
):
    await post.exchange()
    post.relay(Accepted("queued"))
    await post.exchange()
    http.post("/address-erasures", json={"addresses": ["biling@muster.example"]})
    (later,) = billing.issue("2026-01-01", post.rules)
    assert state(http) == (True, None, [later.number])

    details = http.get("/customers/A-1").json()
    assert http.put("/customers/A-1", json=details).status_code == 200
    billing.issue("2027-01-01", post.rules)
    assert state(http) == (True, None, [])
