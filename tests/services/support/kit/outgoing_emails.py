"""For the tests of emails that we send: examples of them, and what the outbox says of them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import date
from decimal import Decimal
from pathlib import Path

import trustme
from msgspec.structs import replace
from sqlalchemy import Connection, Engine

from garant import events
from garant.choices import Language
from garant.client.support.outbox import ListedEmail
from garant.terms import BUILT_IN, Exact, HolidayHours, Maintenance, Terms, Tier, Tiers, Week
from services.support.mail.sending.delivery import deliver_emails
from services.support.mail.sending.outbox import list_emails, queue_email
from services.support.mail.servers.options import DeliveryOptions, SmtpRelay
from services.support.mail.writing.compose_email import Email, make_message_id
from services.support.mail.writing.render_email import RenderedEmail, render_email
from services.support.notifications.template_values import terms_values
from shared.database import read_transaction, wall_clock, write_transaction
from tests.kit.mail.relay import Relay
from tests.kit.waiting import WITHIN_S
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS

EMAIL = Email(
    message_id="<reply.T-1@garant.example>",
    sender_name="Garant, Support",
    sender=OUR_ADDRESS,
    to_name='Zoë "Z" O\'Hara',
    to="zoe@demo.example",
    subject="Ihre Anfrage T-1: Störung – gemeldet",
    text="Guten Tag\n\nWir haben Ihre Meldung.\n.\n--\nGarant\n",
    date_ms=1_767_225_599_999,
    html="<p>Guten Tag</p>",
    references=("<x0@demo.example>", "<x1@demo.example>"),
    headers=(("Auto-Submitted", "auto-replied"), ("X-Ticket", "T-1")),
)


def outgoing_email(name: str, to: str = ANNA, date_ms: int = 1_700_000_000_000) -> Email:
    """An email about NAME."""
    message_id = make_message_id("test", name, "garant.example")
    return Email(message_id, "Garant", OUR_ADDRESS, "", to, f"About {name}", "Hello.", date_ms)


def queue(connection: Connection, now: int, name: str = "one", to: str = ANNA, **more: str) -> bool:
    """Queue the email about NAME with the id `test/NAME`."""
    email = outgoing_email(name, to, now)
    return queue_email(connection, f"test/{name}", "test", email, **{"contact": "anna", **more})


def queue_all(engine: Engine, *names: str) -> None:
    """Queue emails to Anna in one transaction."""
    with write_transaction(engine) as connection:
        for name in names:
            queue(connection, wall_clock(), name)


def read_outbox(engine: Engine) -> dict[str, ListedEmail]:
    """Every email in the outbox, by name."""
    with read_transaction(engine) as connection:
        return {one.id.removeprefix("test/"): one for one in list_emails(connection)}


def read_states(engine: Engine) -> dict[str, str]:
    """The state of each email."""
    return {name: email.state for name, email in read_outbox(engine).items()}


def make_certificate(certificate: Path) -> Path:
    """Make a certificate for localhost; returns its file, with the key. Whoever trusts what is written to
    `certificate` trusts it."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(certificate)
    key = certificate.with_suffix(".key")
    authority.issue_cert("localhost").private_key_and_cert_chain_pem.write_to_path(key)
    return key


SHARED_ADDRESS = DeliveryOptions(OUR_ADDRESS, poll_s=0.02)


@asynccontextmanager
async def delivering(
    engine: Engine, relay: Relay, options: DeliveryOptions = SHARED_ADDRESS
) -> AsyncIterator[None]:
    """Deliver emails for as long as the block lasts."""
    server = SmtpRelay(relay.host, relay.port, local_name="test.example", timeout_s=WITHIN_S)
    task = asyncio.create_task(deliver_emails(engine, server, options, wall_clock))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait({task})


JOURNAL = events.JournalPosition(0, 1, 0, "00")
COMMON = {
    "name": "Anna Rochat",
    "vendor": "Acme SA",
    "product": "Acme Suite",
    "support_address": "support@acme.example",
    "terms_url": "https://acme.example/terms",
}
OTHER_TERMS = replace(
    BUILT_IN,
    uptime=replace(
        BUILT_IN.uptime,
        credit=Tiers((Tier(Decimal("99.5"), Decimal("10")), Tier(Decimal("95"), Decimal("50.5")))),
        maintenance=Maintenance(excluded=True, notice_hours=48),
    ),
    outage=replace(BUILT_IN.outage, credit=Exact()),
    support=replace(
        BUILT_IN.support,
        week=Week(mon=(("08:00", "12:00"), ("13:00", "17:30")), sat=(("09:00", "12:00"),)),
        holidays=(date(2027, 8, 1), HolidayHours(date(2027, 12, 24), ())),
    ),
)


def render_terms(
    language: Language, terms: Terms = BUILT_IN, version: str = "2027", **more: str
) -> RenderedEmail:
    event = events.TermsNoticeDue("A-1", version, date(2027, 1, 1), JOURNAL)
    return render_email("terms", language, COMMON | terms_values(event, terms, language) | more)
