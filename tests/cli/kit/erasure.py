"""A person who is stored in every service, and the search for what is left of them."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from msgspec import structs
from sqlalchemy import Engine, insert, select, update

from garant.client import BILLING
from services.billing import tables as billing_tables
from services.billing.api import build_api as build_billing_api
from services.billing.imports.contact_queue import queue_contacts
from services.status import tables as status_tables
from services.status.api import build_api as build_status_api
from services.status.page.content.config import load
from services.status.page.subscribers.subscriptions import Limits, request_subscription
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE
from services.support import tables as support_tables
from services.support.api import build_api as build_support_api
from services.support.mail.sending.outbox import queue_email
from services.support.mail.sending.packed_emails import pack_next_email, read_emails
from services.support.settings import SupportSettings
from shared.database import read_transaction, write_transaction
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.status.kit.basics import subscribe
from tests.services.support.kit.basics import support_database
from tests.services.support.kit.outgoing_emails import EMAIL

CLOCK = SetClock()
ADDRESS, OTHER = "eva@example.ch", "geneva@example.ch"
Engines = dict[str, Engine]


@contextmanager
def away(service: str) -> Iterator[None]:
    with socket.socket() as closed, pytest.MonkeyPatch.context() as environment:
        closed.bind(("127.0.0.1", 0))
        environment.setenv(f"GARANT_{service}_URL", f"http://127.0.0.1:{closed.getsockname()[1]}")
        yield


@pytest.fixture
def engines(request: pytest.FixtureRequest, tmp_path: Path, clean_environment: object) -> Iterator[Engines]:
    """Eva is a contact, a subscriber and a billing address, and has got emails as each. So has `OTHER`."""
    kind = getattr(request, "param", "sqlite")
    with ExitStack() as stack:
        stack.enter_context(away("SLA"))
        support = stack.enter_context(support_database(kind, tmp_path))
        billing = stack.enter_context(billing_database(kind, tmp_path))
        status = stack.enter_context(migrated_database(kind, tmp_path, DATABASE))
        apis = {
            "support": build_support_api(support, SupportSettings(), TOKEN, CLOCK, list, list),
            "billing": build_billing_api(billing, RULES, TOKEN, CLOCK, list, list),
            "status": build_status_api(status, TOKEN, CLOCK, lambda: load(None), AddressRules(), list, list),
        }
        for name, api in apis.items():
            stack.enter_context(serve_api(api, name))
        for number, address in enumerate((ADDRESS.capitalize(), OTHER), 1):
            garant(f"contact put C-{number} --account A-{number} --address {address}")
            BILLING.put(f"/customers/A-{number}", {"name": f"Firm {number}", "email": address})
            subscribe(status, address, None, CLOCK())
            with write_transaction(status) as connection:
                request_subscription(connection, address, "de", None, lambda _: {}, Limits(), CLOCK)
            with write_transaction(billing) as connection:
                queue_contacts(connection, [{"account": f"A-{number}", "address": address}], CLOCK)
                email = {"number": str(number), "recipient": address, "queued_at": 1}
                connection.execute(insert(billing_tables.invoice_emails).values(email))
            with write_transaction(support) as connection:
                for purpose, contact in (("invoice", "invoices-A"), ("status-incident", "status-s")):
                    id = f"{purpose}/{number}"
                    sent = structs.replace(EMAIL, to=address, message_id=f"<{id}@garant.example>")
                    queue_email(connection, id, purpose, sent, contact=f"{contact}{number}")
                connection.execute(update(support_tables.outgoing_emails).values(state="accepted"))
        while pack_next_email(support):
            pass
        yield {"support": support, "billing": billing, "status": status}


def find(engines: Engines, address: str) -> set[str]:
    """The tables of all three databases that hold the address, also in a packed email."""
    found = set()
    for name, tables in (("support", support_tables), ("billing", billing_tables), ("status", status_tables)):
        with read_transaction(engines[name]) as connection:
            for table in tables.metadata.sorted_tables:
                is_outbox = table is support_tables.outgoing_emails
                rows = list(
                    map(tuple, read_emails(connection) if is_outbox else connection.execute(select(table)))
                )
                if address in str(rows).lower().replace(OTHER if address != OTHER else "\0", ""):
                    found.add(table.name)
    return found


EVERYWHERE = {
    *("addresses", "outgoing_emails", "subscribers", "subscription_requests"),
    *("customers", "invoice_emails", "contact_handovers"),
}
