"""Parse emails: any bytes give an email, quickly, and only one way to read its sender counts."""

from __future__ import annotations

import base64
import time
import tracemalloc

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import asdict, replace

from services.support.mail.reading.html_to_text import html_to_text
from services.support.mail.reading.parse_email import ParsedEmail, parse_email
from services.support.mail.sending.bounces import parse_bounce
from services.support.mail.writing.compose_email import compose_email
from tests.kit.effort import tries
from tests.services.support.kit.mime import part
from tests.services.support.kit.outgoing_emails import EMAIL

HEAD = (
    b"From: Anna Muster <anna@demo.example>\r\nTo: support@garant.example\r\nSubject: Hilfe\r\n"
    b"Date: Tue, 24 Nov 2026 10:00:00 +0100\r\nMessage-ID: <1@demo.example>\r\n"
)
MIXED = HEAD + b'MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary="b"\r\n\r\n'


def check(email: ParsedEmail) -> ParsedEmail:
    """The email, after a check that a database takes its texts and a reply can quote its headers."""
    for value in asdict(email).values():
        for text in value if isinstance(value, tuple) else (value,):
            if isinstance(text, str):
                assert "\0" not in text
                text.encode()
    assert "\n" not in email.subject + email.sender_name
    assert len(email.subject) <= 300
    assert len(email.references) <= 100
    assert len(email.recipients) <= 50
    compose_email(
        replace(EMAIL, subject=email.subject, to_name=email.sender_name, references=email.references)
    )
    return email


def test_an_ordinary_email() -> None:
    email = check(
        parse_email(
            b"Return-Path: <anna@demo.example>\r\n" + HEAD + b"In-Reply-To: <r2@garant.example>\r\n"
            b"References: <r1@garant.example>\r\n <r2@garant.example>\r\n"
            b"Cc: Bob <bob@demo.example>\r\n\r\nHallo\r\n",
        )
    )
    assert (email.sender, email.sender_name) == ("anna@demo.example", "Anna Muster")
    assert (email.return_path, email.message_id) == ("anna@demo.example", "<1@demo.example>")
    assert email.references == ("<r1@garant.example>", "<r2@garant.example>")
    assert email.recipients == ("support@garant.example", "bob@demo.example")
    assert (email.text, email.attachments) == ("Hallo", 0)
    assert (email.automatic, email.reply_unwanted, email.own) == (None, False, False)


def test_plain_text_and_html_are_read_and_files_are_counted() -> None:
    text = part(b"plain", b"Content-Type: text/plain")
    html = part(b"<b>h&auml;</b>", b"Content-Type: text/html")
    pdf = part(b"JVBERi0=", b"Content-Type: application/pdf", b"Content-Transfer-Encoding: base64")
    assert parse_email(MIXED + html + text + pdf + b"--b--").text == "hä\n\nplain"
    assert parse_email(MIXED + html + pdf + b"--b--").text == "hä"
    assert parse_email(MIXED + part(b" \r\n", b"Content-Type: text/plain") + html + b"--b--").text == "hä"
    assert parse_email(MIXED + text + pdf + pdf + b"--b--").attachments == 2
    named = part(b"log", b"Content-Type: text/plain", b"Content-Disposition: attachment; filename=a.log")
    email = parse_email(MIXED + text + named + b"--b--")
    assert (email.text, email.attachments) == ("plain", 1)


@pytest.mark.parametrize(
    ("headers", "body", "text"),
    [
        (b"Content-Type: text/plain; charset=iso-8859-1", "für €".encode("cp1252"), "für €"),
        (b"Content-Type: text/plain; charset=utf-8", b"f\xfcr", "f\ufffdr"),
        (b"Content-Type: text/plain; charset=us-ascii", "für".encode(), "für"),
        (b"Content-Type: text/plain; charset=nonsense", "für".encode(), "für"),
        (b"Content-Type: text/plain; charset=rot13", b"abc", "abc"),
        (b'Content-Type: text/plain; charset="gb2312"', "你好".encode("gb2312"), "你好"),
        (b"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64", b"SGk=!SGk", "Hi"),
        (
            b"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64",
            b"SGkg SGk",
            "Hi Hi",
        ),
        (b"Content-Transfer-Encoding: quoted-printable", b"f=C3=BCr=\r\n dich =XY", "für dich =XY"),
        (b"Content-Type: nonsense", b"hi", "hi"),
        (b"Content-Type: text/plain", b"a\0b\x1b[31mc", "ab[31mc"),
        (b'Content-Type: multipart/mixed; boundary="none"', b"hi", "hi"),
        (b"Content-Type: multipart/mixed", b"hi", "hi"),
    ],
)
def test_bodies_in_any_encoding(headers: bytes, body: bytes, text: str) -> None:
    assert check(parse_email(HEAD + headers + b"\r\n\r\n" + body)).text.startswith(text)


@pytest.mark.parametrize(
    ("charset", "sent_as", "text"),
    [
        ("utf-8", "utf-8", "für €"),
        ("iso-8859-1", "cp1252", "für €"),
        ("iso-8859-8-i", "iso8859-8", "שלום"),
        ("iso-8859-9", "cp1254", "Şğı €"),
        ("iso-8859-15", "iso8859-15", "für €"),
        ("windows-1251", "cp1251", "Привет €"),
        ("koi8-r", "koi8-r", "Привет"),
        ("macintosh", "mac-roman", "für"),
        ("gb2312", "gbk", "朱镕基"),
        ("big5", "cp950", "您好 €"),
        ("Shift_JIS", "cp932", "髙橋 ①"),
        ("iso-2022-jp", "iso2022_jp", "日本語"),
        ("euc-jp", "euc_jis_2004", "日本語 ①"),
        ("ks_c_5601-1987", "cp949", "똠방각하"),
        ("windows-874", "cp874", "สวัสดี"),
        ("tis-620", "cp874", "สวัสดี €"),
        ("gb2312", "gb18030", "朱镕基 €"),
        ("big5-hkscs", "big5hkscs", "佢嘅"),
        ("iso-2022-jp", "iso2022_jp_ext", "日本語 ｶﾅ"),
        ("windows-31j", "cp932", "髙橋 ①"),
        ("x-windows-949", "cp949", "똠방각하"),
        ("ISO8859_1", "cp1252", "für €"),
        ("ibm850", "cp850", "für"),
        ("iso-2022-kr", "iso2022_kr", "안녕"),
        ("hz-gb-2312", "hz", "你好"),
        ("unicode-1-1-utf-7", "utf-7", "für €"),
        ("utf-16", "utf-16", "für €"),
        ("ANSI_X3.4-1968", "utf-8", "für €"),
        ("unicode", "utf-8", "für €"),
    ],
)
def test_charsets_are_read_as_email_programs_mean_them(charset: str, sent_as: str, text: str) -> None:
    data = text.encode(sent_as)
    subject = f"Subject: =?{charset}?b?{base64.b64encode(data).decode()}?=\r\n".encode()
    email = parse_email(subject + f"Content-Type: text/plain; charset={charset}\r\n\r\n".encode() + data)
    assert (email.subject, email.text) == (text, text)


@pytest.mark.parametrize(
    ("header", "sender", "name"),
    [
        (b"anna@Demo.Example", "anna@demo.example", ""),
        (b"<anna@demo.example>", "anna@demo.example", ""),
        (b'"Muster, Anna" <anna@demo.example>', "anna@demo.example", "Muster, Anna"),
        (b"Muster, Anna <anna@demo.example>", "anna@demo.example", "Muster, Anna"),
        (b"=?utf-8?q?Zo=C3=AB?= <anna@demo.example>", "anna@demo.example", "Zoë"),
        (b"anna@demo.example (Anna)", "anna@demo.example", ""),
        (b"anna@demo.example <anna@demo.example>", "anna@demo.example", ""),
        (b'"boss@garant.example" <eve@evil.example>', "eve@evil.example", "boss@garant.example"),
        (b"=?utf-8?q?<boss=40garant.example>?= <eve@evil.example>", None, ""),
        (b"=?utf-8?q?=3Cboss=40garant.example=3E?= <eve@evil.example>", "eve@evil.example", None),
        (b"=?utf-8?q?x=0ABcc:_y?= <eve@evil.example>", "eve@evil.example", "x Bcc: y"),
        (b"boss@garant.example <eve@evil.example>", None, ""),
        (b"boss@garant.example, eve@evil.example", None, ""),
        (b"<boss@garant.example> <eve@evil.example>", None, ""),
        (b"boss@garant.example@evil.example", None, ""),
        (b"=?utf-8?q?eve=40evil.example?=", None, ""),
        (b"group: eve@evil.example;", None, ""),
        (b"nobody", None, ""),
        (b"", None, ""),
    ],
)
def test_the_sender_counts_only_if_there_is_one_way_to_read_it(
    header: bytes, sender: str | None, name: str | None
) -> None:
    email = check(parse_email(b"From: " + header + b"\r\n\r\nx"))
    assert email.sender == sender
    assert name is None or email.sender_name == name


def test_several_from_headers_name_no_sender() -> None:
    assert parse_email(b"From: a@b.ch\r\nSubject: x\r\nfrom: c@d.ch\r\n\r\nx").sender is None


@pytest.mark.parametrize(
    ("headers", "automatic", "because"),
    [
        (b"Auto-Submitted: auto-replied", "auto-reply", "Auto-Submitted"),
        (b"Auto-Submitted: auto-generated (cron)", "auto-generated", "Auto-Submitted"),
        (b"Auto-Submitted: no", None, ""),
        (b"Auto-Submitted: no (written by a person)", None, ""),
        (b"Auto-Submitted: (vacation) auto-replied", "auto-reply", "Auto-Submitted"),
        (b"Precedence: bulk", "bulk", "Precedence"),
        (b"Precedence: junk", "bulk", "Precedence"),
        (b"Precedence: list", "list", "Precedence"),
        (b"Precedence: auto_reply", "auto-reply", "Precedence"),
        (b"Precedence: first-class", None, ""),
        (b"List-Id: <x.y>", "list", "List-Id"),
        (b"List-Unsubscribe: <mailto:x@y.ch>", "list", "List-Unsubscribe"),
        (b"X-Autoreply: yes", "auto-reply", "X-Autoreply"),
        (b"X-Autorespond:", "auto-reply", "X-Autorespond"),
        (b"X-Autoreply: no", None, ""),
        (b"X-Loop: helpdesk@y.ch", "auto-generated", "X-Loop"),
        (b"X-Amz-Sns-Message-Id: 1", "auto-generated", "X-Amz-Sns-Message-Id"),
        (b"Return-Path: <>", "bounce", "Return-Path"),
        (b"Return-Path: <>\r\nAuto-Submitted: auto-replied", "auto-reply", "Auto-Submitted"),
        (
            b"Content-Type: multipart/report; report-type=delivery-status; boundary=b",
            "bounce",
            "Content-Type",
        ),
        (b"Content-Type: multipart/report; report-type=disposition-notification", "report", "Content-Type"),
        (b"X-Auto-Response-Suppress: DR, RN", None, ""),
        (b"From: Mail <MAILER-DAEMON@x.ch>", "bounce", "From"),
    ],
)
def test_automatic_emails_are_recognised_by_their_headers(
    headers: bytes, automatic: str | None, because: str
) -> None:
    email = parse_email(headers + b"\r\nMessage-ID: <1@demo.example>\r\n\r\nx")
    assert (email.automatic, email.automatic_because) == (automatic, because)
    assert email.reply_unwanted is (automatic is not None)


def test_a_postmaster_who_writes_from_an_address_is_a_person() -> None:
    email = b"Return-Path: <postmaster@x.ch>\r\nFrom: postmaster@x.ch\r\nSubject: "
    assert parse_email(email + b"Our server is down\r\n\r\nx").automatic is None
    assert parse_email(email + b"Undeliverable: hello\r\n\r\nx").automatic == "bounce"


@pytest.mark.parametrize(
    "subject",
    [
        "Auto reply: Hilfe",
        "Automatic reply: Hilfe",
        "Out of Office AutoReply: Hilfe",
        "Automatische Antwort: Hilfe",
        "Réponse automatique : Hilfe",
        "Risposta automatica: Hilfe",
    ],
)
def test_automatic_replies_are_recognised_by_their_subject_but_not_emails_about_them(subject: str) -> None:
    def kind(subject: str, *headers: str) -> str | None:
        lines = ["From: anna@demo.example", *headers, f"Subject: {subject}", "", "x"]
        return parse_email("\r\n".join(lines).encode()).automatic

    answer = "In-Reply-To: <r1@garant.example>"
    assert kind(subject, answer) == kind(subject, "Return-Path: <>") == "auto-reply"
    assert (
        kind(subject) is kind(f"Re: {subject}", answer) is kind("Automatic reply is broken", answer) is None
    )


def test_a_complaint_forwarded_by_hotmail_is_a_report() -> None:
    email = b"From: staff@hotmail.com\r\nSubject:  complaint about message from 192.0.2.1\r\n\r\nx"
    assert parse_email(email).automatic == "report"


@pytest.mark.parametrize("wish", [b"All", b"DR, OOF, AutoReply", b"autoreply"])
def test_somebody_who_wants_no_automatic_reply_may_be_a_person(wish: bytes) -> None:
    email = parse_email(b"X-Auto-Response-Suppress: " + wish + b"\r\n" + HEAD + b"\r\nx")
    assert (email.automatic, email.reply_unwanted) == (None, True)


def test_copies_of_one_email_have_the_same_digest_and_other_emails_have_not() -> None:
    def digest(raw: bytes) -> str:
        return parse_email(raw).content_digest

    one = HEAD + b"\r\nHallo\r\n\r\nWelt"
    stamps = b"Return-Path: <x@y.ch>\r\nReceived: from x\r\n by y\r\n"
    assert digest(one) == digest(stamps + one.replace(b"Subject: ", b"Subject:\r\n "))
    assert digest(one) == digest(one.replace(b"\r\n", b"\n") + b"\n\n")
    long = HEAD + b"\r\n" + b"a\r\n" * 1_000_000
    assert digest(long) == digest(long.replace(b"\r\n", b"\n"))
    changes = ((b"Welt", b"Wult"), (b"Hilfe", b"Help"), (b"<1@", b"<2@"), (b"10:00", b"11:00"), (b"", b""))
    assert len({digest(one.replace(*change)) for change in changes}) == 5


def test_many_references_keep_the_first_and_the_last() -> None:
    ids = [f"<{number}@x.ch>" for number in range(500)]
    email = check(
        parse_email(f"References: {' '.join(ids)}\r\nIn-Reply-To: {ids[3]} <new@x.ch>\r\n\r\n".encode())
    )
    assert len(email.references) == 100
    assert (email.references[0], email.references[-1]) == ("<0@x.ch>", "<new@x.ch>")


HOSTILE = {
    "nothing": b"",
    "one newline": b"\n",
    "only a body": b"\r\n\r\nhello",
    "no headers": b"hello\r\n\r\nthere",
    "NULs": b"\0" * 100_000,
    "a header of 1 MB": b"X-A: " + b"a" * 1_000_000 + b"\r\n" + HEAD + b"\r\nx",
    "a From of 1 MB": b"From: " + b'"\\"' * 400_000 + b"\r\n\r\nx",
    "a To of 1 MB of quotes": b"To: " + b'"\\"' * 400_000 + b"\r\n\r\nx",
    "a To of 1 MB of parentheses": b"To: " + b"(@" * 500_000 + b"\r\n\r\nx",
    "a Subject of 1 MB of words": b"Subject: " + b"=?utf-8?q?" * 100_000 + b"\r\n\r\nx",
    "a Content-Type of 1 MB": b"Content-Type: text/plain;" + b';a="' * 300_000 + b"\r\n\r\nx",
    "a Message-ID of 1 MB": b"Message-ID: " + b"<" * 1_000_000 + b"\r\n\r\nx",
    "300,000 lines of headers": b"a:b\n" * 300_000,
    "10,000 recipients": b"To: "
    + b",\r\n ".join(b"u%d@demo.example" % number for number in range(10_000))
    + b"\r\n"
    + HEAD.replace(b"To:", b"Cc:")
    + b"\r\nx",
    "1,000 multiparts in each other": HEAD
    + b"".join(
        b'Content-Type: multipart/mixed; boundary="b%d"\r\n\r\n--b%d\r\n' % (n, n) for n in range(1000)
    ),
    "multiparts of one boundary": HEAD + b'Content-Type: multipart/mixed; boundary="b"\n\n--b\n' * 50_000,
    "a million parts": MIXED + b"--b\n\n" * 1_000_000,
    "a boundary that is everywhere": HEAD
    + b'Content-Type: multipart/mixed; boundary="-"\r\n\r\n'
    + b"---x\n" * 500_000,
    "50 MB attached": MIXED
    + part(b"see there", b"Content-Type: text/plain")
    + part(b"QUJD" * 12_500_000, b"Content-Type: application/pdf", b"Content-Transfer-Encoding: base64")
    + b"--b--",
    "50 MB in one header": b"X-A: " + b"x" * 50_000_000,
    "HTML that is never closed": HEAD
    + b"Content-Type: text/html\r\n\r\n"
    + b"<style" * 50_000
    + b"<!--" * 50_000,
    "a character reference without end": HEAD + b"Content-Type: text/html\r\n\r\n&#" + b"9" * 200_000,
    "half a UTF-7": HEAD + b"Content-Type: text/plain; charset=utf-7\r\n\r\n" + b"+2AA" * 50_000,
    "a line end in Subject and From": b"Subject: =?utf-8?q?x=0D=0ABcc:_y?=\r\n"
    b"From: =?utf-8?q?a=0A?= <a@b.ch>\r\n\r\n",
    "headers that are none": b"From: a@b.ch\r\nnonsense\r\n: empty\r\n\xff\xfe: x\r\n\r\nx",
    "8-bit headers": "Subject: Störung\r\nFrom: Zoë <zoe@demo.example>\r\n\r\nx".encode("latin-1"),
    "surrogates": b"Subject: =?utf-7?q?+2AA-?= =?utf-8?b?7aCA?=\r\n\r\n\xed\xa0\x80",
}


@pytest.mark.slow
@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_emails_take_little_time_and_memory(name: str) -> None:
    raw = HOSTILE[name]
    begun = time.process_time()
    email = check(parse_email(raw))
    parse_bounce(raw)
    assert time.process_time() - begun < 5, "on a quiet machine it takes less than half a second"
    assert len(email.text.encode()) <= 262_144
    tracemalloc.start()
    parse_email(raw[:60_000_000])
    assert tracemalloc.get_traced_memory()[1] < 45_000_000
    tracemalloc.stop()


def test_the_text_beside_an_attachment_of_50_mb_is_read() -> None:
    email = parse_email(HOSTILE["50 MB attached"])
    assert (email.text, email.attachments) == ("see there", 1)


PIECES = (
    b'From: |To: |Subject: |Message-ID: <|>|<|"|\\|(|)|,|;|:|\0|\xff\xfe| |\n|\r\n|\r\n\r\n|a@b.ch|'
    b"=?utf-8?q?|=0A|?=|Content-Type: multipart/mixed; boundary=b|--b|--b--|Content-Type: text/html; charset="
    b"|utf-16|utf-7|Content-Transfer-Encoding: base64|quoted-printable|<script>|&#|Return-Path: <>|550 5.1.1|"
    b"MAILER-DAEMON@x.ch|multipart/report; report-type=|delivery-status|message/rfc822|Action: failed"
).split(b"|")
pieces = st.sampled_from(PIECES)


@settings(max_examples=tries(200))
@given(st.binary(max_size=2_000) | st.lists(pieces | st.binary(max_size=8), max_size=80).map(b"".join))
def test_any_bytes_can_be_parsed(raw: bytes) -> None:
    email = check(parse_email(raw, own_domain="garant.example", body_bytes=500))
    assert not email.unreadable
    assert len(email.text.encode()) <= 500
    parse_bounce(raw)


@pytest.mark.parametrize(
    ("source", "text"),
    [
        ("<p>Guten&nbsp;Tag</p><p>Zeile<br>zwei</p>", "Guten Tag\n\nZeile\nzwei"),
        ("<head><title>t</title><style>a<b{}</style></head><body>x</body>", "x"),
        ("a<!-- <b> --> c", "a c"),
        ("<script>if (a<b) {}</script>x", "x"),
        ("1 < 2 &amp; 3 > 2", "1 < 2 & 3 > 2"),
        ("<head><body>x", "x"),
        ("<table><tr><td>a</td><td>b</td></tr></table>", "a b"),
    ],
)
def test_html_becomes_plain_text(source: str, text: str) -> None:
    assert html_to_text(source) == text
