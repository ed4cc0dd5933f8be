"""Email addresses: checks them, and writes the same address always in the same way."""

from __future__ import annotations

import re
from urllib.parse import unquote

_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")
_ENCODED_WORD = re.compile(r"=\?[^?]+\?[bBqQ]\?")
"""Text in the encoding of headers (RFC 2047): a mail program may decode it to a line end and another
header."""
_LOCAL = re.compile(r"[A-Za-z0-9!#$%&'*+/=?^_`{|}~.-]+")
_LABEL = re.compile(r"(?!-)[a-z0-9_-]{1,63}(?<!-)")
_MAX_LENGTH = 254


class InvalidAddress(ValueError):
    """The text is not one address that can receive email; the message says why, without the address."""


def normalize_address(text: str) -> str:
    """Returns the address in `text` with its domain in lower case and ASCII (IDNA); the part before the @
    stays.

    Raises InvalidAddress where `text` is not exactly one address of at most 254 characters, holds control
    characters (also percent-encoded) or encoded words (RFC 2047), or where its local part is quoted or not
    ASCII, or its domain is an IP address.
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


def _ascii_domain(domain: str) -> str:
    try:
        ascii_domain = domain.encode("idna").decode().lower().removesuffix(".")
    except UnicodeError:
        raise InvalidAddress("the part after the @ is not a domain") from None
    if not all(_LABEL.fullmatch(label) for label in ascii_domain.split(".")):
        raise InvalidAddress("the part after the @ is not a domain")
    return ascii_domain


def domain_of(address: str) -> str:
    """The domain of a normalised address."""
    return address.rpartition("@")[2]


def mailbox_key(address: str) -> str:
    """Returns the same text for all addresses of one mailbox. It is for counting, not for sending.

    Ignores letter case and what follows a +, as nearly all servers do, and dots, as Google does for all its
    domains.
    """
    local, _, domain = address.rpartition("@")
    return f"{local.partition('+')[0].replace('.', '').lower()}@{domain}"


def domains_aligned(a: str, b: str) -> bool:
    """Whether two domains belong together (RFC 7489 relaxed, without a public suffix list): they are equal,
    or one lies under the other and that one has at least two labels."""
    long, short = sorted((a.lower().rstrip("."), b.lower().rstrip(".")), key=len, reverse=True)
    return bool(short) and (long == short or ("." in short and long.endswith("." + short)))
