"""An email that arrived: its contents, its digests, and whether our own mail server vouches for its
sender."""

from __future__ import annotations

from hashlib import sha256

from msgspec import Struct

from garant.events import Severity
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.address_headers import parse_addresses
from services.support.mail.reading.google_group import restore_author_headers
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.own_addresses import is_our_mailbox
from services.support.mail.reading.parse_email import ParsedEmail, digest_raw, parse_email
from services.support.mail.reading.received_emails import compress_raw_message
from services.support.mail.reading.sender_authentication import authenticate_sender
from services.support.mail.reading.severity import parse_severity
from services.support.mail.spool import Raw, spool
from services.support.settings import SupportSettings
from shared.clock import Clock


class ReceivedEmail(Struct, frozen=True):
    """A received email, with everything that is known from its bytes alone.

    - `received_at` (ms) is when our own server received the email, never what the sender says.
    - `authenticated_domain` is the sender's domain, if our server verified the sender.
    - `addressed_to_us` means that our address is in To, not only in Cc.
    - `raw_digest` covers all bytes, even our server's headers. `content_digest` detects duplicate emails.
    - `compressed` is the raw email (zlib). `unreadable` says why the email cannot be parsed.
    - `names_severity` is false if `severity` is only the default.
    - `recipients` are in To, Cc and Delivered-To.
    """

    fetched: FetchedEmail
    parsed: ParsedEmail
    received_at: int
    authenticated_domain: str | None
    severity: Severity
    addressed_to_us: bool
    raw_digest: str
    content_digest: str
    compressed: Raw
    unreadable: str | None
    names_severity: bool = False
    recipients: tuple[str, ...] = ()

    @property
    def wants_acknowledgement(self) -> bool:
        return not self.parsed.reply_unwanted and self.parsed.return_path != ""

    @property
    def sender(self) -> str:
        """The From address in lower case, or "" unless there is exactly one."""
        return (self.parsed.sender or "").lower()


def parse_received_email(fetched: FetchedEmail, settings: SupportSettings, clock: Clock) -> ReceivedEmail:
    """Parse an email from the mailbox or the SMTP server. For unparsable bytes, `unreadable` is set."""
    raw = fetched.raw
    headers, _ = parse_headers(raw)
    parsed = parse_email(
        raw, own_domain=settings.id_domain(), headers=restore_author_headers(headers, settings)
    )
    raw_digest = digest_raw(raw)
    unreadable = None
    if not raw:
        unreadable = fetched.problem or "empty"
    elif parsed.unreadable:
        unreadable = "it is not an email"
    # Without a Message-ID two emails with the same text may be two tickets: the headers that our server added
    # are different.
    content_digest = parsed.content_digest if parsed.message_id is not None else raw_digest
    if not raw:  # it could not be fetched, so nobody knows what it says
        content_digest = sha256(f"{fetched.uidvalidity}/{fetched.uid}".encode()).hexdigest()
    recipients = (*parsed.recipients, *headers.all("delivered-to")[:5])
    severity = parse_severity(parsed.subject, recipients, settings.address)
    return ReceivedEmail(
        fetched,
        parsed,
        min(fetched.received_at, clock()),
        authenticate_sender(headers, parsed.sender, settings),
        severity or settings.default_severity,
        any(is_our_mailbox(one, settings) for one in parse_addresses(headers, "to")),
        raw_digest,
        content_digest,
        spool(compress_raw_message(raw)),
        unreadable,
        severity is not None,
        recipients,
    )
