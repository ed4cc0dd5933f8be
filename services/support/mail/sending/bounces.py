"""Recognise bounces: delivery reports (RFC 3464), and the free-text notices that some mail servers send.

Anybody can forge a bounce, so the text that it quotes proves nothing. But each email that we send has its own
return address, known only to the mail servers that handled it. Any bounce to that address is about that
email, whatever its format. For a bounce that arrives another way, see `inbox/forwarded_bounces.py`.
"""

from __future__ import annotations

import contextlib
import re
import secrets
from email.utils import mktime_tz, parsedate_tz

from msgspec import Struct
from msgspec.structs import replace

from garant.time import SECOND
from services.support.mail.reading.address_headers import parse_return_path, parse_sender
from services.support.mail.reading.automatic_email import FAILED, detect_automatic_email, reports_failure
from services.support.mail.reading.body_text import find_body_text
from services.support.mail.reading.mime_parts import Headers, Part, iterate_parts, parse_headers
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.spool import Raw
from shared.user_input.encoded_words import sanitize_header

_TOKEN = re.compile(r"(?<![0-9a-z])r[0-9a-f]{20}(?![0-9a-z])")
_ARRIVED_AT = ("to", "delivered-to", "x-original-to", "envelope-to", "x-envelope-to")
_RECEIVED_FOR = re.compile(r"\bfor\s+(\S+)")
_TOKENS_MOST = 20
_OTHERS_MOST = 50
_ID = re.compile(rb"^[ \t>]*Message-I[Dd]:\s*(<[!-;=?-~]{1,250}>)", re.MULTILINE | re.IGNORECASE)
_STATUS = re.compile(r"\b([245])\.(\d{1,3})\.(\d{1,3})\b")
_CODE = re.compile(r"\b(5[0-5]\d|4[2-5]\d)[ -]")
_DELAYED = re.compile(
    r"delayed|still (being )?(trying|retr)|will (be )?(retr|keep trying|continue)|warning (message )?only"
    r"|for (the )?(past|last) \d+ hours|not yet been deliver",
    re.IGNORECASE,
)
_QUOTES = re.compile(r"^[ \t>]*(received|return-path|message-id):", re.IGNORECASE | re.MULTILINE)
_ADDRESS = re.compile(r"[a-z0-9][a-z0-9._%+'=-]{0,63}@[a-z0-9.-]{1,253}(?<!\.)")
_REPORT_MOST = 65_536
_QUOTED_MOST = 262_144


class Bounce(Struct, frozen=True):
    """A parsed bounce.

    `message_id` is our email's Message-ID as the bounce quotes it, in angle brackets. `status` is an RFC 3463
    code. `permanent` is False for a delay: the email may still arrive. `tokens` come from the return
    addresses that received the bounce. `addresses` are the addresses that the report names, in lower case.
    `sent_by` (ms) is the latest time at which we can have sent the email, if the report has a date. `others`
    are the same report's bounces of further recipients.
    """

    message_id: str | None
    status: str
    permanent: bool
    diagnostic: str
    tokens: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()
    sent_by: int | None = None
    others: tuple[Bounce, ...] = ()


def new_return_token() -> str:
    """Make the random token that makes one email's return address unique. Nobody can guess the token, and
    mail servers do not alter it."""
    return "r" + secrets.token_hex(10)


def parse_bounce(raw: Raw) -> Bounce | None:
    """Parse an email as a bounce. Return None if it is not a bounce, or does not say which email bounced."""
    headers, body = parse_headers(raw)
    machine = detect_automatic_email(headers, parse_sender(headers)[1], parse_return_path(headers))
    tokens = _find_tokens(headers)
    if not tokens and (machine is None or machine[0] != "bounce"):
        return None
    parts = list(iterate_parts(raw, headers, body))
    message_id = next((id for part in parts if (id := _quoted_message_id(raw, part))), None)
    message_id = message_id or _find_message_id(raw[body : body + _QUOTED_MOST])
    if message_id is None and not tokens:
        return None
    about = Bounce(message_id, "", True, "", tokens, sent_by=_parse_date(headers.first("date")))
    reports: list[Bounce] = []
    for part in parts:
        if part.kind.endswith("delivery-status"):
            reports += _parse_delivery_status(part.decoded(raw, _REPORT_MOST)[:_REPORT_MOST], about)
    if not reports:
        reports = _parse_free_text(raw[: body + _QUOTED_MOST], headers, about, machine)
    undelivered = sorted((one for one in reports if one.status[0] != "2"), key=lambda one: not one.permanent)
    return replace(undelivered[0], others=tuple(undelivered[1:_OTHERS_MOST])) if undelivered else None


def _parse_date(text: str | None) -> int | None:
    with contextlib.suppress(ValueError, OverflowError):
        if parsed := parsedate_tz((text or "")[:100]):
            return mktime_tz(parsed) * SECOND
    return None


def _find_tokens(headers: Headers) -> tuple[str, ...]:
    """The return tokens in the email's recipient addresses, from To and from the headers that servers add."""
    addresses = [value for name in _ARRIVED_AT for value in headers.all(name)]
    addresses += [found for value in headers.all("received") for found in _RECEIVED_FOR.findall(value)]
    return tuple(dict.fromkeys(_TOKEN.findall(" ".join(addresses).lower())))[:_TOKENS_MOST]


def _parse_delivery_status(report: bytes, about: Bounce) -> list[Bounce]:
    """Parse a delivery report (RFC 3464) into one Bounce for each recipient. A status that begins with 2
    means that the recipient got the email."""
    bounces = []
    for block in re.split(rb"\r?\n[ \t]*\r?\n", report)[:200]:
        fields, _ = parse_headers(block.strip() + b"\n\n")
        about = replace(about, sent_by=_parse_date(fields.first("arrival-date")) or about.sent_by)
        action = (fields.first("action") or "").lower()
        if not action:
            continue
        kind = "2" if action.startswith(("deliver", "relay", "expand")) else "4" if "delay" in action else "5"
        status = _STATUS.search(fields.first("status") or "")
        diagnostic = (fields.first("diagnostic-code") or "").partition(";")
        bounces.append(
            replace(
                about,
                status=status[0] if status and "2" not in (kind, status[1]) else f"{kind}.0.0",
                permanent=kind == "5",
                diagnostic=sanitize_header(diagnostic[2] or diagnostic[0], 300),
                addresses=_find_addresses(*fields.all("original-recipient"), *fields.all("final-recipient")),
            )
        )
    return bounces


def _find_addresses(*texts: str) -> tuple[str, ...]:
    return tuple(_ADDRESS.findall(" ".join(texts)[:_REPORT_MOST].lower()))


def _quoted_message_id(raw: Raw, part: Part) -> str | None:
    """The Message-ID of the bounced email, if `part` is an attached copy of that email or its headers."""
    if part.kind not in ("message/rfc822", "text/rfc822-headers", "message/global", "message/global-headers"):
        return None
    return _find_message_id(part.decoded(raw, _QUOTED_MOST))


def _find_message_id(text: bytes) -> str | None:
    found = _ID.search(text)
    return found[1].decode() if found else None


def _parse_free_text(
    raw: Raw, headers: Headers, about: Bounce, machine: tuple[str, str] | None
) -> list[Bounce]:
    """Parse a bounce that follows no standard. Our return address gets more than bounces: automatic replies,
    and replies from people whose mail program ignores Reply-To. So an email counts as a bounce only if a mail
    system wrote it or it reports a failure."""
    kind, because = machine or ("", "")
    is_from_exim = headers.first("x-failed-recipients") is not None
    if kind in ("auto-reply", "report") and not is_from_exim:
        return []
    email, own_words = (
        parse_email(raw),
        find_body_text(raw, *parse_headers(raw), _QUOTED_MOST, with_emails=False),
    )
    text = _QUOTES.split(own_words, maxsplit=1)[0]  # without what it quotes of our email
    status, code = _STATUS.search(text), _CODE.search(text)
    is_from_system = kind == "bounce" and because != "Return-Path"
    is_failure = reports_failure(email.subject) or (kind and (status or FAILED.search(text)))
    if not (is_from_system or is_from_exim or is_failure):
        return []
    # Whatever the code: servers that give up after days of delays give the code of a delay.
    permanent = not _DELAYED.search(f"{email.subject}\n{text}")
    if status and status[1] != "2":
        enhanced_code = status[0]
    else:
        enhanced_code = f"{code[1][0]}.0.0" if code else "5.0.0" if permanent else "4.0.0"
    line = next((line for line in text.splitlines() if _STATUS.search(line) or _CODE.search(line)), "")
    diagnostic = sanitize_header(line, 300)
    about = replace(about, addresses=_find_addresses(*headers.all("x-failed-recipients"), text))
    return [replace(about, status=enhanced_code, permanent=permanent, diagnostic=diagnostic)]
