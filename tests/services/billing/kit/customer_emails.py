"""Billing and support together, with the emails that customers get."""

from email import message_from_bytes, policy

import pytest
from sqlalchemy import select

from garant.client.support.contacts import Contact
from garant.time import MINUTE
from services.billing.customers.email_switches import set_switch
from services.billing.statements.emails import jobs as sender
from services.support.people.contacts.contacts import put_contact
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from tests.services.billing.kit.basics import DEFAULT_RULES
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.statement_services import statement_services
from tests.services.sla.kit.story import started

CONTACTS = (
    Contact("C-1", "A-1", ("anna@customer.example",), "Anna", "en"),
    Contact("C-2", "B-1", ("carla@other.example",), "Carla", "de"),
    Contact("C-3", "A-1", ("quiet@customer.example",), "Quiet", "fr", notifications=False),
)
NOVEMBER = "S-1/uptime/2026-11"


class Post:
    """A-1 has S-1 since 1 November 2026, and both emails are off."""

    def __init__(self, services):
        self.services, self.billing, self._seen = services, services.billing, set()
        self.switch(statements=False, credits=False)
        services.subscribe(started())
        for one in CONTACTS:
            self.add(one)

    def add(self, contact):
        self.services.in_support(put_contact, contact, self.billing.clock)

    def in_billing(self, step, *args):
        with write_transaction(self.billing.engine) as connection:
            step(connection, *args)

    def switch(self, **kinds):
        for kind, is_on in kinds.items():
            self.in_billing(set_switch, kind, is_on, self.billing.clock())

    def close_november(self):
        self.services.story.observe("2026-11-01 00:00", "2026-12-01 00:00")
        self.services.pass_time("2026-12-01 07:00")

    def stored(self):
        query = select(outgoing_emails).where(outgoing_emails.c.purpose.in_(("statement", "credit")))
        return self.services.in_support(lambda connection: connection.execute(query).all())

    async def send(self, after_minutes=10, rules=DEFAULT_RULES):
        """The new emails, by contact."""
        billing = self.billing
        billing.clock.now += after_minutes * MINUTE
        await sender.send_due_emails(
            billing.engine, rules, self.services.sources, billing.clock, lambda: None
        )
        new = [one for one in self.stored() if one.id not in self._seen]
        self._seen |= {one.id for one in new}
        assert len({one.contact for one in new}) == len(new)
        return {one.contact: message_from_bytes(one.data, policy=policy.default) for one in new}

    async def text(self):
        """Of the one new email."""
        (email,) = (await self.send()).values()
        return words(email)


def words(email):
    return " ".join(f"{email['Subject']} {email.get_body('plain').get_content()}".split())


def attached(email):
    (file,) = email.iter_attachments()
    return text_of(file.get_content())


@pytest.fixture
def post(billing, tmp_path_factory, monkeypatch):
    monkeypatch.setattr(sender, "_LONGEST_REST_S", 0)
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        yield Post(services)
