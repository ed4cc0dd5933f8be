"""Support as billing sees it when it has invoices emailed."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from msgspec import structs

from garant.time import HOUR
from services.billing.invoices.emails import send_next
from services.billing.invoices.undelivered import follow_deliveries
from services.support.mail.sending.bounces import Bounce
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.record_bounce import record_bounce
from services.support.mail.sending.smtp_client import Accepted
from shared.database import write_transaction
from shared.web.peer_client import PeerClient
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.invoice_documents import put
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.support.kit.basics import TOKEN, serve_api, support_database

NUMBER = "2026-000001"


class Post:
    """Billing, which has issued an invoice to a mistyped address, and support."""

    def __init__(self, billing, rules, support, url):
        self.billing, self.rules, self.support = billing, rules, support
        self.client = PeerClient(url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")

    async def exchange(self):
        while await send_next(self.billing.engine, self.client):
            pass
        await follow_deliveries(self.billing.engine, self.client)

    def in_support(self, step, *args):
        with write_transaction(self.support) as connection:
            return step(connection, *args)

    def relay(self, result):
        """The mail relay answers so to each email that waits; returns these."""
        emails = self.in_support(select_due_emails, self.billing.clock(), 10, ())
        for email in emails:
            self.in_support(record_result, email, result, self.billing.clock())
        return emails

    async def bounce(self, *earlier):
        """The relay accepts what billing has to send. Three days later it comes back, as do `earlier`."""
        await self.exchange()
        emails = [*earlier, *self.relay(Accepted("queued"))]
        await self.exchange()
        self.billing.clock.now += 72 * HOUR
        for email in emails:
            report = Bounce(None, "5.1.1", True, "no such user", (email.return_token,))
            self.in_support(record_bounce, report, self.billing.clock)
        await self.exchange()


@contextmanager
def posting(billing, folder) -> Iterator[Post]:
    (folder / "seller.yaml").write_text(SELLER)
    rules = structs.replace(RULES, seller_file=folder / "seller.yaml")
    put(billing, email="biling@muster.example")
    billing.start()
    billing.issue("2025-01-01", rules)
    with support_database("sqlite", folder) as support, serve_api(support, billing.clock) as url:
        yield Post(billing, rules, support, url)


@pytest.fixture
def post(billing, tmp_path_factory):
    with posting(billing, tmp_path_factory.mktemp("support")) as post:
        yield post
