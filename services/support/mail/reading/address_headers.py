"""Parse the headers that name people: From, Reply-To, To, Cc and Return-Path, in linear time."""

from __future__ import annotations

import re

from garant.email_address import InvalidAddress, normalize_address
from services.support.mail.reading.mime_parts import Headers
from shared.user_input.encoded_words import CONTROL, decode_words, sanitize_header

_QUOTED = re.compile(r'"(?:[^"\\]|\\.)*+(?:"|\\?\Z)', re.DOTALL)
_PHRASE = re.compile(r"=\?[^?\s<>]{1,60}\?[bBqQ]\?[^?\s<>,;\"()]{0,2000}\?=")
COMMENT = re.compile(r"\([^()]*\)")
_NAMED = re.compile(r"([^<>@]*+)<\s*([^<>\s]+)\s*>\s*")
_BARE = re.compile(r"\s*([^<>\s,;@]+@[^<>\s,;@]+)\s*")
_TWICE = re.compile(r"\s*([^<>\s,;@]+@[^<>\s,;@]+)\s*<\s*([^<>\s]+)\s*>\s*")
_PLACEHOLDER = re.compile("\x00(\\d+)\x00")
_FROM_MOST = 5_000
_LISTED = 50
_GROUP = re.compile(r"^[^<>@]*:")


def parse_sender(headers: Headers) -> tuple[str, str | None]:
    """The display name and the address in From, or ("", None) unless it has exactly one valid address.

    An ambiguous From is rejected, because mail programs disagree on how to read it, and support identifies
    customers by this address.
    """
    values = headers.all("from")
    if len(values) != 1 or len(values[0]) > _FROM_MOST:
        return "", None
    quoted: list[str] = []

    def replace(found: re.Match[str]) -> str:
        quoted.append(found[0])
        return f"\x00{len(quoted) - 1}\x00"

    outside = _PHRASE.sub(replace, _QUOTED.sub(replace, CONTROL.sub(" ", values[0])))
    for _ in range(5):
        outside = COMMENT.sub(" ", outside)
    name, spec = "", ""
    if found := _BARE.fullmatch(outside):
        spec = found[1]
    elif found := _NAMED.fullmatch(outside):
        name, spec = found[1], found[2]
    elif (found := _TWICE.fullmatch(outside)) and found[1].lower() == found[2].lower():
        spec = found[2]
    sender = parse_address(spec)
    if not sender:
        return "", None
    name = _PLACEHOLDER.sub(lambda number: _unquote(quoted[int(number[1])]), name)
    return sanitize_header(decode_words(name), 200), sender


def _unquote(word: str) -> str:
    return re.sub(r"\\(.)", r"\1", word[1:-1]) if word.startswith('"') else word


def parse_address(text: str) -> str | None:
    """The address in `text`, with or without angle brackets; None if there is no valid one."""
    try:
        return normalize_address(text.strip().removeprefix("<").removesuffix(">").strip())
    except InvalidAddress:
        return None


def parse_return_path(headers: Headers) -> str | None:
    """The topmost Return-Path address, "" for the null path `<>`, or None if it is missing or invalid."""
    value = headers.first("return-path")
    if value is None:
        return None
    return "" if re.fullmatch(r"<\s*>|", value) else parse_address(value[:1_000])


def parse_recipients(headers: Headers) -> tuple[str, ...]:
    """The first 50 addresses in To and Cc."""
    return parse_addresses(headers, "to", "cc")


def parse_reply_to(headers: Headers) -> tuple[str, tuple[str, ...]]:
    """The display name and the lower-case addresses in Reply-To. The name is empty unless there is exactly
    one address. If the header occurs twice, both are ignored, since one may have been added after the sender
    signed the email."""
    fields = tuple(("from", value) for name, value in headers.fields if name == "reply-to")
    if len(fields) != 1:
        return "", ()
    found = dict.fromkeys(one.lower() for one in parse_addresses(headers, "reply-to"))
    return parse_sender(Headers(fields))[0], tuple(found)


def parse_addresses(headers: Headers, *names: str) -> tuple[str, ...]:
    """The first 50 addresses in the headers `names`, including the members of address groups."""
    found: list[str] = []
    for value in (value for name in names for value in headers.all(name)):
        for piece in re.split(r"[,;]", COMMENT.sub(" ", _QUOTED.sub("", value))):
            if "@" in piece and len(found) < _LISTED and len(piece) < 1_000:
                spec = re.search(r"<([^<>]*)>", piece)
                # Scripts write "Anna Keller anna@demo.example", without brackets.
                at = parse_address(spec[1] if spec else _GROUP.sub("", piece).strip().rpartition(" ")[2])
                found += [at] if at else []
    return tuple(found)
