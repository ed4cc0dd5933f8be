"""Validates and normalises email addresses."""

from __future__ import annotations

import re
from urllib.parse import unquote

_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")
_ENCODED_WORD = re.compile(r"=\?[^?]+\?[bBqQ]\?")
"""Matches an encoded word (RFC 2047). In an address it is dangerous, because a mail program may decode it to
a line break followed by an injected header."""
_LOCAL = re.compile(r"[A-Za-z0-9!#$%&'*+/=?^_`{|}~.-]+")
_LABEL = re.compile(r"(?!-)[a-z0-9_-]{1,63}(?<!-)")
_MAX_LENGTH = 254


class InvalidAddress(ValueError):
    """The text is not a single valid email address. The message gives the reason, but does not quote the
    text."""


def normalize_address(text: str) -> str:
    """Returns the address in `text` with its domain in lower case and ASCII (IDNA). The part before the @ is
    not changed.

    Raises InvalidAddress unless `text` is exactly one address of at most 254 characters. Also invalid are
    control characters (even if percent-encoded), encoded words (RFC 2047), a quoted or non-ASCII local part,
    and an IP address in brackets as the domain.
    """
    text = text.strip(" ")
    if _CONTROL.search(unquote(unquote(text))) or _ENCODED_WORD.search(unquote(text)):
        raise InvalidAddress("the address contains control characters")
    if len(text) > _MAX_LENGTH:
        raise InvalidAddress(f"the address is longer than {_MAX_LENGTH} characters")
    local, at, domain = text.rpartition("@")
    if not at or not local or not domain:
        raise InvalidAddress("an address has the form name@domain")
    if not _LOCAL.fullmatch(local):
        raise InvalidAddress("the part before the @ may only have letters, digits and punctuation")
    whole = f"{local}@{_ascii_domain(domain)}"
    if len(whole) > _MAX_LENGTH:
        raise InvalidAddress(f"the address is longer than {_MAX_LENGTH} characters")
    return whole


def is_valid_address(text: str) -> bool:
    """Whether `normalize_address` accepts `text`, so that an email can be addressed to it."""
    try:
        normalize_address(text)
    except InvalidAddress:
        return False
    return True


def _ascii_domain(domain: str) -> str:
    try:
        ascii_domain = domain.encode("idna").decode().lower().removesuffix(".")
    except UnicodeError:
        raise InvalidAddress("the part after the @ is not a domain") from None
    if not all(_LABEL.fullmatch(label) for label in ascii_domain.split(".")):
        raise InvalidAddress("the part after the @ is not a domain")
    return ascii_domain


def domain_of(address: str) -> str:
    """The domain of an address, which must already be normalised."""
    return address.rpartition("@")[2]


def mailbox_key(address: str) -> str:
    """Returns a key that is equal for all spellings of one mailbox. Use it for counting, never for sending.

    In the part before the @, the key ignores letter case and any suffix after a +, as nearly all servers do.
    It also ignores dots, as Google does.
    """
    local, _, domain = address.rpartition("@")
    return f"{local.partition('+')[0].replace('.', '').lower()}@{domain}"


def domains_aligned(a: str, b: str) -> bool:
    """Whether two domains are equal, or one is a subdomain of the other.

    The parent domain must have at least two labels, so "example.com" is not aligned with "com". This is the
    relaxed alignment of DMARC (RFC 7489), without a public suffix list.
    """
    long, short = sorted((a.lower().rstrip("."), b.lower().rstrip(".")), key=len, reverse=True)
    return bool(short) and (long == short or ("." in short and long.endswith("." + short)))
