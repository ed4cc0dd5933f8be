"""The wording of the email to staff about new tickets and replies. This module does no I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from msgspec import Struct
from sqlalchemy import Row

from garant.client.support.staff_alerts import MAX_LISTED
from services.support.mail.reading.severity import SEVERITIES
from shared.alerts.wording import AlertText, name_customer, name_origin
from shared.locales.locale import Locale

_IDS_IN_TITLE = 3


class News(Struct, frozen=True):
    """A new ticket, or a customer's reply in it. `ticket` is a row of `tickets`."""

    ticket: Row[Any]
    is_reply: bool

    @property
    def is_urgent(self) -> bool:
        """Whether it is a new ticket with the highest severity."""
        return self.ticket.severity == "down" and not self.is_reply

    @property
    def due_at(self) -> int | None:
        """When the first response is due (ms); None if it was given, or none is promised."""
        return self.ticket.due_at if self.ticket.responded_at is None else None


def sort_by_urgency(news: Sequence[News]) -> list[News]:
    """Sorts news by severity, highest first, and within a severity by the earliest deadline."""
    return sorted(
        news,
        key=lambda one: (
            SEVERITIES.index(one.ticket.severity),
            not one.due_at,
            one.due_at,
            one.ticket.number,
        ),
    )


def describe_news(
    news: Sequence[News],
    customers: Mapping[str, str],
    severities: Mapping[str, str],
    zone: str,
    locale: Locale,
    console_url: str,
) -> AlertText:
    """Writes the email's text about `news`, listing at most `MAX_LISTED` tickets. `customers` and
    `severities` map accounts and severities to their names."""
    text, first = locale.text, news[0].ticket
    if len(news) == 1:
        key = "new_reply" if news[0].is_reply else "ticket" if news[0].is_urgent else "new_ticket"
        origin = name_origin(first.account, customers, locale)
        about = first.subject or severities[first.severity]
        title = text(key, ticket=first.ticket, origin=origin, about=about)
        values = {
            "customer": name_customer(first.account, customers, locale),
            "subject": first.subject,
            "severity": severities[first.severity],
            "response_due": (due_at := news[0].due_at) and locale.instant(due_at, zone),
        }
        rows = [(text(label), value) for label, value in values.items() if value]
        return AlertText(title, rows, _path(first), text("console"))
    rows = []
    for one in news[:MAX_LISTED]:
        row, kind = one.ticket, text("is_new_reply" if one.is_reply else "is_new_ticket")
        subject = text("quoted", text=row.subject) if row.subject else text("no_subject")
        what = f"{kind} {name_origin(row.account, customers, locale)}{text('colon')}{subject}."
        deadline = text("respond_by", due=locale.instant(one.due_at, zone)) if one.due_at else ""
        link = console_url and console_url + _path(row)
        rows.append((row.ticket, f"{what} {severities[row.severity]}. {deadline} {link}"))
    if len(news) > MAX_LISTED:
        rows.append((text("not_listed"), locale.number(len(news) - MAX_LISTED)))
    ids = [one.ticket.ticket for one in news[:_IDS_IN_TITLE]]
    if len(news) > len(ids):
        ids.append(text("more", n=locale.number(len(news) - len(ids))))
    replies = sum(one.is_reply for one in news)
    key = "new_replies" if replies == len(news) else "new_tickets_and_replies" if replies else "new_tickets"
    title = text(key, names=locale.listing(ids))
    if any(one.is_urgent for one in news):
        title = text("condition_urgent", sentence=title)
    return AlertText(title, rows, "/tickets", text("console"))


def _path(ticket: Row[Any]) -> str:
    return f"/tickets/{quote(ticket.ticket, safe='')}"
