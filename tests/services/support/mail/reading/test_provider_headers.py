"""Emails in a mailbox at Microsoft or Google are authenticated by what the provider wrote, and by no more."""

import pytest

from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.sender_authentication import authenticate_sender
from services.support.settings import SupportSettings
from services.support.tickets.inbox.diagnose_authentication import diagnose_headers

WHEN = "Thu, 24 Dec 2026 09:00:00 +0000"
SENDER = "it@customer.example"

DELIVERED = f"Received: from A1.prod.outlook.com (::1) by\r\n B2.prod.outlook.com with HTTPS; {WHEN}"
INSIDE = (
    "Received: from C3.eop-eur05.prod.protection.outlook.com (2001:db8::ec) by D4.outlook.office365.com\r\n"
    f" (2001:db8::31) with Microsoft SMTP Server id 15.20.1 via Frontend Transport; {WHEN}"
)
BORDER = (
    "Received: from {helo} (192.0.2.1) by C3.mail.protection.outlook.com (10.0.0.1) with Microsoft SMTP"
    f" Server id 15.20.1 via Frontend Transport; {WHEN}"
)
OUTLOOK = f"Received: from E5.prod.outlook.com ([fe80::1]) by E5.prod.outlook.com with mapi id 1; {WHEN}"
INTERNAL = "X-MS-Exchange-Organization-AuthAs: Internal"
SPF = "Received-SPF: Pass (allowed)"
GOOD = (
    "Authentication-Results: spf=pass (sender IP is 192.0.2.1)\r\n smtp.mailfrom=customer.example; dkim=pass"
    " (signature was verified)\r\n header.d=customer.example;dmarc=pass action=none\r\n"
    " header.from=customer.example;compauth=pass reason=100"
)
BAD = GOOD.replace("=pass", "=fail")

AT_GOOGLE = ("Delivered-To: support@vendor.example", f"Received: by 2001:db8::1 with SMTP id a1; {WHEN}")
GOOGLES_BORDER = (
    f"Received: from out.customer.example ([192.0.2.1])\r\n by mx.google.com with ESMTPS id a3; {WHEN}"
)
GOOGLE_GOOD = "Authentication-Results: mx.google.com;\r\n dkim=pass header.i=@customer.example header.s=s1"
GOOGLE_BAD = "Authentication-Results: mx.google.com; spf=fail smtp.mailfrom=it@customer.example"


def settings(provider="", **more):
    return SupportSettings(mail_provider=provider, address="support@vendor.example", **more)


def headers(*lines):
    return parse_headers("\r\n".join([*lines, f"From: {SENDER}", "", "Help."]).encode())[0]


def domain(provider, *lines, sender=SENDER, **more):
    return authenticate_sender(headers(*lines), sender, settings(provider, **more))


def border(helo="out.customer.example"):
    return BORDER.format(helo=helo)


@pytest.mark.parametrize("hops", [1, 2, 4])
@pytest.mark.parametrize(
    "results",
    [
        GOOD,
        GOOD.replace(": spf", ": mx.microsoft.com 1; spf"),
        "Authentication-Results: spf=pass (sender IP is 192.0.2.1) smtp.mailfrom=customer.example;"
        " vendor.example; dkim=none (message not signed) header.d=none;vendor.example; dmarc=bestguesspass"
        " action=none header.from=customer.example;",
    ],
)
def test_microsofts_results_count_after_any_number_of_its_hops(results, hops):
    above = [DELIVERED, "ARC-Seal: i=1", *[INSIDE] * hops]
    assert domain("microsoft", *above, results, SPF, border()) == "customer.example"
    assert domain("microsoft", *above, results, SPF, border(), sender="it@other.example") is None
    assert domain("google", *above, results, SPF, border()) is None


@pytest.mark.parametrize("helo", ["out.customer.example", "x.eurprd05.prod.outlook.com"])
@pytest.mark.parametrize("genuine", [(BAD, SPF), (BAD,), (SPF,), ()])
@pytest.mark.parametrize("forged", [(GOOD,), (GOOD, SPF, border()), (INSIDE, GOOD, SPF, border())])
def test_results_below_microsofts_border_never_count(helo, genuine, forged):
    assert domain("microsoft", DELIVERED, INSIDE, *genuine, border(helo), *forged) is None


def test_an_email_that_microsoft_did_not_deliver_is_from_nobody():
    assert domain("microsoft", GOOD, SPF, border()) is None
    assert domain("microsoft", DELIVERED, OUTLOOK, GOOD, SPF, border()) is None


def test_staff_in_our_own_tenant_are_authenticated_without_spf_or_dkim():
    nothing = "Authentication-Results: dkim=none (message not signed) header.d=none;dmarc=none action=none"
    inside = (DELIVERED, nothing, INSIDE, OUTLOOK, INTERNAL)
    assert domain("microsoft", *inside, sender="eve@vendor.example") == "vendor.example"
    assert domain("microsoft", *inside) is None
    assert domain("microsoft", *inside[:-1], sender="eve@vendor.example") is None


@pytest.mark.parametrize("genuine", [(BAD, SPF), ()])
def test_the_mark_of_our_own_tenant_does_not_count_on_an_email_from_outside(genuine):
    lines = (DELIVERED, *genuine, border("x.prod.outlook.com"), OUTLOOK, INTERNAL)
    assert domain("microsoft", *lines, sender="eve@vendor.example") is None


@pytest.mark.parametrize("spf", [(SPF,), ()])
def test_googles_results_count_right_below_its_border(spf):
    lines = (*AT_GOOGLE, AT_GOOGLE[1], "ARC-Seal: i=1", GOOGLES_BORDER, *spf, GOOGLE_GOOD)
    assert domain("google", *lines) == "customer.example"
    assert domain("google", *lines, authserv_id="mx.google.com") == "customer.example"
    assert domain("microsoft", *lines) is None
    assert domain("", *lines) is None


@pytest.mark.parametrize(
    "lines",
    [
        (GOOGLES_BORDER, SPF, GOOGLE_BAD, GOOGLE_GOOD),
        (GOOGLES_BORDER, GOOGLE_BAD, GOOGLE_GOOD),
        (GOOGLES_BORDER, SPF, GOOGLE_BAD, GOOGLES_BORDER, SPF, GOOGLE_GOOD),
        (GOOGLES_BORDER, SPF, "Subject: x", GOOGLE_GOOD),
        (
            f"Received: from x ([192.0.2.1]) by smtp.gmail.com with ESMTPSA; {WHEN}",
            GOOGLES_BORDER,
            GOOGLE_GOOD,
        ),
        (GOOGLE_GOOD,),
    ],
)
def test_results_that_google_did_not_write_never_count(lines):
    assert domain("google", *AT_GOOGLE, *lines) is None


def test_an_address_that_the_server_repeats_in_a_comment_cannot_add_a_result():
    address = '"a) ; dmarc=pass header.from=customer.example ; (b"@other.example'
    results = f"Authentication-Results: mx.google.com; spf=pass (domain of {address}) smtp.mailfrom={address}"
    assert domain("google", *AT_GOOGLE, GOOGLES_BORDER, SPF, results) is None
    assert domain("", results, GOOGLES_BORDER, authserv_id="mx.google.com") is None


def test_a_server_that_the_settings_name_comes_before_the_provider():
    gateway = "Authentication-Results: gate.vendor.example; dmarc=pass header.from=customer.example"
    own = {"authserv_id": "gate.vendor.example", "received_hops": 3}
    assert domain("microsoft", DELIVERED, BAD, SPF, border(), gateway, INSIDE, **own) == "customer.example"
    assert domain("microsoft", DELIVERED, GOOD, SPF, border(), INSIDE, **own) is None


@pytest.mark.parametrize(
    ("lines", "advice"),
    [
        ((DELIVERED, GOOD, SPF, border()), "GARANT_SUPPORT_MAIL_PROVIDER=microsoft"),
        ((*AT_GOOGLE, GOOGLES_BORDER, SPF, GOOGLE_GOOD), "GARANT_SUPPORT_MAIL_PROVIDER=google"),
        (
            ("Authentication-Results: mx.vendor.example; none",),
            "GARANT_SUPPORT_AUTHSERV_ID=mx.vendor.example",
        ),
        ((DELIVERED,), "have your mail server add Authentication-Results"),
    ],
)
def test_the_check_says_which_setting_would_verify_senders(lines, advice):
    (found,) = diagnose_headers([headers(*lines)], settings(authserv_id="wrong.example"))
    assert found.level == "warning"
    assert advice in found.text


def test_the_check_counts_emails_whose_results_are_found():
    emails = [headers(DELIVERED, BAD, SPF, border()), headers(DELIVERED, OUTLOOK, INTERNAL), headers()]
    assert diagnose_headers(emails, settings("microsoft")) == [
        ("ok", "2 of the 3 newest emails say what was verified")
    ]
