"""Sent emails are packed, read as they were sent, and are erased without harm to the others."""

import asyncio
from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace
from sqlalchemy import func, select, update
from sqlalchemy.exc import IntegrityError
from zstandard import ZstdError

from bench.sent_invoices import make_brand, write_invoice_emails
from services.support.installation.profile.store import update_profile
from services.support.mail.sending import outbox, packed_emails
from services.support.mail.sending.compress_email import compress_email, decompress_email
from services.support.mail.sending.due_emails import select_due_emails
from services.support.mail.sending.packed_emails import pack_emails, pack_next_email
from services.support.mail.sending.placeholder_sender import replace_placeholder_sender
from services.support.mail.writing.compose_email import AttachedFile
from services.support.notifications.invoice_emails import queue_invoice_email
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.full_text import index_ticket
from shared.database import read_transaction, write_transaction
from tests.kit.broken_steps import break_for
from tests.kit.waiting import until
from tests.services.support.kit.basics import add_customers, open_ticket
from tests.services.support.kit.outgoing_emails import EMAIL

c = outgoing_emails.c
SHARED = Random(1).randbytes(20_000)
LINE = b"QUJD" * 19 + b"\r\n"


def send(engine, *names, purpose="test", state="accepted", shared=SHARED):
    """An email to each of the contacts, with a file that is the same but for its beginning."""
    with write_transaction(engine) as connection:
        for name in names:
            file = AttachedFile("a.pdf", f"secret of {name}".encode() + shared)
            email = replace(EMAIL, message_id=f"<{name}@a.example>", attachments=(file,))
            outbox.queue_email(connection, name, purpose, email, contact=name, account=name)
    change(engine, c.id.in_(names), state=state)
    return read(engine)


def change(engine, which, **values):
    with write_transaction(engine) as connection:
        connection.execute(update(outgoing_emails).where(which).values(values))


def pack(engine):
    while pack_next_email(engine):
        pass


def read(engine):
    with read_transaction(engine) as connection:
        return {row.id: row.data for row in packed_emails.read_emails(connection)}


def stored(engine, column):
    with read_transaction(engine) as connection:
        return dict(connection.execute(select(c.id, column).where(c.packed.is_not(None))).all())


def erase(engine, contact):
    with write_transaction(engine) as connection:
        outbox.erase_recipient(connection, contact)


pieces = st.lists(st.sampled_from([LINE, LINE[1:], LINE[:-2], b"=\r\n", b"\n"]) | st.binary()).map(b"".join)


@given(pieces, st.none() | pieces)
def test_any_bytes_come_back(email, other):
    base = None if other is None else compress_email(other)
    assert decompress_email(compress_email(email, base), base) == email


def test_what_was_stored_stays_readable():
    base = b64decode("KLUv/SRVNQEA+JPEFVRvOiBhQGV4YW1wbGUub3JnDQoNCsQ5QUJDxAABAM3TOQFp6Ejk")
    packed = b64decode("KLUv/SSUxQAAWJNicsQGUVE9PQ0KBACumwDMB5NhWBACVLoTKw==")
    assert decompress_email(packed, base) == b"To: b@example.org\r\n\r\n" + LINE * 2 + b"QQ==\r\n"


def test_another_base_is_noticed():
    packed = compress_email(SHARED, compress_email(SHARED))
    with pytest.raises(ZstdError):
        decompress_email(packed, compress_email(SHARED[::-1]))


def test_emails_keep_only_what_differs_and_read_as_they_were_sent(engine, http):
    sent = send(engine, "a", "bb", "ccc")
    shown = http.get("/outbox/bb").json()
    pack(engine)
    assert stored(engine, c.base) == {"a": None, "bb": "a", "ccc": "a"}
    assert stored(engine, func.length(c.packed) + func.length(c.data))["ccc"] < 300
    assert read(engine) == sent
    assert http.get("/outbox/bb").json() == shown
    assert http.get("/outbox/bb/attachments/1").content == b"secret of bb" + SHARED


def test_emails_that_may_still_be_sent_large_ones_and_links_to_sign_in_stay_as_they_are(engine):
    for state in ("waiting", "refused", "bounced", "cancelled"):
        send(engine, state, state=state)
    send(engine, "link", purpose="sign-in", state="cancelled")
    send(engine, "large", shared=bytes(1_200_000))
    pack(engine)
    assert list(stored(engine, c.base)) == ["cancelled"]


def test_a_full_base_is_followed_by_a_new_one(engine, monkeypatch):
    monkeypatch.setattr(packed_emails, "MOST_DEPENDANTS", 2)
    send(engine, *"abcde")
    pack(engine)
    assert stored(engine, c.base) == {"a": None, "b": "a", "c": "a", "d": None, "e": "d"}


def test_a_base_that_no_longer_fits_is_soon_replaced(engine):
    send(engine, "a")
    send(engine, *(f"b{n:02}" for n in range(20)), shared=SHARED[::-1])
    pack(engine)
    assert stored(engine, func.length(c.packed))["b19"] < 300


@pytest.mark.parametrize("erased", ["a", "b"], ids=["base", "dependant"])
@pytest.mark.parametrize("purpose", ["test", "statement"])
def test_erasing_leaves_nothing_of_an_email_and_all_of_the_others(engine, erased, purpose):
    sent = send(engine, *"abc", purpose=purpose)
    pack(engine)
    if purpose == "statement":
        with write_transaction(engine) as connection:
            outbox.erase_statements(connection, [erased])
    else:
        erase(engine, erased)
    assert erased not in stored(engine, c.base)
    assert read(engine) == sent | {erased: None}
    pack(engine)
    assert stored(engine, c.base).keys() == sent.keys() - {erased}
    assert read(engine) == sent | {erased: None}


@pytest.mark.parametrize("erased", ["a", "b"], ids=["its base", "the email"])
def test_what_is_erased_while_an_email_is_compressed_is_not_used(engine, monkeypatch, erased):
    send(engine, "a")
    pack(engine)
    sent = send(engine, "b")

    def compress_and_erase(*emails):
        erase(engine, erased)
        return compress_email(*emails)

    monkeypatch.setattr(packed_emails, "compress_email", compress_and_erase)
    assert not pack_next_email(engine)
    assert "b" not in stored(engine, c.base)
    assert read(engine) == sent | {erased: None}


def test_packing_and_erasing_at_once_harm_no_other_email(engine):
    names = [f"{n:02}" for n in range(16)]
    sent = send(engine, *names, shared=SHARED[:500])
    with ThreadPoolExecutor(4) as threads:
        tasks = [
            threads.submit(*task)
            for name in names[:8]
            for task in ((pack, engine), (erase, engine, name), (pack_next_email, engine))
        ]
    for task in tasks:
        task.result()
    assert read(engine) == sent | dict.fromkeys(names[:8])
    assert stored(engine, c.base).keys() <= set(names[8:])


def test_a_base_that_bounces_is_sent_again_as_it_was(engine, clock):
    sent = send(engine, "a", "b")
    pack(engine)
    change(engine, c.id == "a", state="bounced")
    with write_transaction(engine) as connection:
        outbox.resend_email(connection, "a", clock)
        assert [one.id for one in select_due_emails(connection, clock(), 9, ())] == ["a"]
    assert read(engine) == sent


def test_a_packed_email_that_bounced_gets_the_address_of_support(engine):
    sent = send(engine, "a", "b")
    pack(engine)
    change(engine, c.id == "a", state="bounced")
    with write_transaction(engine) as connection:
        replace_placeholder_sender(connection, "help@vendor.example")
    assert b"help@vendor.example" in read(engine)["a"]
    assert read(engine)["b"] == sent["b"]


@pytest.mark.parametrize("values", [{"state": "waiting"}, {"data": None}], ids=["resend", "erase"])
def test_an_earlier_release_can_neither_send_a_packed_email_nor_erase_it_by_half(engine, values):
    send(engine, "a")
    pack(engine)
    with pytest.raises(IntegrityError, match="unpacked_first"):
        change(engine, c.id == "a", **values)


def test_a_packed_reply_is_shown_and_found(engine, http, clock):
    add_customers(engine, clock)
    ticket = open_ticket(http, contact="C-1")
    http.post(f"/tickets/{ticket}/response", json={"text": "Restart the flux capacitor."}).raise_for_status()
    change(engine, c.ticket == ticket, state="accepted")
    shown = http.get(f"/tickets/{ticket}").json()["emails"]
    pack(engine)
    assert len(stored(engine, c.base)) == len(shown) > 0
    assert http.get(f"/tickets/{ticket}").json()["emails"] == shown
    with write_transaction(engine) as connection:
        index_ticket(connection, ticket)
    assert [one["ticket"] for one in http.get("/tickets", params={"text": "capacitor"}).json()] == [ticket]


async def test_the_service_packs_in_the_background(engine):
    send(engine, "a", "b")
    packing = asyncio.create_task(pack_emails(engine))
    try:
        await until(lambda: len(stored(engine, c.base)) == 2)
    finally:
        packing.cancel()


@pytest.mark.slow
def test_an_invoice_with_a_logo_takes_a_few_kilobytes(engine, clock):
    brand = make_brand()
    with write_transaction(engine) as connection:
        update_profile(connection, {"png": brand.png})
        for invoice in write_invoice_emails(12, brand):
            queue_invoice_email(connection, SupportSettings(), invoice, clock)
    change(engine, c.state == "waiting", state="accepted")
    pack(engine)
    bases = stored(engine, c.base)
    sizes = [size for id, size in stored(engine, func.length(c.packed)).items() if bases[id]]
    assert len(sizes) == 8  # each of four languages has a base
    assert sum(sizes) / len(sizes) < 4_200


def test_a_damaged_base_does_not_hold_up_later_emails(engine):
    send(engine, "anna")
    pack(engine)
    later = send(engine, "bert")["bert"]
    change(engine, c.id == "anna", packed=b"damaged")
    pack(engine)
    assert stored(engine, c.base) == {"anna": None, "bert": None}
    with read_transaction(engine) as connection:
        assert outbox.get_email(connection, "bert").data == later


def test_an_email_that_fails_unexpectedly_stays_as_it_is_and_holds_up_no_other(engine, monkeypatch):
    sent = send(engine, "a", "b")
    break_for(monkeypatch, packed_emails, "_pack", "('a',")
    pack(engine)
    with engine.connect() as connection:
        assert connection.scalars(select(c.id).where(c.packed.is_not(None))).all() == ["b"]
    assert read(engine) == sent
