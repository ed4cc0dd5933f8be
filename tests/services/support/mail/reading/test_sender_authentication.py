"""Only what our own mail server verified proves who sent an email; nothing that the sender wrote does."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.sender_authentication import authenticate_sender, parse_results
from services.support.settings import SupportSettings

OURS = "mail.garant.example"
SETTINGS = SupportSettings(authserv_id=OURS)
TWO_HOPS = SupportSettings(authserv_id=OURS, received_hops=2)
BELOW = SupportSettings(authserv_id=OURS, auth_results_below_received=True)
RECEIVED = "Received: from client.example by mail.garant.example; Mon, 23 Nov 2026 10:00:00 +0000"
GOOD = "dkim=pass header.d=demo.example"


def domain(
    *headers: str, sender: str | None = "anna@demo.example", settings: SupportSettings = SETTINGS
) -> str | None:
    """The domain that is authenticated for an email with these headers on top."""
    raw = "\r\n".join([*headers, "From: anna@demo.example", "", "text"]).encode()
    return authenticate_sender(parse_headers(raw)[0], sender, settings)


def results(verdict: str, server: str = OURS) -> str:
    return f"Authentication-Results: {server}; {verdict}"


@pytest.mark.parametrize(
    "verdict",
    [
        "dmarc=pass header.from=demo.example",
        "DMARC=Pass (p=reject) header.from=Demo.Example",
        "dkim=pass header.i=@demo.example",
        "dkim=pass header.d=mail.demo.example header.s=x",
        "spf=pass smtp.mailfrom=anna@demo.example",
        "spf=pass smtp.mailfrom=bounces.demo.example",
        'spf=pass smtp.mailfrom="odd name"@demo.example',
        "auth=pass smtp.auth=anna@demo.example",
        "auth=pass (cram-md5) smtp.mailfrom=anna@demo.example",
        "dkim=fail header.d=demo.example; dkim=pass header.d=demo.example",
        "spf=fail smtp.mailfrom=demo.example;\r\n dkim=pass (2048-bit key)\r\n\theader.d=demo.example",
        'dkim=pass reason="good; signature" header.d=demo.example',
        "dkim/1=pass header.d = demo.example",
        "x=y z; dkim=pass header.d=demo.example",
    ],
)
def test_our_servers_verdict_on_the_senders_domain_authenticates_the_sender(verdict: str) -> None:
    assert domain(results(verdict), RECEIVED) == "demo.example"


@pytest.mark.parametrize(
    "verdict",
    [
        "none",
        "",
        "dkim=fail header.d=demo.example",
        "dkim=pass",
        "dkim=pass header.d=evil.example",
        "dkim=pass header.d=example",
        "dkim=pass header.d=notdemo.example",
        "dkim=pass header.d=demo.example.evil.example",
        "dkim=pass header.d=evil.example (header.d=demo.example)",
        'dkim=pass reason="header.d=demo.example" header.d=evil.example',
        'dkim=fail reason="; dkim=pass header.d=demo.example" header.d=evil.example',
        r'spf=pass smtp.mailfrom="\"; dkim=pass header.d=demo.example; x=\""@evil.example',
        "dkim=pass header.d=evil.example header.d=demo.example",
        "dkim=pass header.from=demo.example",
        "dmarc=pass header.from=mail.demo.example",
        "dmarc=pass header.d=demo.example",
        "spf=pass smtp.helo=demo.example",
        "spf=softfail smtp.mailfrom=demo.example",
        "auth=pass smtp.auth=anna",
        "auth=pass smtp.auth=mallory@evil.example smtp.mailfrom=anna@demo.example",
        "iprev=pass policy.iprev=192.0.2.1",
        "arc=pass header.d=demo.example",
        "dkim=pass (header.d=demo.example",
        'dkim=pass header.d="demo.example',
        "dkim=pass header.d=demo.example )",
        "dkim.pass=header.d=demo.example",
    ],
)
def test_a_verdict_on_another_domain_or_an_unreadable_one_authenticates_nobody(verdict: str) -> None:
    assert domain(results(verdict), RECEIVED) is None


@pytest.mark.parametrize(
    "server",
    [
        "mail.garant.example.evil.example",
        "evil-mail.garant.example",
        "garant.example",
        "evil.example (mail.garant.example)",
        "evil.example mail.garant.example",
        '"evil.example; mail.garant.example"',
        "",
    ],
)
def test_another_server_is_not_believed(server: str) -> None:
    assert domain(results(GOOD, server), RECEIVED) is None


@pytest.mark.parametrize("server", [OURS.upper(), f"{OURS} 1", f'"{OURS}"', f"(a(b)c) {OURS} (v) 1"])
def test_our_server_is_believed_in_whatever_legal_form_its_name_is_written(server: str) -> None:
    assert domain(results(GOOD, server), RECEIVED) == "demo.example"


def test_results_in_our_name_below_our_received_header_were_written_by_the_sender() -> None:
    assert domain(RECEIVED, results(GOOD)) is None
    assert domain(results("none"), RECEIVED, "Received: from x by y", results(GOOD)) is None
    assert domain(results("none"), RECEIVED, "Subject: x", "", results(GOOD)) is None


def test_where_our_server_adds_its_results_below_only_those_right_below_count() -> None:
    assert domain(RECEIVED, results(GOOD), settings=BELOW) == "demo.example"
    assert (
        domain(RECEIVED, results("none", "filter.example"), results(GOOD), settings=BELOW) == "demo.example"
    )
    assert domain(RECEIVED, "X-Sender: says", results(GOOD), settings=BELOW) is None
    assert domain(RECEIVED, "Received: from x by y", results(GOOD), settings=BELOW) is None


def test_with_two_servers_of_ours_what_either_adds_counts() -> None:
    inner = "Received: from mail.garant.example by inside.garant.example with LMTP"
    assert domain(inner, results(GOOD), RECEIVED, settings=TWO_HOPS) == "demo.example"
    assert domain(inner, RECEIVED, results(GOOD), settings=TWO_HOPS) is None
    assert domain(inner, results(GOOD), RECEIVED) is None


def test_an_email_that_did_not_come_by_all_of_our_servers_is_from_nobody() -> None:
    assert domain(results(GOOD)) is None
    assert domain(results(GOOD), RECEIVED, settings=TWO_HOPS) is None


def test_without_a_name_of_our_server_or_a_single_sender_nobody_is_authenticated() -> None:
    assert domain(results(GOOD, ""), RECEIVED, settings=SupportSettings()) is None
    assert domain(results(GOOD), RECEIVED, sender=None) is None


@given(st.text(max_size=200))
def test_no_text_makes_the_parser_fail_or_believe_another_server(text: str) -> None:
    assert parse_results(text, OURS) is None or OURS in text.lower()


@given(st.text(alphabet='();"\\ =.-a', max_size=60))
def test_no_text_in_the_property_of_another_domain_is_taken_for_ours(text: str) -> None:
    verdict = f"spf=pass smtp.mailfrom={text}@evil.example"
    assert domain(results(verdict.replace("\r", "")), RECEIVED) is None
