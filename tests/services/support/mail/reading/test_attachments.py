"""Attachments: staff see what came with an email, and download it, whatever its sender made of it. They
answer with files, too."""

from __future__ import annotations

import zlib
from email import message_from_bytes, policy
from email.message import EmailMessage
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, update

from garant.errors import NotFound
from services.support.mail.reading.attachments import download_attachment, list_attachments
from services.support.mail.sending.packed_emails import read_emails
from services.support.tables import outgoing_emails, raw_messages
from shared.database import read_transaction, write_transaction
from tests.services.support.kit.basics import ANNA, open_ticket, store_email
from tests.services.support.kit.mime import answer

PICTURE = b"\x89PNG" + bytes(range(256)) * 20


def email_with_files() -> bytes:
    message = EmailMessage()
    message["From"] = "emilie@example.ch"
    message.set_content("Voir la capture.")
    message.add_attachment(PICTURE, "image", "png", filename="capture d’écran.png")
    message.add_attachment("a log\n", filename="../../etc/passwd")
    return message.as_bytes()


def test_attachments_are_listed_and_read_as_they_were_sent() -> None:
    raw = email_with_files()
    picture, log = list_attachments(raw)
    assert (picture.number, picture.name, picture.kind) == (1, "capture d’écran.png", "image/png")
    assert abs(picture.size - len(PICTURE)) < 100
    assert (log.name, log.kind) == ("passwd", "text/plain")
    assert download_attachment(raw, 1).body == PICTURE
    assert download_attachment(raw, 2).body == b"a log\n"
    with pytest.raises(NotFound, match="no attachment 3"):
        download_attachment(raw, 3)


@pytest.mark.parametrize(
    ("header", "name"),
    [
        ("attachment; filename=a.pdf", "a.pdf"),
        ('attachment; filename="=?utf-8?q?M=C3=A4rz.pdf?="', "März.pdf"),
        ("attachment; filename*=utf-8'de'M%C3%A4rz.pdf", "März.pdf"),
        ("attachment; filename*=nonsense''M%C3%A4rz.pdf", "M%C3%A4rz.pdf"),
        ("attachment; filename*0*=utf-8''M%C3%A4; filename*1*=rz%20; filename*2=2026.pdf", "März 2026.pdf"),
        ('attachment; filename="C:\\\\Users\\\\x\\\\a.exe"', "a.exe"),
        ('attachment; filename="..."', ""),
        ("attachment", ""),
    ],
)
def test_a_name_is_what_the_sender_wrote_without_folders(header: str, name: str) -> None:
    raw = f"Content-Type: application/pdf\nContent-Disposition: {header}\n\nx".encode()
    assert [one.name for one in list_attachments(raw)] == [name]


def test_the_api_gives_files_as_downloads_only(engine: Engine, http: httpx.Client) -> None:
    number = store_email(engine, attachment_count=2)
    with write_transaction(engine) as connection:
        connection.execute(update(raw_messages).values(data=zlib.compress(email_with_files())))

    files = http.get(f"/messages/{number}").json()["attachments"]
    assert [one["name"] for one in files] == ["capture d’écran.png", "passwd"]
    response = http.get(f"/messages/{number}/attachments/1")
    assert response.content == PICTURE
    assert response.headers["content-type"] == "image/png"
    name = "capture%20d%E2%80%99%C3%A9cran.png"
    assert response.headers["content-disposition"] == f"attachment; filename*=utf-8''{name}"
    assert http.get(f"/messages/{number}/attachments/3").status_code == 404

    http.delete(f"/messages/{number}")
    assert http.get(f"/messages/{number}").json()["attachments"] == []
    assert http.get(f"/messages/{number}/attachments/1").status_code == 404


FILES = {
    "report.pdf": b"%PDF-1.7\n",
    "Capture d\u2019\u00e9cran 2026-11-27 \u00e0 09.15.png": PICTURE,
    "\u969c\u5bb3" * 40 + ".txt": b"",
    'a "quoted"; name.eml': b"Subject: x\r\n\r\nx",
}


@pytest.fixture
def ticket(http: httpx.Client) -> str:
    """A ticket of Anna's."""
    anna = {"account": "A-1", "addresses": [ANNA], "name": "Anna", "language": "en"}
    assert http.put("/contacts/anna", json=anna).is_success
    return open_ticket(http, contact="anna")


def test_an_answer_carries_files_that_every_mail_program_reads(
    engine: Engine, http: httpx.Client, ticket: str
) -> None:
    address = f"/tickets/{ticket}/response"
    statuses = [http.post(address, json=answer(FILES)).status_code for _ in range(2)]
    assert statuses == [201, 200]  # the same again goes out once
    with read_transaction(engine) as connection:
        reply = outgoing_emails.c.purpose == "reply"
        (raw,) = (one.data for one in read_emails(connection, reply))
    assert max(len(line) for line in raw.splitlines()) <= 78
    email: Any = message_from_bytes(raw, policy=policy.default)
    assert email.get_body(("plain",)).get_content().startswith("See the files.")
    files = [(one.get_filename(), one.get_payload(decode=True)) for one in email.iter_attachments()]
    assert files == list(FILES.items())

    sent = http.get(f"/tickets/{ticket}").json()["emails"][-1]
    kinds = ["application/pdf", "image/png", "text/plain", "application/octet-stream"]
    assert [one["kind"] for one in sent["attachments"]] == kinds
    assert http.get(f"/outbox/{sent['id']}/attachments/2").content == PICTURE
    assert http.get(f"/outbox/{sent['id']}/attachments/5").status_code == 404
    assert http.post(address, json=answer({"report.pdf": b"another"})).status_code == 201


@pytest.mark.slow
def test_files_are_refused_that_no_mail_server_would_accept(http: httpx.Client, ticket: str) -> None:
    address = f"/tickets/{ticket}/response"
    most = http.get("/limits").json()["max_attachment_bytes"]
    assert "10,000,000" in http.post(address, json=answer({"a": bytes(most), "b": b"b"})).json()["detail"]
    assert http.post(address, json=answer({"a": b"a"}, text=None)).status_code == 422
    assert http.post(address, json=answer({"a": bytes(2 * most)})).status_code == 413
    assert http.post(address, json=answer({"a": bytes(most)})).status_code == 201


def test_what_was_said_on_the_phone_and_notes_have_files_too(http: httpx.Client, ticket: str) -> None:
    called = open_ticket(http, **answer(FILES, text=None))
    (note,) = http.get(f"/tickets/{called}").json()["notes"]
    assert [one["name"] for one in note["attachments"]] == list(FILES)
    picture = http.get(f"/notes/{note['note']}/attachments/2")
    assert (picture.content, picture.headers["content-type"]) == (PICTURE, "image/png")
    assert http.get(f"/notes/{note['note']}/attachments/5").status_code == 404

    address, key = f"/tickets/{ticket}/notes", {"Idempotency-Key": "phone/1"}
    for status in (201, 200):
        assert http.post(address, json=answer(FILES), headers=key).status_code == status
    assert http.post(f"/tickets/{called}/notes", json=answer(FILES), headers=key).status_code == 409
    assert http.post(address, json={}).status_code == 422
    assert http.post(f"/tickets/{ticket}/assign", json={"account": "B-1"}).is_success  # the note moves along
    assert http.get("/notes/phone/1/attachments/1").content == FILES["report.pdf"]
