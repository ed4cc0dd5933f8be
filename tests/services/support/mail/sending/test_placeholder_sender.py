"""Emails that were queued before support had an address come from the one that it gets."""

from email import message_from_bytes, policy

from msgspec.structs import replace

from services.support.mail.sending.outbox import get_email, queue_email
from services.support.mail.sending.placeholder_sender import replace_placeholder_sender
from services.support.mail.writing.compose_email import AttachedFile
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from tests.services.support.kit.outgoing_emails import EMAIL

OURS = "help=desk@vendor.example"


def test_sender_and_text_get_the_address_and_nothing_else_changes(engine):
    text = "".join(f"{'x' * width} {EMAIL.sender}\n" for width in range(50, 80))  # broken at every place
    file = AttachedFile("a.txt", EMAIL.sender.encode())
    emails = {
        name: replace(EMAIL, message_id=f"<{name}@a.example>", text=text, attachments=(file,), **fields)
        for name, fields in {
            "named": {},
            "nameless": {"sender_name": ""},
            "folded": {"sender_name": "Zürcher Bäckerei " * 5 + "AG"},
            "sent": {},
            "other": {"sender": f"old.{EMAIL.sender}"},
        }.items()
    }
    with write_transaction(engine) as connection:
        for name, email in emails.items():
            queue_email(connection, name, "test", email)
        sent = outgoing_emails.update().where(outgoing_emails.c.id == "sent")
        connection.execute(sent.values(state="accepted"))
        before = {name: get_email(connection, name).data for name in emails}
        replace_placeholder_sender(connection, OURS)
        after = {name: get_email(connection, name).data for name in emails}

    assert [name for name in emails if after[name] == before[name]] == ["sent", "other"]
    for name in ("named", "nameless", "folded"):
        old, new = (message_from_bytes(one[name], policy=policy.default) for one in (before, after))
        assert new["From"] == old["From"].replace(EMAIL.sender, OURS)
        assert new["Message-ID"] == old["Message-ID"]
        assert (
            new.get_body("plain").get_content().splitlines() == text.replace(EMAIL.sender, OURS).splitlines()
        )
        assert next(new.iter_attachments()).get_payload(decode=True) == file.content
        assert max(map(len, after[name].partition(b"\r\n\r\n")[2].splitlines())) <= 76
