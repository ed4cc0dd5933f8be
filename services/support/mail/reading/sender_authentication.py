"""Find out whether an email really comes from its From address. Only the results that our own mail server
wrote into Authentication-Results headers count (RFC 8601).

Mail servers add headers at the top. Our servers wrote the headers above their last Received header, and the
sender wrote everything below. The sender's headers are never trusted, even if they name our server. Microsoft
and Google put their results elsewhere: see `provider_headers.py`.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from msgspec import Struct

from garant.email_address import domain_of, domains_aligned
from services.support.mail.reading.address_headers import parse_sender
from services.support.mail.reading.google_group import find_own_group
from services.support.mail.reading.mime_parts import Headers
from services.support.mail.reading.provider_headers import (
    AUTHSERV_IDS,
    RESULTS,
    google_group_results,
    google_results,
    is_from_own_microsoft_tenant,
    microsoft_results,
)
from services.support.settings import SupportSettings

_MOST_HEADERS = 20
_MOST_CHARACTERS = 20_000
_QUOTED = r'"(?:[^"\\]|\\.)*"'
_SERVER = re.compile(rf"\s*({_QUOTED}|[^\s;\"=/]+)(?:\s+\d+)?\s*\Z", re.DOTALL)
_PAIR = re.compile(
    rf"\s*([A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)?)(?:/\d+)?\s*=\s*((?:{_QUOTED})?[^\s;\"]*)(?=\s|\Z)", re.DOTALL
)


class AuthenticationResult(Struct, frozen=True):
    """One result in an Authentication-Results header: a method ("dkim"), its outcome ("pass") and the
    properties that were checked."""

    method: str
    result: str
    properties: dict[str, str]


def authenticate_sender(headers: Headers, sender: str | None, settings: SupportSettings) -> str | None:
    """Return the domain of `sender`, the email's only From address, if our own mail server has authenticated
    the sender, and otherwise None. `settings` say how our servers add their headers."""
    if sender is None:
        return None
    results = trusted_results(headers, settings)
    if (group := find_own_group(headers, settings)) is not None:
        return domain_of(sender) if _is_verified_through_group(headers, sender, group, results) else None
    if _is_verified(sender, results):
        return domain_of(sender)
    if provider_to_read(settings) == "microsoft" and is_from_own_microsoft_tenant(headers):
        ours = {domain_of(address) for address in (settings.address, *settings.staff)}
        return domain_of(sender) if domain_of(sender) in ours else None
    return None


def provider_to_read(settings: SupportSettings) -> str:
    """The mail provider whose authentication headers are read. It is "" if there is no provider, or if
    settings such as `authserv_id` describe a mail server of our own."""
    names_another_server = settings.authserv_id.lower() not in ("", AUTHSERV_IDS.get(settings.mail_provider))
    says_where = settings.authserv_id and (settings.received_hops > 1 or settings.auth_results_below_received)
    return "" if names_another_server or says_where else settings.mail_provider


def trusted_results(headers: Headers, settings: SupportSettings) -> list[AuthenticationResult]:
    """The authentication results that our own mail servers, or our provider's, added to an email."""
    if provider := provider_to_read(settings):
        value = google_results(headers) if provider == "google" else microsoft_results(headers)
        return list(parse_results(value or "", AUTHSERV_IDS[provider]) or ())
    if not settings.authserv_id:
        return []
    values = _trusted_headers(headers, settings.received_hops, settings.auth_results_below_received)
    return [one for value in values for one in parse_results(value, settings.authserv_id) or ()]


def parse_results(value: str, authserv_id: str) -> Sequence[AuthenticationResult] | None:
    """Parse an Authentication-Results header of the server `authserv_id`, skipping malformed results. Return
    None if the header is from another server or cannot be parsed."""
    text = _without_comments(value[:_MOST_CHARACTERS])
    parts = _split(text) if text is not None else None
    if parts is None:
        return None
    server = _SERVER.match(parts[0])
    if server is None or _unquote(server[1]).lower() != authserv_id.lower():
        return None
    return [result for part in parts[1:] if (result := _parse_result(part)) is not None]


def _trusted_headers(headers: Headers, received_hops: int, auth_results_below_received: bool) -> list[str]:
    """The Authentication-Results headers whose position proves that our own servers wrote them."""
    values, hops = [], 0
    for name, value in headers.fields:
        if hops == received_hops and not (auth_results_below_received and name == RESULTS):
            break
        if name == "received":
            hops += 1
        elif name == RESULTS:
            values.append(value.decode("utf-8", "replace"))
    # With fewer Received headers than our servers add, the email bypassed them, so no header is trusted.
    return values[:_MOST_HEADERS] if hops == received_hops else []


def _is_verified_through_group(
    headers: Headers, author: str, group: str, results: Sequence[AuthenticationResult]
) -> bool:
    """Whether the author of an email that claims to come through our Google group is verified. `results` are
    those of our own server."""
    # Only the envelope proves the group: a signed email can be sent again with more headers.
    envelope = re.compile(re.escape(group).replace("@", r"\+bnc\w+@"), re.IGNORECASE)
    is_from_group = any(
        (one.method, one.result) == ("spf", "pass")
        and envelope.fullmatch(one.properties.get("smtp.mailfrom", ""))
        for one in results
    )
    is_verified_here = _is_verified(author, results) and (is_from_group or parse_sender(headers)[1] == author)
    # The group signs everything for our domain, even an email that only pretends to be from our staff.
    if is_verified_here and not _is_verified(author, [one for one in results if _vouches_for(one, group)]):
        return True
    if (at_group := google_group_results(headers)) is None:
        return is_verified_here
    was_verified = _is_verified(author, parse_results(at_group, AUTHSERV_IDS["google"]) or ())
    return was_verified and (is_from_group or is_verified_here)


def _is_verified(sender: str, results: Sequence[AuthenticationResult]) -> bool:
    return any(one.result == "pass" and _vouches_for(one, sender) for one in results)


def _vouches_for(result: AuthenticationResult, sender: str) -> bool:
    domain, properties = domain_of(sender), result.properties
    match result.method:
        case "dmarc":
            return properties.get("header.from", "").lower() == domain
        case "dkim":
            signer = properties.get("header.d") or properties.get("header.i", "").rpartition("@")[2]
            return domains_aligned(signer, domain)
        case "spf":
            return domains_aligned(properties.get("smtp.mailfrom", "").rpartition("@")[2], domain)
        case "auth":
            # The login counts. Only if the server names no login does the envelope sender count, because the
            # server allowed that login to use it.
            user = properties.get("smtp.auth") or properties.get("smtp.mailfrom", "")
            return "@" in user and domains_aligned(user.rpartition("@")[2], domain)
    return False


def _parse_result(part: str) -> AuthenticationResult | None:
    pairs, at = [], 0
    while at < len(part.rstrip()):
        pair = _PAIR.match(part, at)
        if pair is None:
            return None
        pairs.append((pair[1].lower(), _unquote(pair[2])))
        at = pair.end()
    properties = dict(pairs[1:])
    if not pairs or "." in pairs[0][0] or len(properties) != len(pairs) - 1:
        return None  # the same property twice: which of them was verified?
    return AuthenticationResult(pairs[0][0], pairs[0][1].lower(), properties)


def _unquote(text: str) -> str:
    """Unquote a quoted string, and keep any text after it, such as the domain after a quoted local part."""
    if not text.startswith('"'):
        return text
    end = re.match(_QUOTED, text, re.DOTALL)
    if end is None:
        return text
    return re.sub(r"\\(.)", r"\1", end[0][1:-1], flags=re.DOTALL) + text[end.end() :]


def _without_comments(value: str) -> str | None:
    """Replace each comment in a header, nested or not, with a space. Return None if a comment or quote is
    never closed.

    Also return None if a comment ends inside quotes. Servers repeat the sender's address in comments, so an
    address such as `"a) ; dmarc=pass ... (b"@example.com` could forge a result.
    """
    characters: list[str] = []
    depth, quoted, at = 0, False, 0
    quoted_in_comment = False
    while at < len(value):
        one = value[at]
        if one == "\\" and (quoted or depth):
            if not depth:
                characters.append(value[at : at + 2])
            at += 2
            continue
        if quoted or (one == '"' and not depth):
            quoted = not quoted if one == '"' else quoted
            characters.append(one)
        elif one == '"':
            quoted_in_comment = not quoted_in_comment
        elif one == "(":
            depth += 1
        elif one == ")":
            if not depth or quoted_in_comment:
                return None
            depth -= 1
            if not depth:
                characters.append(" ")
        elif not depth:
            characters.append(one)
        at += 1
    return None if depth or quoted else "".join(characters)


def _split(text: str) -> list[str] | None:
    """Split the text at the semicolons outside quotes. Return None if a quote is never closed."""
    parts = re.findall(rf"(?:{_QUOTED}|[^;\"])*(?:;|\Z)", text, re.DOTALL)
    if not parts or "".join(parts) != text:
        return None
    return [part.removesuffix(";") for part in parts]
