"""Tell our own addresses, and those of our colleagues, from everybody else's."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase

from garant.email_address import domain_of
from services.support.email.reading.severity import plus_detail
from services.support.settings import SupportSettings

_PUBLIC_DOMAIN = re.compile(
    r"(gmail|googlemail|outlook|hotmail|live|yahoo|icloud|me|aol|gmx|web|bluewin|proton|protonmail|fastmail"
    r"|mailbox|posteo|ik|orange|free|libero)\.(co\.)?[a-z]+"
)
_NO_REPLY = re.compile(
    r"(^|[._+-])(no[._-]?reply|do[._-]?not[._-]?reply|ne[._-]?pas[._-]?repondre|non[._-]?rispondere"
    r"|nicht[._-]?antworten|mailer-daemon)([._+-][^@]*)?@"
)


def is_our_mailbox(address: str, settings: SupportSettings) -> bool:
    """Whether email to the address reaches this service: ours, an alias, or a return address."""
    if any(plus_detail(address, ours) is not None for ours in (settings.address, *settings.aliases)):
        return True
    return fnmatchcase(address.lower(), settings.return_address.lower())


def is_staff(address: str, settings: SupportSettings) -> bool:
    """Whether the address, in lower case, is of somebody who answers tickets."""
    return address in settings.staff or address == settings.address.lower()


def is_colleague(address: str, settings: SupportSettings) -> bool:
    """Whether the address, in lower case, is of our staff or in our own domain."""
    return is_staff(address, settings) or is_same_organization(address, settings.address)


def is_same_organization(address: str, other: str) -> bool:
    """Whether both are in one domain, and not in one where anybody can have a mailbox."""
    domain = domain_of(address)
    return domain == domain_of(other) and not is_public_domain(domain)


def is_public_domain(domain: str) -> bool:
    """Whether anybody can have a mailbox in the domain. Only the largest providers are known."""
    return bool(_PUBLIC_DOMAIN.fullmatch(domain))


def is_no_reply(address: str) -> bool:
    """Whether the address, in lower case, says that nobody reads what is sent to it."""
    return bool(_NO_REPLY.search(address))
