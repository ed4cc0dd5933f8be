"""Queues the statement emails and credit emails that billing requests. They go to the contacts who want
notifications. Billing may repeat a request any number of times without causing a second email."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import structlog
from sqlalchemy import Connection, Row, func, select

from garant.client.support.contacts import Contact, Recipient
from garant.client.support.notifications import QueuedEmails
from garant.email_address import InvalidAddress
from garant.money import format_amount
from garant.terms import ALL_WORDS_MOST
from services.support.installation.profile.store import apply_profile
from services.support.mail.sending.outbox import make_id, queue_email
from services.support.mail.writing.compose_email import AttachedFile, HeaderInjection
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.translations import email_locale
from services.support.mail.writing.write_email import vendor_values, write_email
from services.support.people.contacts.contacts import list_notified_contacts
from services.support.settings import SupportSettings
from services.support.tables import announced_credits, outgoing_emails
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.plans import read_subscription_names
from shared.calendar import local_date
from shared.database import lock_name, upsert
from shared.database.queues import is_due
from shared.locales.locale import Locale
from shared.requests.support.customer_emails import (
    AnnouncedCredit,
    CreditEmail,
    StatementCorrection,
    StatementEmail,
)
from shared.terms.credit_periods import split_credit_id

log = structlog.get_logger()

MOST_WAITING = 50
"""While this many statement and credit emails are due, no more are queued. Otherwise news of an outage would
have to wait behind a month's statements."""
_BUSY = QueuedEmails(queued=0, is_busy=True)


def queue_statement_emails(
    connection: Connection, settings: SupportSettings, statement: StatementEmail, now: int
) -> QueuedEmails:
    """Queues the statement for the contacts who read its language, in the caller's transaction."""
    if _is_busy(connection, now):
        return _BUSY
    lock_name(connection, "contacts")  # nobody may be erased while an email to them is written
    key = month = f"{statement.month:%Y-%m}"
    locale = email_locale(statement.language)
    values = {"month": locale.month(statement.month), "earlier": ""}
    if isinstance(statement, StatementCorrection):
        key, values["earlier"] = f"{month}/{statement.requested_at}", locale.day(statement.earlier_sent_on)
    file = AttachedFile(f"statement-{month}.pdf", statement.pdf)
    queued = [
        _queue(connection, settings, "statement", key, contact, values, now, (file,))
        for contact in list_notified_contacts(connection, statement.account)
        if contact.language == statement.language
    ]
    return QueuedEmails(queued=sum(queued))


def queue_credit_emails(
    connection: Connection, settings: SupportSettings, email: CreditEmail, now: int
) -> QueuedEmails:
    """Queues an email about new or changed credits, if any, for each contact, in the caller's transaction."""
    if _is_busy(connection, now):
        return _BUSY
    lock_name(connection, "contacts")
    c = announced_credits.c
    rows = connection.execute(
        select(announced_credits).where(c.credit.in_([one.credit for one in email.credits]))
    )
    told = {row.credit: row for row in rows}
    news = [one for one in email.credits if _is_news(one, told.get(one.credit))]
    contacts = list_notified_contacts(connection, email.account)
    if not news or not contacts:
        return QueuedEmails(queued=0)
    for one in news:
        upsert(connection, announced_credits, one.model_dump(include=set(c.keys())))
    key = make_id(" ".join(f"{one.credit}/{one.revision}/{one.must_be_claimed}/{one.total}" for one in news))
    if decided_at := max(one.decided_at or 0 for one in news):  # a decision can bring an earlier total back
        key = make_id(f"{key} {decided_at}")
    names = read_subscription_names(
        connection, email.account, local_date(now, local_zone(connection, settings)), email.products
    )
    queued = 0
    for contact in contacts:
        locale = email_locale(contact.language)
        last_days = [
            one.claim_until for one in news if one.must_be_claimed and one.claim_until and one.total != 0
        ]
        values = {
            "credits": [_credit_values(one, told.get(one.credit), names, locale) for one in news],
            "tax": email.tax,
            "claim_until": locale.day(min(last_days)) if last_days else "",
        }
        queued += _queue(connection, settings, "credit", key, contact, values, now)
    return QueuedEmails(queued=queued)


def _is_news(credit: AnnouncedCredit, told: Row[Any] | None) -> bool:
    is_declined = bool(credit.decided_at and credit.declined)
    if told is None:
        return not credit.only_if_told and (is_declined or credit.total != credit.approved_before)
    if credit.revision < told.revision:  # billing was restored, and books its credits again
        return False
    was_claimed = told.must_be_claimed and not credit.must_be_claimed and credit.total != 0
    return bool(was_claimed or is_declined or credit.total != told.total)


def _credit_values(
    credit: AnnouncedCredit, told: Row[Any] | None, names: Mapping[str, str], locale: Locale
) -> dict[str, Any]:
    def money(amount: int | None) -> str:
        return "" if amount is None else locale.money(format_amount(amount), credit.currency)

    words = locale.translations["credit"]
    before = credit.approved_before if told is None else told.total
    is_reinstated = told and not credit.decline_reason  # a credit that falls to 0 can still be declined
    return {
        "name": credit.names[locale.language],
        "subscription": names.get(credit.subscription, credit.subscription),
        "total": money(credit.total),
        "before": money(before) if before and credit.total not in (before, None) else "",
        "is_goodwill": split_credit_id(credit.credit)[1] == "goodwill",
        "is_withdrawn": credit.total == 0,
        "must_be_claimed": credit.must_be_claimed and credit.total != 0,
        "claim_until": locale.day(credit.claim_until) if credit.claim_until else "",
        "outcome": credit.outcome,
        "documents": locale.listing([words[kind].format(number=number) for kind, number in credit.documents]),
        "is_deducted": all(kind == "invoice" for kind, _ in credit.documents),
        "offset": money(credit.offset or None),
        "declined": money(credit.declined or None),
        "decline_reason": credit.decline_reason,
        "decision": credit.decided_at and ("declined" if credit.declined else is_reinstated and "reinstated"),
    }


def _is_busy(connection: Connection, now: int) -> bool:
    c = outgoing_emails.c
    due = c.state == "waiting", is_due(outgoing_emails, now), c.purpose.in_(("statement", "credit"))
    return connection.execute(select(func.count()).where(*due)).scalar_one() >= MOST_WAITING


def _queue(
    connection: Connection,
    settings: SupportSettings,
    purpose: str,
    key: str,
    contact: Contact,
    values: Mapping[str, Any],
    now: int,
    files: tuple[AttachedFile, ...] = (),
) -> bool:
    """Queues an email to a contact. Returns False if it was queued before or the address is invalid."""
    id = f"{purpose}/{key}/{make_id(contact.contact)}"
    settings = apply_profile(connection, settings)
    to = Recipient(contact.addresses[0], contact.name, contact.language, contact.contact)
    return bool(
        queue_notice(connection, settings, id, purpose, to, values, now, files, account=contact.account)
    )


def queue_notice(
    connection: Connection,
    settings: SupportSettings,
    id: str,
    purpose: str,
    to: Recipient,
    values: Mapping[str, Any],
    now: int,
    files: tuple[AttachedFile, ...],
    **about: Any,
) -> bool | None:
    """Queues the email of the template `purpose`. Returns whether it is new; None for an invalid address."""
    values = {"name": to.name, **vendor_values(settings), **values}
    # Terms must not be cut short.
    whole: dict[str, Any] = {"longest_value": ALL_WORDS_MOST} if purpose == "terms" else {}
    rendered = render_email(purpose, to.language, values, **whole)
    email = write_email(settings, purpose, id, to, rendered, now, attachments=files)
    try:
        return queue_email(connection, id, purpose, email, contact=to.contact, **about)
    except (InvalidAddress, HeaderInjection) as error:
        log.error("notification.invalid_address", email=id, contact=to.contact, error=str(error))
        return None
