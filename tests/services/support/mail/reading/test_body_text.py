"""All the text that a mail program shows of an email is its text."""

from __future__ import annotations

import base64

import pytest

from garant.client.support.tickets import GET_TICKET
from services.console.screens.tickets.timeline import read_timeline
from services.support.mail.reading.attachments import list_attachments
from services.support.mail.reading.html_to_text import html_to_text
from services.support.mail.reading.parse_email import parse_email
from tests.services.support.kit.mime import FILE, html, leaf, multi, plain


def signed(content: str) -> str:
    """As Outlook signs: the email is inside the signature, in pieces of unstated total length."""
    pieces = b"".join(
        b"\x04\x81%c%s" % (len(one), one) for one in (content[:9].encode(), content[9:].encode())
    )
    start = bytes.fromhex(
        "3080 06092a864886f70d010702 a080 3080 020101 3100 3080 06092a864886f70d010701 a080 2480"
    )
    data = base64.b64encode(start + pieces + bytes(6)).decode()
    return leaf("application/pkcs7-mime; smime-type=signed-data", data, "Content-Transfer-Encoding: base64")


APPLE = multi("mixed", html("one"), FILE, html("two"))
EVENT = (
    "BEGIN:VCALENDAR\r\nBEGIN:VTIMEZONE\r\nDTSTART:16010101T030000\r\nEND:VTIMEZONE\r\nBEGIN:VEVENT\r\n"
    'SUMMARY;LANGUAGE=de:Call\\, urg\r\n ent\r\nDTSTART;TZID="Europe/Zurich":20261124T093000\r\n'
    "BEGIN:VALARM\r\nDESCRIPTION:Reminder\r\nEND:VALARM\r\nEND:VEVENT\r\nEND:VCALENDAR"
)
INNER = "From: Ugo <ugo@demo.example>\r\nSubject: =?utf-8?q?St=C3=B6rung?=\r\n" + APPLE
FORWARDED = (
    "---------- Forwarded message ----------\nFrom: Ugo <ugo@demo.example>\nSubject: Störung\n\none\n\ntwo"
)
BODIES = {
    "HTML, file, HTML": (APPLE, "one\n\ntwo"),
    "text, file, text": (multi("mixed", plain("one"), FILE, plain("two")), "one\n\ntwo"),
    "text, file, HTML": (multi("mixed", plain("one"), FILE, html("two")), "one\n\ntwo"),
    "a whole plain alternative": (multi("alternative", plain("*one* two"), APPLE), "*one* two"),
    "half a plain alternative": (multi("alternative", plain("one"), APPLE), "one\n\ntwo"),
    "an empty alternative": (multi("alternative", plain(" "), html("one")), "one"),
    "a stub": (multi("alternative", plain("Your mail program cannot show HTML."), html("Down")), "Down"),
    "HTML without words": (multi("alternative", plain("one"), html("<img src=x alt=logo>")), "one"),
    "related": (
        multi("alternative", plain(""), multi("related", html("one"), leaf("image/png", "x"))),
        "one",
    ),
    "a list's footer": (multi("mixed", html("one"), plain("Unsubscribe")), "one\n\nUnsubscribe"),
    "two alternatives": (
        multi("mixed", *(multi("alternative", plain(one), html(one)) for one in ("one", "two"))),
        "one\n\ntwo",
    ),
    "signed": (multi("signed", APPLE, leaf("application/pkcs7-signature", "x")), "one\n\ntwo"),
    "inside its signature": (signed(plain("one")), "one"),
    "a forwarded email": (multi("mixed", plain("see"), leaf("message/rfc822", INNER)), f"see\n\n{FORWARDED}"),
    "a digest": (multi("digest", f"\r\n{INNER}"), FORWARDED),
    "an inline file of text": (
        multi("mixed", html("one"), leaf("text/plain", "log", "Content-Disposition: inline; filename=a.log")),
        "one\n\nlog",
    ),
    "flowed": (
        leaf("text/plain; format=flowed", "one \r\ntwo\r\n> a \r\n> b\r\n From x\r\n-- \r\nme"),
        "one two\n> a b\nFrom x\n-- \nme",
    ),
    "flowed within words": (
        leaf("text/plain; format=flowed; delsp=yes", "https://a. \r\nch"),
        "https://a.ch",
    ),
    "an invitation": (
        multi("alternative", plain("one"), html("one"), leaf("text/calendar; method=REQUEST", EVENT)),
        "one\n\nEvent: Call, urgent\nStart: 2026-11-24 09:30 Europe/Zurich",
    ),
    "an invitation that is attached, too": (
        multi(
            "mixed",
            multi("alternative", plain("one"), leaf("text/calendar", EVENT)),
            leaf("text/calendar", EVENT, "Content-Disposition: attachment; filename=invite.ics"),
        ),
        "one\n\nEvent: Call, urgent\nStart: 2026-11-24 09:30 Europe/Zurich",
    ),
    "enriched": (leaf("text/enriched", "<bold>1 << 2</bold>"), "1 < 2"),
    "words behind a large picture": (
        html(f'one <img src="data:image/png;base64,{"A" * 400_000}"> two'),
        "one two",
    ),
}


@pytest.mark.parametrize("name", BODIES)
def test_every_part_that_a_mail_program_shows_is_read_once(name: str) -> None:
    body, text = BODIES[name]
    assert parse_email(f"From: anna@demo.example\r\n{body}".encode()).text == text


def test_files_keep_their_numbers_beside_an_email_that_is_shown() -> None:
    raw = multi("mixed", plain("see"), leaf("message/rfc822", INNER), FILE).encode()
    assert [one.kind for one in list_attachments(raw)] == ["message/rfc822", "application/pdf"]
    assert parse_email(raw).attachments == 2


def test_html_may_name_its_own_charset() -> None:
    raw = leaf("text/html", '<meta charset="koi8-r">Привет').encode("koi8-r")
    assert parse_email(raw).text == "Привет"


@pytest.mark.parametrize(
    ("source", "text"),
    [
        ('See <a title="a>b" href="https://a.ch/?x=1&amp;y">this</a>.', "See this <https://a.ch/?x=1&y>."),
        ('<a href="https://a.ch/">a.ch</a> <a href="mailto:b@a.ch">b@a.ch</a>', "a.ch b@a.ch"),
        ('<a href="javascript:x()">here</a>', "here"),
        ('<img src="cid:1" alt="Error 502">', "[Error 502]"),
        ("if a < b and c > d", "if a < b and c > d"),
        (
            "<table><tr><th>Host<th>Load<th>State<tr><td><p>web 1</p></td><td></td><td><p>down</p></table>",
            "Host | Load | State\n\nweb 1 |  | down",
        ),
        ("<ol start=2><li>a<ul><li><p>b</ul><li>c</ol>", "2. a\n\n  - b\n3. c"),
        ("<pre>a\n  b</pre>", "a\n  b"),
        ("<div>a</div><div><br></div><div>b</div><div>c</div>", "a\n\nb\nc"),
        ("yes<blockquote>a<br>b<blockquote>c</blockquote></blockquote>no", "yes\n\n> a\n> b\n>\n>> c\n\nno"),
        ("<head><meta charset=utf-8><p>no body", "no body"),
        ("<!--[if !mso]><!-->a<!--<![endif]--><!-->b", "ab"),
    ],
)
def test_html_loses_nothing_that_is_read(source: str, text: str) -> None:
    assert html_to_text(source) == text


@pytest.mark.parametrize(
    ("text", "is_folded"),
    [
        ("Yes.\n\nOn 3 Nov 2026, Support wrote:\n> Is it still slow?", True),
        ("The log says:\n> disk full", False),
        ("Begin forwarded message:\n\n> From: Ugo\n> Is it still slow?", False),
        ("See below.\n\nOn 3 Nov 2026, Support wrote:\n> Is it still slow? Yes, very.", False),
    ],
)
def test_a_quote_is_folded_only_if_the_ticket_shows_it_already(text: str, is_folded: bool) -> None:
    at, both = "2026-11-03T10:00:00.000Z", {"sender_name": "Anna", "attachments": [], "message": 1}
    emails = [
        {"state": "joined", "received_at": at, "text": one, **both} for one in ("Is it still slow?", text)
    ]
    ticket = {"messages": emails, "emails": [], "notes": [], "events": [], "assigned_at": None}
    assert read_timeline(GET_TICKET.read(ticket))[1].text == ("Yes." if is_folded else text)
