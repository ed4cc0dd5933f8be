"""Creates the tickets of the demo's history. It calls the support service's own functions, with the clock set
to the past time of each step."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from email import policy
from email.message import EmailMessage
from email.utils import format_datetime, parseaddr
from pathlib import Path
from typing import Literal

from msgspec import Struct, convert
from sqlalchemy import Engine

from cli.local.demo.probe_history import Outage
from cli.local.mail_server import AUTHSERV_ID
from garant import events
from garant.client.author import set_author
from garant.terms import BUILT_IN, BUILT_IN_SUPPORT
from garant.time import HOUR, MINUTE, SECOND, Instant
from services.sla.projections.measures.support_hours import SupportHours
from services.support import backdate
from services.support.settings import SupportSettings
from shared.calendar import day_start, local_date
from shared.user_input.yaml_document import read_bundled

_TICKETS = Path(__file__).parent / "tickets.yaml"
_SATURDAY = 5
_CLOSED_AFTER = 20 * MINUTE
_STEP = 5 * MINUTE


class Message(Struct, frozen=True, forbid_unknown_fields=True):
    """A message in a ticket. `after` is the number of minutes since the ticket was received. `by` is the
    staff member who wrote it, or None for the customer."""

    after: int
    text: str
    by: str | None = None


class Ticket(Struct, frozen=True, forbid_unknown_fields=True, rename={"sender": "from"}):
    """A ticket in `tickets.yaml`, which says what the fields mean."""

    sender: str
    subject: str
    text: str
    days: int | None = None
    time: str = "09:00"
    open_minutes: int | None = None
    down: str | None = None
    after: int = 0
    severity: events.Severity = "moderate"
    kind: events.TicketKind = "unclassified"
    verified: bool = True
    thread: tuple[Message, ...] = ()
    work: int = 0
    state: Literal["open", "closed", "withdrawn"] = "open"


def create_tickets(
    engine: Engine,
    settings: SupportSettings,
    addresses: Mapping[str, str],
    outages: Mapping[str, Outage],
    now_ms: int,
) -> None:
    """Creates the demo's tickets, oldest first. `addresses` maps contact ids to "Name <address>"."""
    tickets = convert(read_bundled(_TICKETS), tuple[Ticket, ...])
    received = [(_received_at(ticket, outages, now_ms), ticket) for ticket in tickets]
    for received_at, ticket in sorted(received, key=lambda one: one[0]):
        sender = addresses.get(ticket.sender, ticket.sender)
        _create_ticket(engine, settings, ticket, sender, received_at)


def _received_at(ticket: Ticket, outages: Mapping[str, Outage], now_ms: int) -> int:
    if ticket.down is not None:
        return outages[ticket.down].starts_at + ticket.after * MINUTE
    if ticket.open_minutes is not None:
        return _before_open_time(now_ms, ticket.open_minutes * MINUTE)
    day = local_date(now_ms, BUILT_IN.zone) - timedelta(days=ticket.days or 0)
    day -= timedelta(days=max(0, day.weekday() - _SATURDAY + 1))  # a Friday in place of a weekend
    hours, minutes = map(int, ticket.time.split(":"))
    return day_start(day, BUILT_IN.zone) + hours * HOUR + minutes * MINUTE


def _before_open_time(now_ms: int, open_ms: int) -> int:
    """Returns the time (ms) that lies `open_ms` of support hours before `now_ms`, in 5-minute steps."""
    hours, start = SupportHours(BUILT_IN.zone, BUILT_IN_SUPPORT), now_ms
    while hours.between(start, now_ms) < open_ms:
        start -= _STEP
    return start


def _create_ticket(
    engine: Engine, settings: SupportSettings, ticket: Ticket, sender: str, received_at: int
) -> None:
    opening = _write_email(settings, ticket, sender, ticket.text, received_at)
    id = backdate.receive_email(engine, settings, opening.as_bytes(), received_at)
    if id is None:
        return  # the email is in quarantine
    last = received_at
    for message in ticket.thread:
        last = received_at + message.after * MINUTE
        if message.by is None:
            reply = _write_email(settings, ticket, sender, message.text, last, str(opening["Message-ID"]))
            backdate.receive_email(engine, settings, reply.as_bytes(), last)
        else:
            set_author(message.by)
            backdate.reply(engine, settings, id, message.text, last)
    set_author(next((one.by for one in ticket.thread if one.by), None))
    at = Instant(last + (_CLOSED_AFTER if ticket.state == "closed" else SECOND))
    backdate.finish_ticket(engine, id, ticket.kind, ticket.work, ticket.state, at)
    set_author(None)


def _write_email(
    settings: SupportSettings, ticket: Ticket, sender: str, text: str, at: int, answers: str = ""
) -> EmailMessage:
    address, (local, _, domain) = parseaddr(sender)[1], settings.address.partition("@")
    date = format_datetime(datetime.fromtimestamp(at / 1_000, UTC))
    email = EmailMessage(policy=policy.SMTP)
    email["Received"] = f"by {AUTHSERV_ID}; {date}"
    if ticket.verified:
        email["Authentication-Results"] = f"{AUTHSERV_ID}; auth=pass smtp.auth={address}"
    email["From"], email["To"] = sender, f"{local}+{ticket.severity}@{domain}"
    email["Subject"] = f"Re: {ticket.subject}" if answers else ticket.subject
    email["Date"] = date
    email["Message-ID"] = f"<{at}@{address.partition('@')[2]}>"
    email["X-Auto-Response-Suppress"] = "All"  # or an acknowledgement would go out today
    if answers:
        email["In-Reply-To"] = email["References"] = answers
    email.set_content(text)
    return email
