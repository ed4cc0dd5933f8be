"""Code shared by IMAP and SMTP logins: the rule for sending a secret unencrypted, and error messages that
hide secrets and say what to change."""

from __future__ import annotations

import re
from base64 import b64decode

from garant.errors import OperatorError
from shared.security.ip_addresses import is_loopback_host

_ENCODED = re.compile(r"[A-Za-z0-9+/_.~-]{60,}={0,2}")
"""Matches a token or a base64 login, or a long part of one, that a server quotes in its answer."""

_ADVICE = (
    (
        r"authenticated but not connected",
        "give the application or the user full access to this mailbox, turn IMAP on for it, and check "
        "GARANT_SUPPORT_IMAP_USER",
    ),
    (
        r"SmtpClientAuthentication is disabled",
        "turn on Authenticated SMTP for this mailbox in Microsoft 365",
    ),
    (
        r"security defaults",
        "Microsoft's security defaults forbid SMTP logins: use another relay, or end them",
    ),
    (
        r"basic ?auth\w* ?(is )?(disabled|blocked|not supported)|application-specific password",
        "this provider does not take the account's password: remove it, and set up OAuth 2 as "
        "docs/how-to/mailbox.md says",
    ),
    (r"not enabled for IMAP|IMAP access is disabled", "turn IMAP on for this mailbox at the provider"),
)


class NotEncrypted(OperatorError):
    """The server offers no TLS, and no setting allows a login without it."""

    def __init__(self, protocol: str) -> None:
        super().__init__(
            f"it offers no STARTTLS, so we do not log in: set GARANT_SUPPORT_{protocol}_PORT to a port with "
            f"TLS, or GARANT_SUPPORT_{protocol}_TLS=none to send the secret in clear"
        )


def is_this_machine(peer: str) -> bool:
    """Whether a connection to this address stays on loopback."""
    return is_loopback_host(peer.removeprefix("::ffff:"))


def hide_secrets(text: str, password: str) -> str:
    """A server's answer without the password and without any token."""
    for word in re.findall(r"[A-Za-z0-9+/]{4,}={0,2}", text) if password else ():
        if len(word) % 4 == 0 and password.encode() in b64decode(word):  # a short login, quoted whole
            text = text.replace(word, "(hidden)")
    return _ENCODED.sub("(hidden)", text.replace(password, "(password)") if password else text)


def advise_login(answer: str, protocol: str, *, oauth: bool) -> str:
    """Advice on what to change, given a server's `answer` to a failed "IMAP" or "SMTP" login."""
    for pattern, advice in _ADVICE:
        if re.search(pattern, answer, re.IGNORECASE):
            return advice
    user = f"GARANT_SUPPORT_{protocol}_USER"
    if oauth:
        return f"check that the application may use {protocol} as {user}, and GARANT_SUPPORT_OAUTH_SCOPE"
    return f"check {user} and GARANT_SUPPORT_{protocol}_PASSWORD"
