"""The mail servers of the tests do alike what the tests count on."""

from base64 import encodebytes
from email import message_from_bytes

from tests.kit.mail.servers import BOUNCING_DOMAIN
from tests.kit.waiting import eventually


def test_an_email_to_nobody_comes_back_to_its_return_address_without_one_of_its_own(mail, bounces):
    user = mail.new_user()
    return_address = user.replace("@", "+tag@")
    mail.deliver(
        f"From: {user}\r\nSubject: Hello\r\n\r\nAnybody?\r\n".encode(),
        return_address,
        f"zoe@{BOUNCING_DOMAIN}",
    )
    (stored,) = eventually(lambda: mail.messages(user))
    bounce = message_from_bytes(stored.raw)
    assert bounce["Return-Path"] == "<>"
    assert return_address in bounce["To"]
    assert b"no such user" in stored.raw


def test_the_largest_reply_that_support_can_send_is_delivered_whole(mail):
    user, encoded = mail.new_user(), encodebytes(bytes(25_000_000)).replace(b"\n", b"\r\n")
    mail.deliver(f"From: {user}\r\nSubject: Photos\r\n\r\n".encode() + encoded, user, user)
    (stored,) = eventually(lambda: mail.messages(user))
    with mail.imap(user) as client:  # else GreenMail would carry the email over every restart in later tests
        client.select_folder("INBOX")
        client.delete_messages([stored.uid])
        client.expunge()
    assert stored.raw.rstrip().endswith(encoded.rstrip())
