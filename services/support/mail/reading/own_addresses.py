"""Recognise our own addresses, our colleagues' addresses, public domains and no-reply addresses."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase

from garant.email_address import domain_of
from services.support.mail.reading.severity import plus_detail
from services.support.settings import SupportSettings

_PUBLIC_DOMAIN = re.compile(
    r"(gmail|googlemail|outlook|hotmail|live|yahoo|icloud|me|aol|gmx|web|bluewin|proton|protonmail|fastmail"
    r"|mailbox|posteo|ik|orange|free|libero)\.(com?\.)?[a-z]+"
    # These names are providers only under one top-level domain: aon.at is one, but aon.com is an insurer.
    r"|(sunrise|hispeed|bluemail|swissonline|quickline|green|vtxnet|netplus|citycable)\.ch"
    r"|(t-online|magenta|freenet|arcor|vodafonemail|kabelmail|unitybox|online|mail|email|ewetel)\.de"
    r"|(aon|chello|inode|utanet|kabsi|liwest|drei)\.at|(wanadoo|sfr|neuf|bbox|numericable|club-internet)\.fr"
    r"|(virgilio|alice|tin|tim|tiscali|fastwebnet|inwind|iol|email|pec|legalmail)\.it|(shaw|sympatico)\.ca"
    r"|(msn|ymail|rocketmail|mac|mail|zohomail|tuta|tutanota|hey|etik|ikmail|btinternet|sky|virginmedia"
    r"|ntlworld|rogers|bigpond)\.com|(a1|laposte|comcast|verizon|att|sbcglobal|bellsouth|cox|charter"
    r"|earthlink|talktalk|telus|eircom)\.net|pm\.me|(optusnet\.com|bigpond\.net)\.au|xtra\.co\.nz"
)
_NO_REPLY = re.compile(
    r"(^|[._+-])(no[._-]?reply|do[._-]?not[._-]?reply|ne[._-]?pas[._-]?repondre|non[._-]?rispondere"
    r"|nicht[._-]?antworten|mailer-daemon)([._+-][^@]*)?@"
)


def is_our_mailbox(address: str, settings: SupportSettings) -> bool:
    """Whether `address` delivers to this service, as the support address, an alias or a return address."""
    if any(plus_detail(address, ours) is not None for ours in (settings.address, *settings.aliases)):
        return True
    return fnmatchcase(address.lower(), settings.return_address.lower())


def is_staff(address: str, settings: SupportSettings) -> bool:
    """Whether the lower-case `address` is the support address, or belongs to somebody who answers tickets."""
    return address in settings.staff or address == settings.address.lower()


def is_colleague(address: str, settings: SupportSettings) -> bool:
    """Whether the lower-case `address` belongs to our staff, or is in our own domain."""
    return is_staff(address, settings) or is_same_organization(address, settings.address)


def is_same_organization(address: str, other: str) -> bool:
    """Whether two addresses have the same domain, and that domain is not a public email provider's."""
    domain = domain_of(address)
    return domain == domain_of(other) and not is_public_domain(domain)


def is_public_domain(domain: str) -> bool:
    """Whether the domain belongs to a public email provider, such as Gmail. Only common ones are known."""
    return bool(_PUBLIC_DOMAIN.fullmatch(domain))


def is_no_reply(address: str) -> bool:
    """Whether the lower-case `address` is a no-reply address, such as noreply@ or mailer-daemon@."""
    return bool(_NO_REPLY.search(address))
