"""A bounce blames the address only if the server's answer clearly does."""

import pytest

from services.support.mail.sending.bounce_causes import find_cause

REASONS = {
    "authentication": [
        "5.7.26",
        "5.7.515 550 5.7.515 Access denied",
        "5.0.0 550-5.7.26 blocked",
        "5.1.0 550 your SPF record forbids this host",
        "5.7.1 550 refused by the DMARC policy of vendor.example",
    ],
    "address": [
        "5.1.1",
        "5.1.10 550 RecipientNotFound",
        "5.0.0 550 5.1.1 <dmarc@sender.example>: gone, see https://spam.example/spf",
        "5.7.1 550 <eva@demo.example>: User unknown",
        "5.4.1 550 Recipient address rejected: Access denied",
        "5.5.0 550 mailbox unavailable",
        "5.0.0 554 This account has been disabled",
        "5.1.1 check the address before sending again",
        "5.0.0 550 Unrouteable address",
        "5.4.4 Host not found",
        "5.4.310",
        "4.0.0 Domain name not found: demo.example",
        "4.0.0 DNS Error: the domain returned Null MX",
    ],
    "full_mailbox": ["5.2.2", "5.1.1 552 over quota"],
    "other": [
        "",
        "5.0.0",
        "5.7.1 554 Recipient address rejected: Access denied",
        "5.1.1 550 Sender address rejected: User unknown",
        "5.1.8 550 account does not exist",
        "5.1.1 550 your host is blacklisted",
        "5.2.1 550 this user gets mail at too high a rate",
        "5.7.1 Your account has been disabled",
        "5.7.1 Client host unknown[192.0.2.1] rejected",
        "5.3.4 552 too large",
        "4.4.7 expired",
        "5.4.312 550 Message expired, DNS query failed",
        "4.0.0 DNS Error: lookup of demo.example responded with code SERVFAIL",
        "4.0.0 Host or domain name not found: try again",
        "4.4.3 Host or domain name not found. Name service error for name=demo.example: try again",
        "given up after five days: 450 4.1.1 User unknown",
    ],
}


@pytest.mark.parametrize(("cause", "reason"), [(cause, one) for cause in REASONS for one in REASONS[cause]])
def test_the_answer_names_the_cause(cause, reason):
    assert find_cause(reason) == cause
