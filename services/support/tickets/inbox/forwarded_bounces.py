"""Decide whose word counts for a bounce that did not come to the email's own return address.

Relays such as SendGrid use a return address of their own, and at most forward the report. The Message-ID and
recipient in it prove little: everybody in copy knows them, and anybody can authenticate a domain. So only our
staff are believed, and the mail systems that handled the email.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from garant.email_address import domain_of, domains_aligned
from services.support.mail.reading.mime_parts import iterate_parts, parse_headers
from services.support.mail.reading.own_addresses import is_our_mailbox, is_staff
from services.support.mail.sending.bounces import Bounce, parse_bounce
from services.support.settings import SupportSettings
from services.support.tickets.inbox.received_email import ReceivedEmail

RELAYS_THAT_KEEP_BOUNCES = ("sendgrid.net", "postmarkapp.com")
"""The domains of relays that replace our return address. They may also lie behind a relay of our own."""
_MAIL_SYSTEM = re.compile(r"(mailer-daemon|postmaster|no-?reply)@")
_ATTACHED_MOST = 1_000_000


def find_bounces(email: ReceivedEmail, settings: SupportSettings) -> Iterator[tuple[Bounce, list[str]]]:
    """Yield the bounces that a received email reports, each with those of its addresses about which the
    sender is believed. Staff can forward reports as attachments, in an email that goes to nobody else."""
    raw, sender = email.fetched.raw, email.sender
    reports = [parse_bounce(raw)]
    if email.authenticated_domain is None:
        yield from ((report, []) for report in reports if report is not None)
        return
    is_only_to_us = all(is_our_mailbox(one, settings) for one in email.parsed.recipients)
    if reports[0] is None and is_staff(sender, settings) and is_only_to_us:
        attached = (one for one in iterate_parts(raw, *parse_headers(raw)) if one.kind == "message/rfc822")
        reports = [parse_bounce(one.decoded(raw, _ATTACHED_MOST)) for one in attached]
    for report in filter(None, reports):
        for bounce in (report, *report.others):
            yield bounce, [one for one in bounce.addresses if is_believed(sender, one, settings)]


def is_believed(sender: str, recipient: str, settings: SupportSettings) -> bool:
    """Whether the authenticated `sender` can report that an email to `recipient` bounced."""
    if is_staff(sender, settings) or domain_of(sender) in RELAYS_THAT_KEEP_BOUNCES:
        return True
    on_the_way = (domain_of(settings.address), settings.smtp_host, domain_of(recipient))
    is_on_the_way = any(domains_aligned(domain_of(sender), one) for one in on_the_way)
    return is_on_the_way and _MAIL_SYSTEM.match(sender) is not None
