"""The customer hears of every voided invoice, and is never asked to pay it afterwards."""

from email import message_from_bytes, policy

import pytest

from garant.choices import LANGUAGES
from services.billing.invoices.emails import cancel_emails, write_email
from services.billing.invoices.store import read_document
from services.support.mail.sending.outbox import get_email
from services.support.mail.sending.smtp_client import Accepted, Refused
from shared.database import write_transaction
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.invoice_documents import put
from tests.services.billing.kit.invoice_emails import NUMBER, post

__all__ = ["post"]

VOID = f"Invoice {NUMBER} is void and no longer payable."


@pytest.fixture(autouse=True)
def in_english(billing, monkeypatch):
    monkeypatch.setattr(billing, "start", lambda start=billing.start: start(language="en"))


async def receive(post):
    """Returns the subject, the text and the attachments' names of each email that the customer gets now."""
    await post.exchange()
    emails = [post.in_support(get_email, one.id) for one in post.relay(Accepted("queued"))]
    messages = [message_from_bytes(one.data, policy=policy.default) for one in emails]
    await post.exchange()
    return [
        (
            one["subject"],
            " ".join(one.get_body(("plain",)).get_content().split()),
            [file.get_filename() for file in one.iter_attachments()],
        )
        for one in messages
    ]


async def test_a_replacement_names_the_void_invoice_also_when_it_is_resent(post, billing, http):
    ((subject, text, _),) = await receive(post)
    assert "void" not in subject + text
    billing.void(NUMBER, replace=True, rules=post.rules)
    for _ in range(2):
        ((subject, text, files),) = await receive(post)
        assert subject == f"Invoice 2026-000002 replaces invoice {NUMBER}: CHF 1,297.20"
        assert VOID in text
        assert "pay only the difference" in text
        assert files == ["2026-000002.pdf"]
        http.post("/invoices/2026-000002/resend")


async def test_a_void_is_announced_by_its_credit_note_and_again_by_a_later_replacement(post, billing):
    await receive(post)
    billing.void(NUMBER, rules=post.rules)
    ((subject, text, files),) = await receive(post)
    assert (subject, files) == (f"Invoice {NUMBER} is void: credit note 2026-000002", ["2026-000002.pdf"])
    assert f"{VOID} We will refund any payment" in text
    billing.void(NUMBER, replace=True, rules=post.rules)
    ((subject, text, _),) = await receive(post)
    assert f"2026-000003 replaces invoice {NUMBER}" in subject
    assert "we have not refunded you" in text


async def test_an_invoice_after_a_withdrawn_cancellation_names_the_void_one(post, billing):
    (void,) = billing.issue("2026-01-01", post.rules)
    billing.cancel("2026-01-01")
    billing.void(void.number, rules=post.rules)
    await receive(post)
    billing.cancel(None)
    (again,) = billing.issue("2026-01-01", post.rules)
    ((subject, text, _),) = await receive(post)
    assert f"{again.number} replaces invoice {void.number}" in subject
    assert NUMBER not in text


@pytest.mark.parametrize("replace", [True, False])
@pytest.mark.parametrize("waits_in", ["billing", "support"])
@pytest.mark.parametrize("is_resent", [True, False])
async def test_the_waiting_email_of_a_void_invoice_is_not_sent(
    post, billing, http, replace, waits_in, is_resent
):
    if is_resent:
        await receive(post)
        http.post(f"/invoices/{NUMBER}/resend")
    if waits_in == "support":
        await post.exchange()
    billing.void(NUMBER, replace=replace, rules=post.rules)
    ((_, text, files),) = await receive(post)
    assert (VOID in text, files) == (True, ["2026-000002.pdf"])
    assert http.get(f"/invoices/{NUMBER}").json()["email_problem"] == "cancelled"
    assert http.get("/undelivered-invoices").json() == []


@ON_BOTH
@pytest.mark.parametrize("replace", [True, False])
async def test_a_void_is_announced_although_its_replacement_was_voided_unsent(post, billing, replace):
    await receive(post)
    billing.void(NUMBER, replace=True, rules=post.rules)
    billing.void("2026-000002", replace=replace, rules=post.rules)
    ((_, text, _),) = await receive(post)
    assert f"{VOID} Invoice 2026-000002 is void" in text


async def test_the_void_of_an_invoice_without_a_pdf_is_announced_once(post, billing):
    await receive(post)
    (invoice,) = billing.issue_without_seller("2026-01-01")
    for _ in range(2):
        billing.void(invoice.number, rules=post.rules)
    ((subject, text, files),) = await receive(post)
    assert (subject, files) == (f"Invoice {invoice.number} is void", [])
    assert "We will refund any payment" in text
    assert "Attached" not in text


async def test_the_notice_of_a_void_is_listed_and_sent_again_if_it_is_refused(post, billing, http):
    await receive(post)
    (invoice,) = billing.issue_without_seller("2026-01-01")
    billing.void(invoice.number, rules=post.rules)
    await post.exchange()
    post.relay(Refused(550, "no such user"))
    for _ in range(2):
        await post.exchange()
    assert [one["number"] for one in http.get("/undelivered-invoices").json()] == [invoice.number]

    assert http.post(f"/invoices/{invoice.number}/resend").status_code == 202

    assert [subject for subject, _, _ in await receive(post)] == [f"Invoice {invoice.number} is void"]


async def test_a_void_is_not_announced_to_an_erased_customer(post, billing, http):
    await receive(post)
    (invoice,) = billing.issue_without_seller("2026-01-01")
    billing.void(invoice.number, rules=post.rules)
    with write_transaction(billing.engine) as connection:
        cancel_emails(connection, "A-1")
    assert await receive(post) == []
    assert http.get(f"/invoices/{invoice.number}").json()["email_problem"] == "forgotten"


@pytest.mark.parametrize("language", LANGUAGES)
async def test_a_void_is_announced_in_the_customers_language(post, billing, language):
    put(billing, email="billing@muster.example", language=language)
    billing.void(NUMBER, replace=True, rules=post.rules)
    emails = await receive(post)
    billing.void("2026-000002", rules=post.rules)
    emails += await receive(post)
    assert [(NUMBER in text, "2026-000002" in subject) for subject, text, _ in emails] == [(True, True)] * 2


def test_an_ordinary_email_has_no_field_that_the_last_release_of_support_refuses(post, billing):
    assert "voided" not in write_email(billing.read(read_document, NUMBER), "a@example.com").model_dump()
