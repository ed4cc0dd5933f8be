"""Compose emails: the same bytes for the same email, and no value becomes a header of its own."""

from __future__ import annotations

from base64 import b64encode
from email import policy
from email.header import decode_header, make_header
from email.parser import BytesParser

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from garant.email_address import InvalidAddress
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.writing.compose_email import (
    AttachedFile,
    HeaderInjection,
    compose_email,
    has_own_form,
    make_message_id,
)
from shared.user_input.encoded_words import CONTROL, contains_control, sanitize_header
from tests.services.support.kit.outgoing_emails import EMAIL

NEWLINE = "x\nBcc: eve@evil.example"
INJECTIONS = [
    NEWLINE,
    "x\rBcc: eve@evil.example",
    "x\x00",
    "x\x0b\x0c\x1f\x7f",
    "x\u2028Bcc: y",
    "x\x85y",
    "=?utf-8?q?x=0ABcc:_eve=40evil.example?=",
    "=?utf-8?q?x=0a?= Bcc: y",
    "before =?iso-8859-1?Q?=0D=0A?= after",
    "a=?utf-8?q?=0A?=b",
    f"=?utf-8?b?{b64encode(NEWLINE.encode()).decode()}?=",
    f"=?UTF-8*de?B?{b64encode(NEWLINE.encode()).decode()}?=",
    "=?utf-7?q?+AAo-?=",
    "=?utf-8?q?=3D=3Futf-8=3Fq=3Fx=3D0ABcc=3A=3F=3D?=",
    f"=?utf-8?b?{b64encode(b'=?utf-8?q?x=0ABcc:?=').decode()}?=",
    "=?utf-8?q?=00?=",
    "=?nonsense?q?=0A?=",
]


def headers_of(data: bytes) -> list[tuple[str, str]]:
    read_back = BytesParser(policy=policy.compat32).parsebytes(data)
    unfolded = [(name, value.replace("\r\n ", " ")) for name, value in read_back.items()]
    return [(name, str(make_header(decode_header(value)))) for name, value in unfolded]


def test_an_email_reads_back_as_it_was_composed() -> None:
    data = compose_email(EMAIL)
    read = BytesParser(policy=policy.default).parsebytes(data)
    assert read["subject"] == EMAIL.subject
    assert [(one.display_name, one.addr_spec) for one in read["from"].addresses] == [
        ("Garant, Support", "support@garant.example")
    ]
    assert [(one.display_name, one.addr_spec) for one in read["to"].addresses] == [
        ('Zoë "Z" O\'Hara', "zoe@demo.example")
    ]
    assert read["date"] == "Wed, 31 Dec 2025 23:59:59 +0000"
    assert read["message-id"] == EMAIL.message_id
    assert read["references"].split() == list(EMAIL.references)
    assert read["auto-submitted"] == "auto-replied"
    plain, html = read.iter_parts()
    assert plain.get_content().replace("\r\n", "\n") == EMAIL.text
    assert html.get_content() == "<p>Guten Tag</p>\r\n"
    assert (plain.get_content_type(), html.get_content_type()) == ("text/plain", "text/html")


def test_the_same_email_always_has_the_same_bytes() -> None:
    assert compose_email(EMAIL) == compose_email(replace(EMAIL))
    assert compose_email(replace(EMAIL, html=None)) == (
        b"Date: Wed, 31 Dec 2025 23:59:59 +0000\r\n"
        b'From: "Garant, Support" <support@garant.example>\r\n'
        b"To: =?utf-8?b?Wm/DqyAiWiIgTydIYXJh?= <zoe@demo.example>\r\n"
        b"Subject: =?utf-8?q?Ihre_Anfrage_T-1=3A_St=C3=B6rung_=E2=80=93_gemeldet?=\r\n"
        b"Message-ID: <reply.T-1@garant.example>\r\n"
        b"In-Reply-To: <x1@demo.example>\r\n"
        b"References: <x0@demo.example>\r\n <x1@demo.example>\r\n"
        b"Auto-Submitted: auto-replied\r\n"
        b"X-Ticket: T-1\r\n"
        b"MIME-Version: 1.0\r\n"
        b"Content-Type: text/plain; charset=utf-8\r\n"
        b"Content-Transfer-Encoding: quoted-printable\r\n"
        b"\r\n"
        b"Guten Tag\r\n\r\nWir haben Ihre Meldung.\r\n=2E\r\n--\r\nGarant\r\n"
    )


@pytest.mark.parametrize("value", INJECTIONS)
@pytest.mark.parametrize("field", ["subject", "sender_name", "to_name", "sender", "to", "message_id"])
def test_no_value_can_add_a_header(field: str, value: str) -> None:
    with pytest.raises((HeaderInjection, InvalidAddress)):
        compose_email(replace(EMAIL, **{field: value}))
    with pytest.raises(InvalidAddress):
        compose_email(replace(EMAIL, to=f"{value}@demo.example"))
    with pytest.raises(HeaderInjection):
        compose_email(replace(EMAIL, headers=(("X-A", value),)))
    with pytest.raises(HeaderInjection):
        compose_email(replace(EMAIL, references=(f"<{value}@demo.example>",)))


values = st.text(max_size=200) | st.text('=?utf-8bqBQ0AaD_ \n\r<>@",;:()\\', max_size=60)


@settings(max_examples=40)
@given(values, values, values, values)
def test_any_text_gives_exactly_the_intended_headers_or_is_refused(
    subject: str, name: str, extra: str, text: str
) -> None:
    email = replace(
        EMAIL,
        subject=subject,
        sender_name=name,
        to_name=name,
        text=text,
        html=text,
        headers=(("X-A", extra),),
    )
    try:
        data = compose_email(email)
    except HeaderInjection:
        assert any(contains_control(value) for value in (subject, name, extra))
        return
    assert data == compose_email(email)
    assert data.replace(b"\r\n", b"").count(b"\n") == data.replace(b"\r\n", b"").count(b"\r") == 0
    assert max(len(line) for line in data.split(b"\r\n")) <= 998
    assert data.isascii()
    found = headers_of(data)
    assert [name for name, _ in found] == [
        *("Date", "From", "To", "Subject", "Message-ID", "In-Reply-To", "References", "X-A", "MIME-Version"),
        "Content-Type",
    ]
    assert not any(CONTROL.search(value) for _, value in found)
    assert dict(found)["Subject"].strip() == subject.encode("utf-8", "replace").decode().strip()
    parsed = parse_email(data, own_domain="garant.example")
    assert (parsed.sender, parsed.own) == ("support@garant.example", True)


@given(values)
def test_sanitized_text_can_stand_in_a_header(text: str) -> None:
    value = sanitize_header(text)
    assert len(value) <= 300
    compose_email(replace(EMAIL, subject=value, sender_name=value, to_name=value, headers=(("X-A", value),)))


@pytest.mark.parametrize("local", ["a" * 230, "=?utf-8?q?a?=", 'a,b;(c)"d'])
def test_message_ids_are_written_as_they_are(local: str) -> None:
    own, first, last = (f"<{local}@{number}.example>" for number in range(3))
    data = compose_email(replace(EMAIL, message_id=own, references=(*[first] * 20, last)))
    assert f"\r\nMessage-ID: {own}\r\nIn-Reply-To: {last}\r\nReferences: {first}".encode() in data
    assert f"References:{f' {first}' * 20} {last}\r\n".encode() in data.replace(b"\r\n ", b" ")
    assert max(len(line) for line in data.split(b"\r\n")) <= 998


@pytest.mark.parametrize("length", [100, 880])
def test_a_link_to_unsubscribe_is_written_as_it_is(length: int) -> None:
    link = f"<https://a.example/?a=1,2;{'b' * length}>"
    data = compose_email(replace(EMAIL, headers=(("List-Unsubscribe", link),)))
    assert f"\r\nList-Unsubscribe: {link}\r\n".encode() in data


@pytest.mark.parametrize(
    "text",
    [
        "=?utf-8?q?Anna?=",
        "Müller =?utf-8?b?QQ==?= AG",
        "Meier, Anna <eve@evil.example>, " * 8 + "AG",
        'Müller, "Zoë" (Einkauf); ' * 10 + "AG",
        '"\\' * 450,
        "日本語" * 80,
    ],
)
def test_subjects_names_and_file_names_stay_text(text: str) -> None:
    data = compose_email(replace(EMAIL, subject=text, to_name=text, attachments=(AttachedFile(text, b"a"),)))
    assert data.isascii()
    assert max(len(line) for line in data.split(b"\r\n")) <= 998
    read = BytesParser(policy=policy.default).parsebytes(data)
    assert read["subject"] == text
    (to,) = read["to"].addresses
    # Python's parser puts a space between the encoded words of a name.
    assert (to.display_name.replace(" ", ""), to.addr_spec) == (text.replace(" ", ""), EMAIL.to)
    assert [one.get_filename() for one in read.iter_attachments()] == [text]


def test_long_texts_stay_in_short_lines() -> None:
    data = compose_email(replace(EMAIL, text="ü" * 10_000, subject="a" * 5_000, html="<p>" + "ü" * 10_000))
    assert max(len(line) for line in data.split(b"\r\n")) <= 78
    assert parse_email(data).text == "ü" * 10_000


@pytest.mark.parametrize(
    ("kind", "key", "made"),
    [
        ("ack", "T-2026-1", "<ack.T-2026-1@garant.example>"),
        ("quota", "sla/S-1/2026-11", "<quota.sla/S-1/2026-11@garant.example>"),
        ("quota", "Zoë", "<quota._"),
        ("quota", "a" * 61, "<quota._"),
        ("quota", "_0123", "<quota._"),
        ("quota", "a b", "<quota._"),
        ("quota", "a..b", "<quota._"),
        ("quota", "", "<quota._"),
    ],
)
def test_a_message_id_names_kind_and_key(kind: str, key: str, made: str) -> None:
    found = make_message_id(kind, key, "Garant.example")
    assert found.startswith(made)
    assert found == make_message_id(kind, key, "garant.example")
    assert has_own_form(found, "garant.example")
    assert not has_own_form(found, "other.example")
