"""Write an email to one person, from our address."""

from __future__ import annotations

from garant.client.support.contacts import Recipient
from garant.email_address import domains_aligned
from services.support.mail.writing.compose_email import AttachedFile, Email, make_message_id
from services.support.mail.writing.render_email import RenderedEmail
from services.support.settings import SupportSettings
from shared.user_input.encoded_words import sanitize_header

NO_AUTOMATIC_REPLIES = ("X-Auto-Response-Suppress", "DR, RN, NRN, OOF, AutoReply")
"""Asks Exchange for no receipts and no automatic replies. "All" would include NDR, which are the bounces."""
AUTOMATIC_HEADERS = (("Auto-Submitted", "auto-generated"), NO_AUTOMATIC_REPLIES)
"""The headers that mark an email as automatic, so that mail servers send no automatic reply."""


def write_email(
    settings: SupportSettings,
    purpose: str,
    key: str,
    to: Recipient,
    rendered: RenderedEmail,
    now: int,
    *,
    sender_name: str = "",
    references: tuple[str, ...] = (),
    headers: tuple[tuple[str, str], ...] = AUTOMATIC_HEADERS,
    attachments: tuple[AttachedFile, ...] = (),
) -> Email:
    """Build an email from our support address, dated `now` (ms). Its Message-ID is derived from `purpose` and
    `key`. `sender_name` defaults to the sender name in the settings."""
    if domains_aligned(settings.smtp_host, "postmarkapp.com"):
        headers += (("X-PM-KeepID", "true"),)  # or Postmark replaces the Message-ID, which bounces quote
    return Email(
        message_id=make_message_id(purpose, key, settings.id_domain()),
        sender_name=sanitize_header(sender_name or settings.sender_name),
        sender=settings.address,
        to_name=sanitize_header(to.name, 100),
        to=to.address,
        subject=rendered.subject,
        text=rendered.text,
        html=rendered.html,
        date_ms=now,
        references=references,
        headers=headers,
        attachments=attachments,
    )


def vendor_values(settings: SupportSettings) -> dict[str, str]:
    values = settings.model_dump(include={"vendor", "product", "terms_url", "portal_url"})
    return values | {"support_address": settings.address}
