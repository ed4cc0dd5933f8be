"""The published connection settings and sending limits of Microsoft 365 and Google Workspace."""

from __future__ import annotations

from msgspec import Struct


class MailProvider(Struct, frozen=True):
    """A mail provider's hosts, OAuth settings and limits. `token_url` may contain `{tenant}`. `scope` is for
    an application that logs in as itself, and `refresh_scope` for a refresh token. The relay accepts
    `connections` emails at once, and `per_day` and `per_minute` emails from one mailbox (0 for no limit)."""

    imap_host: str
    smtp_host: str
    token_url: str
    scope: str
    refresh_scope: str
    connections: int
    per_day: int = 0
    per_minute: int = 0


FREE_GMAIL_PER_DAY = 500

PROVIDERS = {
    "microsoft": MailProvider(
        "outlook.office365.com",
        "smtp.office365.com",
        "https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token",
        "https://outlook.office365.com/.default",
        "https://outlook.office.com/IMAP.AccessAsUser.All "
        "https://outlook.office.com/SMTP.Send offline_access",
        connections=3,
        per_day=10_000,
        per_minute=30,
    ),
    "google": MailProvider(
        "imap.gmail.com",
        "smtp.gmail.com",
        "https://oauth2.googleapis.com/token",
        "https://mail.google.com/",
        "",
        connections=4,
        per_day=2_000,
    ),
}


def find_relay_provider(smtp_host: str) -> MailProvider | None:
    """Recognises a known mail provider by its SMTP host alone. Returns None for any other host."""
    return next((one for one in PROVIDERS.values() if one.smtp_host == smtp_host.lower()), None)
