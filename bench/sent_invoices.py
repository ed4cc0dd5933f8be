"""Measures how much support's database grows for each invoice that it sends.

Billing's code writes real PDFs for made-up customers; support's code queues their emails, records that the
relay has accepted them, and packs them. The first invoices are not counted: they take the room for emails
that are not packed yet, which later ones use again. `python -m bench.sent_invoices [INVOICES]`.
"""

from __future__ import annotations

import json
import sys
import tempfile
from base64 import b64encode
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from hashlib import sha256
from io import BytesIO
from pathlib import Path
from random import Random
from statistics import mean
from typing import Any

from msgspec import structs
from PIL import Image, ImageDraw, ImageFont
from sqlalchemy import Engine

from bench.row import DATABASES, Row
from garant.choices import Language
from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.client.support.profile import Brand
from garant.money import Amount, format_amount
from garant.time import HOUR
from services.billing.credits.balances import CreditBalance
from services.billing.customers.parties import rates_for
from services.billing.invoices.documents.document import InvoiceDocument, invoice_locale, write_invoice
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.draft import draft_invoice
from services.support.installation.profile.logo import encode_logo
from services.support.installation.profile.store import update_profile
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.outbox import get_email
from services.support.mail.sending.packed_emails import pack_next_email
from services.support.mail.sending.smtp_client import Accepted
from services.support.notifications.invoice_emails import queue_invoice_email
from services.support.settings import SupportSettings
from shared.clock import wall_clock
from shared.database import read_transaction, write_transaction
from shared.requests.support.invoice_email import InvoiceEmail
from tests.services.support.kit.basics import support_database

_AT_ONCE = 10
_NOT_COUNTED = 2 * _AT_ONCE
_ZONE, _TODAY = "Europe/Zurich", date(2026, 12, 1)
_SELLER = Seller(
    name="Beispiel Software AG", street="Bahnhofstrasse", building_number="12", postal_code="8001",
    town="Zürich", vat_number="CHE-107.787.577", accounts={"CHF": "CH4431999123000889012"},
)  # fmt: skip
_NAMES = (
    "Aebischer", "Bühler", "Caduff", "D’Angelo", "Favre", "Gyger", "Hämmerli", "Imhof", "Jacquet",
    "Kovačević", "Lüthi", "Müller", "Nguyen", "Oberholzer", "Quadri", "Rossi", "Schwyzer", "Thévenaz",
    "Uhlmann", "Vögeli", "Wyss", "Xhaka", "Yılmaz", "Zurbriggen",
)  # fmt: skip
_TRADES = ("Treuhand", "Logistik", "Bäckerei", "Immobilier", "Ingénieurs", "Trasporti", "Consulting")
_STREETS = ("{}strasse", "{}weg", "Rue {}", "Chemin de l’Étang-{}", "Via {}", "Piazza {}")
_TOWNS = (
    "Zürich", "Genève", "Basel", "Lausanne", "Bern", "Winterthur", "Luzern", "Lugano", "Biel/Bienne",
    "Neuchâtel", "Köniz", "Chur", "Yverdon-les-Bains", "Bellinzona", "Delémont", "Wädenswil",
)  # fmt: skip
_LANGUAGES: tuple[Language, ...] = ("de", "fr", "it", "en")


def measure(invoices: int = 400) -> dict[str, Any]:
    """Returns the bytes that each invoice adds. With 400 `invoices`, each language needs one new base email,
    as in a long run."""
    brand = make_brand()
    emails = list(write_invoice_emails(_NOT_COUNTED + invoices, brand))
    line = {"part": "sent-invoices", "invoices": invoices, "pdf": mean(len(one.pdf) for one in emails)}
    for kind in DATABASES:
        with tempfile.TemporaryDirectory() as folder, support_database(kind, Path(folder)) as engine:
            with write_transaction(engine) as connection:
                update_profile(connection, {"colour": brand.colour, "png": brand.png})
            before = _send(engine, emails[:_NOT_COUNTED])
            line[kind] = (_send(engine, emails[_NOT_COUNTED:]) - before) / invoices
    return line


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "sent-invoices":
        return []
    sizes = ", ".join(f"{line[kind]:,.0f} bytes on {name}" for kind, name in DATABASES.items())
    return [Row(f"A sent invoice of {line['pdf'] / 1_000:.0f} kB in support's database", sizes)]


def make_brand() -> Brand:
    """A colour, and a logo with a shaded emblem and a name, as large as logos are kept."""
    picture = Image.new("RGB", (1280, 288), "white")
    shades = (Image.radial_gradient("L"), Image.linear_gradient("L"), Image.new("L", (256, 256), 170))
    picture.paste(Image.merge("RGB", shades), (16, 16))
    ImageDraw.Draw(picture).text((300, 70), "Beispiel Software", "#0b5394", ImageFont.load_default(120))
    picture.save(upload := BytesIO(), "PNG")
    return Brand(colour="#0b5394", png=b64encode(encode_logo(upload.getvalue())).decode())


def write_invoice_emails(count: int, brand: Brand) -> Iterator[InvoiceEmail]:
    """What billing hands to support for `count` customers, the same in every run."""
    random = Random(23)
    for number in range(1, count + 1):
        invoice = structs.replace(_write_invoice(number, random), brand=brand)
        locale = invoice_locale(invoice.language, invoice.has_swiss_vat)
        credited = -sum(line.amount for line in invoice.lines if line.is_credit)
        yield InvoiceEmail(
            kind="invoice",
            number=invoice.number,
            account=invoice.account,
            to=f"{random.choice(('ap', 'finance', 'buchhaltung'))}@{random.randbytes(5).hex()}.example",
            language=invoice.language,
            total=locale.money(format_amount(invoice.total), "CHF"),
            due_on=locale.day(invoice.due_on),
            credited=locale.money(format_amount(Amount(credited)), "CHF") if credited else "",
            pdf=b64encode(render_pdf(invoice)),
        )


def _write_invoice(number: int, random: Random) -> InvoiceDocument:
    pick, between = random.choice, random.randrange
    customer = Customer(
        name=f"{pick(_NAMES)} & {pick(_NAMES)} {pick(_TRADES)} {pick(('AG', 'GmbH', 'SA', 'Sàrl'))}",
        street=pick(_STREETS).format(pick(_NAMES)),
        building_number=str(between(1, 200)),
        postal_code=str(between(1_000, 9_700)),
        town=pick(_TOWNS),
        reference=pick(("", f"PO-{between(10**6)}")),
    )
    account, subscription = f"A-{between(10**5)}", f"S-{between(10**5)}"
    credits, events = [], {}
    for day in random.sample(range(1, 30), pick((0, 1, 1, 2, 3))):
        period, amount = f"2026-11-{day:02}T{between(24):02}:{between(60):02}:00.000Z", between(100, 1_500)
        credit, value = f"{subscription}/outage/{period}", Amount(amount)
        credits.append(
            CreditBalance(account, subscription, credit, "outage", period, "CHF", value, (1,), value)
        )
        calculation = {"rule": "started-day", "down_ms": between(HOUR, 20 * HOUR), "days": [0]}
        events[credit] = {"total": format_amount(value), "calculation": calculation}
    start = _TODAY + timedelta(days=between(28))
    draft = draft_invoice(
        subscription,
        (start, start + timedelta(days=31)),
        Amount(between(5_000, 500_000)),
        "CHF",
        credits,
        (),
        round_to_5_cents=False,
        vat_rates=rates_for(_SELLER, customer),
        zone=_ZONE,
    )
    language = _LANGUAGES[number % len(_LANGUAGES)]
    return write_invoice(
        draft, f"2026-{number:06}", start, account, _SELLER, customer, language, events, _ZONE
    )


def _send(engine: Engine, emails: Sequence[InvoiceEmail]) -> int:
    """Sends the emails, checks that each reads as it was sent, and returns the database's size in bytes."""
    settings, sent, size = SupportSettings(), {}, 0
    for start in range(0, len(emails), _AT_ONCE):
        with write_transaction(engine) as connection:
            for email in emails[start : start + _AT_ONCE]:
                queue_invoice_email(connection, settings, email, wall_clock)
        with write_transaction(engine) as connection:
            for due in select_due_emails(connection, wall_clock(), _AT_ONCE, ()):
                sent[due.id] = sha256(get_email(connection, due.id).data).digest()
                record_result(connection, due, Accepted("2.0.0 Ok: queued as 4XyZ1k2Lm3z9sQ7"), wall_clock())
        while pack_next_email(engine):
            pass
        size = _read_size(engine)
    with read_transaction(engine) as connection:
        assert len(sent) == len(emails)
        assert all(sha256(get_email(connection, id).data).digest() == one for id, one in sent.items())
    return size


def _read_size(engine: Engine) -> int:
    """With indexes and free pages. PostgreSQL gets the plain VACUUM that autovacuum would run."""
    if engine.dialect.name == "sqlite":
        with read_transaction(engine) as connection:
            size = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
            return int(connection.exec_driver_sql(size).scalar_one())
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        connection.exec_driver_sql("VACUUM (TRUNCATE false) outgoing_emails")
        return int(connection.exec_driver_sql("SELECT pg_database_size(current_database())").scalar_one())


if __name__ == "__main__":
    print(json.dumps(measure(*map(int, sys.argv[1:2]))))
