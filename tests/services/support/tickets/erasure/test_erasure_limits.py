"""An erasure finds a person in files and subjects, destroys nothing on a guess, and lists what it leaves."""

from base64 import b64encode
from email import message_from_bytes, policy

import pytest

from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import read_raw_message
from services.support.tickets.erasure.quoted_person import REMOVED
from shared.database import read_transaction
from shared.database.blobs import LARGE_BYTES
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, email
from tests.services.support.kit.erasure import (
    BEAT,
    HER_EMAIL,
    HERS,
    QUOTE,
    beat_writes,
    secrets_left,
)
from tests.services.support.kit.erasure import inbox as inbox

ROWS = f"Zoë Müller;zoe@demo.example\r\nJosé;{ANNA}\r\n"
LOG = "log line number one two\n" * 15_000 + "THE END"


def from_beat(text="See attached", **options):
    message = message_from_bytes(
        email("Files", "", sender=BEAT, message_id="<2@b.example>"), policy=policy.SMTP
    )
    message.set_content(text, **options)
    return message


def erase(http):
    return http.delete("/contacts/C-1").raise_for_status().json()


def stored(inbox):
    with read_transaction(inbox.engine) as connection:
        return read_raw_message(connection, 2)[:]


@pytest.mark.parametrize("is_encoded", [False, True])
def test_her_attached_email_goes_even_if_we_do_not_hold_it(inbox, http, is_encoded):
    message, hers = from_beat(), email("Other", "The zebra is ill.", message_id="<7@demo.example>")
    if is_encoded:
        message.add_attachment(hers, "application", "octet-stream", filename="a.eml")
    else:
        message.add_attachment(message_from_bytes(hers, policy=policy.SMTP))
    inbox.receive_one(message.as_bytes())
    erase(http)
    assert (secrets_left(inbox), http.get("/messages/2").json()["text"]) == ([], "See attached")


@pytest.mark.parametrize(("route", "table"), [("notes", "note_attachments"), ("response", "outgoing_emails")])
@pytest.mark.parametrize("is_large", [False, True])
def test_a_file_of_staff_is_cleaned_or_counted(inbox, http, route, table, is_large):
    ticket = beat_writes(inbox, "Another matter.").ticket
    name, data = ("a.log", b"1\n" * LARGE_BYTES + ANNA.encode()) if is_large else ("a.eml", HER_EMAIL)
    body = {"text": "See the file.", "attachments": [{"name": name, "content": b64encode(data).decode()}]}
    http.post(f"/tickets/{ticket}/{route}", json=body).raise_for_status()
    assert erase(http)["kept"] == ({table: 1} if is_large else {})
    assert is_large or secrets_left(inbox) == []


@pytest.mark.parametrize(
    ("name", "kind", "text", "codec", "declared"),
    [
        ("a.csv", "text/csv", "Łukasz Żółć\r\n" + ROWS, "iso-8859-2", {"charset": "iso-8859-2"}),
        ("a.csv", "text/csv", ROWS, "cp1252", {}),
        ("a.csv", "text/csv", ROWS, "cp1252", {"charset": "utf-8"}),
        ("a.txt", "text/plain", "\ufeff" + ROWS, "utf-16-le", {}),
        ("a.txt", "text/plain", "\ufeff" + ROWS, "utf-16-be", {}),
        ("a.csv", "application/vnd.ms-excel", "\ufeff" + ROWS, "utf-8", {}),
        ("a.log", "application/octet-stream", ROWS, "utf-8", {}),
    ],
)
def test_a_text_file_loses_the_address_and_keeps_its_encoding(inbox, http, name, kind, text, codec, declared):
    message = from_beat()
    message.add_attachment(text.encode(codec), *kind.split("/"), filename=name, params=declared)
    inbox.receive_one(message.as_bytes())
    assert erase(http)["mentioned"] == []
    assert http.get("/messages/2/attachments/1").content == text.replace(ANNA, REMOVED).encode(
        codec, "replace"
    )
    assert message_from_bytes(stored(inbox)).get_payload(1).get_content_charset() == declared.get("charset")


def test_a_text_file_that_is_too_large_to_change_is_listed(inbox, http):
    message = from_beat()
    message.add_attachment(b"1\n" * LARGE_BYTES + ANNA.encode(), "text", "csv", filename="a.csv")
    inbox.receive_one(message.as_bytes())
    assert erase(http)["mentioned"] == [2]


def test_text_below_the_heading_of_an_unknown_email_stays_and_is_listed(inbox, http):
    request = "Hello,\n\nPlease check your relay.\n\nBeat"
    beat_writes(inbox, f"From: {ANNA}\nTo: shop@demo.example\nDate: Mon\nSubject: Order\n\n{request}")
    assert erase(http)["mentioned"] == [2]
    assert http.get("/messages/2").json()["text"] == f"{REMOVED}\n\n{request}"


@pytest.mark.parametrize(("above", "stays"), [("Joanna Rossini gets:", True), ("Anna Rossi gets:", False)])
def test_another_customers_quote_without_a_heading_goes_only_if_she_is_named(inbox, http, above, stays):
    text = f"{above}\n\n> {HERS.splitlines()[2]}\n\nCarla"
    inbox.receive_one(email("Error", text, sender="carla@other.example", message_id="<2@b.example>"))
    assert erase(http)["mentioned"] == ([2] if stays else [])
    assert (http.get("/messages/2").json()["text"] == text) == stays


@pytest.mark.parametrize(
    "copies",
    [f"{ANNA} (Rossi, Anna), {{}}", f"Rossi, Anna <{ANNA}>, {{}}", f'{{}}, "Rossi, Anna" <{ANNA}>'],
)
def test_a_copy_goes_with_its_whole_name_and_the_body_keeps_its_bytes(inbox, http, copies):
    zoe = "Keller, Zoe <zoe@demo.example>"
    raw = from_beat(f"<pre>{LOG}</pre>", subtype="html").as_bytes()
    inbox.receive_one(f"Cc: {copies.format(zoe)}\r\n".encode() + raw)
    erase(http)
    headers, body = parse_headers(new := stored(inbox))
    assert (headers.first("cc"), headers.first("content-type")[:9]) == (zoe, "text/html")
    assert new[body:] == raw[parse_headers(raw)[1] :]


def test_a_long_text_is_rewritten_in_full(inbox, http):
    inbox.receive_one(from_beat(f"{LOG}\n\n{QUOTE}").as_bytes())
    erase(http)
    assert parse_email(stored(inbox), body_bytes=LARGE_BYTES).text == f"{LOG}\n\n{REMOVED}"


@pytest.mark.parametrize("is_urgent", [False, True])
def test_her_subject_leaves_the_ticket_that_a_reply_has_opened(inbox, http, is_urgent):
    hers = inbox.receive_one(email("Zebra clinic", "Hello", message_id="<5@demo.example>")).ticket
    http.post(f"/tickets/{hers}/response", json={})
    inbox.wait(60_000)
    to, more = OUR_ADDRESS.replace("@", "+down@" if is_urgent else "@"), ["References: <5@demo.example>"]
    text = "Bug: Export\n[error] Export failed"
    beat_writes(inbox, text, 3, "References: <1@demo.example>")
    reply = email("Re: Zebra clinic", "Down", to=to, sender=BEAT, message_id="<9@b.example>", more=more)
    his = inbox.receive_one(reply).ticket
    if not is_urgent:
        his = http.post("/messages/4/split", json={}).raise_for_status().json()["ticket"]
    http.post(f"/tickets/{his}/response", json={"text": "We are on it."})
    alike = inbox.receive_one(email("[down] Export", "Mine", sender=BEAT, message_id="<8@b.example>")).ticket
    erase(http)
    subjects = [http.get(f"/tickets/{one}").json()["subject"] for one in (his, alike)]
    assert (subjects, secrets_left(inbox)) == ([f"Re: {REMOVED}", "[down] Export"], [])
    assert http.get("/messages/3").json()["text"] == text
