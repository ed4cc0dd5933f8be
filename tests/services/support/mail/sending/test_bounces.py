"""Recognise bounces in every form that mail servers give them, and nothing else."""

from __future__ import annotations

import pytest

from services.support.mail.sending.bounces import Bounce, parse_bounce
from tests.services.support.kit.mime import FAILED, report


def test_a_delivery_report_is_a_bounce_of_the_email_that_it_quotes() -> None:
    expected = Bounce(
        "<reply.T-1@garant.example>",
        "5.1.1",
        True,
        "550 5.1.1 no such user",
        addresses=("anna@demo.example",),
    )
    assert parse_bounce(report(FAILED)) == expected


def test_of_several_recipients_the_one_that_failed_counts() -> None:
    delayed = b"Final-Recipient: rfc822; bob@demo.example\r\nAction: delayed\r\nStatus: 4.4.1"
    delivered = b"Final-Recipient: rfc822; zoe@demo.example\r\nAction: delivered\r\nStatus: 2.0.0"
    found = parse_bounce(report(delivered, delayed, FAILED))
    assert found is not None
    assert (found.status, found.permanent) == ("5.1.1", True)
    found = parse_bounce(report(delivered, delayed))
    assert found is not None
    assert (found.status, found.permanent) == ("4.4.1", False)
    assert parse_bounce(report(delivered)) is None
    assert parse_bounce(report(FAILED, original=b"Subject: y")) is None


def test_a_bounce_without_a_report_must_come_from_a_mail_system_and_quote_our_message_id() -> None:
    head = b"Return-Path: <>\r\nFrom: MAILER-DAEMON@demo.example\r\nSubject: failure notice\r\n\r\n"
    body = b"<anna@demo.example>:\r\n550 5.1.1 no such user\r\n\r\nMessage-Id: <reply.T-1@garant.example>\r\n"
    expected = Bounce(
        "<reply.T-1@garant.example>",
        "5.1.1",
        True,
        "550 5.1.1 no such user",
        addresses=("anna@demo.example",),
    )
    assert parse_bounce(head + body) == expected
    person = head.replace(b"MAILER-DAEMON", b"anna")
    assert parse_bounce(person.replace(b"<>", b"<a@b.ch>").replace(b"failure", b"a") + body) is None
    assert (
        parse_bounce(
            person.replace(b"failure", b"a") + b"Message-Id: <reply.T-1@garant.example>\r\nI am on holiday."
        )
        is None
    )
    assert parse_bounce(head + body.replace(b"Message-Id", b"Id")) is None
    warned = parse_bounce(
        head.replace(b"failure notice", b"Warning: delayed") + body.replace(b"5.1.1", b"4.4.7")
    )
    assert warned is not None
    assert not warned.permanent


OWN = b"support+r0123456789abcdef0123@garant.example"
TOKENS = ("r0123456789abcdef0123",)
DSN = b"Content-Type: message/delivery-status\r\n\r\nReporting-MTA: dns; x\r\n\r\n"


@pytest.mark.parametrize(
    ("raw", "status", "permanent"),
    [
        (  # as dma writes it
            b"From: MAILER-DAEMON <>\r\nSubject: Mail delivery failed\r\n\r\nThere was an error with your "
            b"mail to <anna@demo.example>.\r\n\r\nno such host\r\n",
            "5.0.0",
            True,
        ),
        (  # as OpenSMTPD
            b"From: Mailer Daemon <MAILER-DAEMON@x.ch>\r\nSubject: Delivery status notification: delayed\r\n"
            b"Content-Type: multipart/mixed;boundary=b\r\n\r\n--b\r\n"
            + DSN
            + b"Action: delayed\r\n--b--\r\n",
            "4.0.0",
            False,
        ),
        (
            b"From: postmaster@x.ch\r\n"
            b"Content-Type: multipart/report; report-type=DELIVERY-STATUS; boundary=b\r\n"
            b"\r\n--b\r\n" + DSN + b"Action: failed\r\nStatus: 5.2.2 (full)\r\n--b--\r\n",
            "5.2.2",
            True,
        ),
        (  # given up after days of "later"
            b"From: MAILER-DAEMON@x.ch\r\nSubject: failure notice\r\n\r\nNo answer. (#4.4.1)\r\n"
            b"This message has been in the queue too long.\r\n\r\nMessage-ID: <1@x>\r\nSubject: delayed\r\n",
            "4.4.1",
            True,
        ),
        (
            b"From: MAILER-DAEMON@x.ch\r\nSubject: Warning: message 1 delayed 24 hours\r\n\r\nNo answer.\r\n",
            "4.0.0",
            False,
        ),
        (  # as Exim
            b"From: <x@x.ch>\r\nX-Failed-Recipients: anna@demo.example\r\n\r\nIt could not be delivered.\r\n",
            "5.0.0",
            True,
        ),
        (  # a gateway that thinks it is a person
            b"Return-Path: <s@x.ch>\r\nFrom: s@x.ch\r\nSubject: Mail could not be delivered\r\n\r\nx\r\n",
            "5.0.0",
            True,
        ),
    ],
)
@pytest.mark.parametrize(
    "where", [b"To: <%s>", b"X-Original-To: %s", b"Received: from a by b\r\n\tfor <%s>; today"]
)
def test_a_bounce_in_any_form_is_recognised_by_the_return_address_of_our_email(
    raw: bytes, status: str, permanent: bool, where: bytes
) -> None:
    raw = where % OWN + b"\r\n" + (raw if b"Return-Path" in raw else b"Return-Path: <>\r\n" + raw)
    found = parse_bounce(raw)
    assert found is not None
    assert (found.tokens, found.status, found.permanent) == (TOKENS, status, permanent)


@pytest.mark.parametrize(
    "raw",
    [
        b"Return-Path: <>\r\nFrom: a@b.ch\r\nSubject: Automatic reply: x\r\n\r\nCall 044 512 34 56.",
        b"Return-Path: <>\r\nFrom: a@b.ch\r\nSubject: Ferien\r\n\r\nTel. 044 512 34 56.",
        b"Return-Path: <>\r\nFrom: a@b.ch\r\nAuto-Submitted: auto-replied\r\n\r\nYour mail failed.",
        b"Return-Path: <a@b.ch>\r\nFrom: a@b.ch\r\nSubject: Re: Delivery failed\r\n\r\nIt works again.",
    ],
)
def test_a_reply_to_the_return_address_of_our_email_is_not_a_bounce(raw: bytes) -> None:
    assert parse_bounce(b"To: " + OWN + b"\r\n" + raw) is None
