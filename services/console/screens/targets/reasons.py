"""Turns the failure reasons of agents and monitors into plain words, with advice on what to do."""

from __future__ import annotations

from shared.locales.locale import Locale
from shared.locations.monitors import (
    NEVER_CALLED,
    NO_OUTAGE_REPORTED,
    NO_SIGN_OF_LIFE,
    REPEATS_STOPPED,
    REPORTED_BY,
)

_REASONS = {
    "refused": "refused",
    "timeout": "timeout",
    "reset": "reset",
    "host unreachable": "host_unreachable",
    "network unreachable": "network_unreachable",
    "dns: ": "name",
    "tls: certificate expired": "expired",
    "tls: certificate for another name": "other_name",
    "tls: certificate self-signed": "untrusted",
    "tls: certificate issuer unknown": "untrusted",
    "tls: certificate not trusted": "untrusted",
    "tls: intermediate certificate missing": "intermediate",
    "agent: intermediate certificate not fetched": "intermediate",
    "tls: no secure renegotiation": "old_tls",
    "tls: old cipher suite": "old_tls",
    "tls: short key": "old_tls",
    "tls: ": "security",
    "status ": "status",
    "redirect loop": "redirect_loop",
    "redirect not valid": "redirect_loop",
    "redirect to a maintenance page": "maintenance",
    "redirect not followed": "not_followed",
    "body not finished": "slow_body",
    "body ": "body",
    "required text missing": "text_missing",
    "forbidden text found": "text_found",
    "bot challenge": "bot_challenge",
    "not http": "answer",
    "headers not valid": "answer",
    "http2 error": "answer",
    "closed without an answer": "answer",
    "agent: icmp not permitted": "no_ping",
    "agent: address not allowed": "not_allowed",
    "agent: dns filtered": "filtered",
    "agent: dns slow": "slow_lookup",
    "agent: no IPv6": "no_ipv6",
    "agent: dns": "resolver",
    "agent: no network": "no_network",
    "agent: no route": "no_network",
    "agent: body ": "not_searched",
    "agent: secret ": "secret",
    "agent: ca_file ": "ca_file",
    NEVER_CALLED: "never_called",
    NO_SIGN_OF_LIFE: "no_sign_of_life",
    NO_OUTAGE_REPORTED: "no_outage_reported",  # also the prefix of PRESUMED_UP
    REPEATS_STOPPED: "repeats_stopped",
    REPORTED_BY: "reported",
}
"""Maps the prefix of a reason to the suffix of its translation keys. The first match wins."""


def explain_reason(locale: Locale, reason: str) -> tuple[str, str]:
    """Returns a short label and advice for a failure `reason`. An unknown reason is its own label."""
    name = next((name for start, name in _REASONS.items() if reason.startswith(start)), None)
    if name is None:
        return reason, locale.text("advice_agent") if reason.startswith("agent: ") else ""
    if name == "status":
        name = "status_redirected" if reason.endswith("redirect") else name
        status = reason.split(" ")[1]
        # The advice for a 5xx status must not suggest that it may be normal.
        advice = "server_error" if name == "status" and status.startswith("5") else name
        return locale.text(f"reason_{name}", status=status), locale.text(f"advice_{advice}")
    return locale.text(f"reason_{name}"), locale.text(f"advice_{name}")
