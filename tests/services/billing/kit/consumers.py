"""Billing with an upserting connector, and the two kinds of program that the manual describes."""

from msgspec import structs

from garant.events import CreditApproved
from garant.money import Amount, format_amount
from garant.time import HOUR
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.write_offs import list_to_write_off, write_off_credits
from services.billing.restore.transfers import restore_transfers
from services.billing.transfers.connectors.connector import SystemUnreachable
from services.billing.transfers.connectors.upserting import Upserting
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from shared.calendar import local_date
from tests.services.billing.kit.basics import RULES, credit
from tests.services.billing.kit.restores import Restorable

CREDITS_ONLY = structs.replace(RULES, credits_only=True)


class Vendor(Restorable):
    """Billing where another system invoices. `system` is a connector that upserts, or None."""

    def __init__(self, billing, system=None):
        super().__init__(billing.engine, billing.clock, CREDITS_ONLY)
        self.system, self.totals, self.dated = system, {}, {}
        self.date_document = lambda _: None
        self.restart()

    def restart(self):
        self.connector = self.system and Upserting(self.system)

    def grant(self, total, period="2025-11", subscription="S-1", **restrictions):
        """Revises a credit to `total` hundredths."""
        revision, before = self.totals.get((subscription, period), (0, 0))
        if total != before:
            self.totals[subscription, period] = revision + 1, total
            amounts = {"amount": format_amount(total - before), "total": format_amount(total)}
            of_credit = {"revision": revision + 1, "period": period, "subscription": subscription}
            self.book(credit(**amounts, **of_credit, **restrictions))

    def work(self, rounds=2, pause=HOUR):
        """Does the rounds of the service."""
        for _ in range(rounds):
            self.clock.now += pause
            due = self.read(list_to_write_off, self.rules, local_date(self.clock(), RULES.zone))
            write_off_credits(self.engine, due, self.rules, self.clock)
            plan_transfers(self.engine, self.clock, upserts=self.system is not None)
            if self.connector:
                transfer_credits(self.engine, self.connector, RULES.zone, self.clock, quiet_minutes=15)

    def dump(self):
        super().dump()
        self.first_lost = len(self.published()) + 1

    def restore(self):
        super().restore()
        restore_transfers(self.engine, self.first_lost, 30_000, self.clock, upserts=True)
        self.restart()

    def report(self, credit, amount, key, document):
        """Settles a credit. `dated` keeps each document's date and what it deducts."""
        of_credit = credit.split("/")[0], credit, Amount(amount), key, "deducted", self.clock
        day = self.date_document(document)
        is_new = settle_credit(self.engine, *of_credit, document=document, document_date=day)
        self.dated[key] = day or local_date(self.clock(), RULES.zone), amount
        return is_new


class UpsertingConsumer:
    """It upserts a line by its reference until it is invoiced, then freezes it and settles its amount."""

    name = "kafka"

    def __init__(self):
        self.lines, self.invoiced, self.settled, self.received = {}, {}, set(), []
        self.loses_answers = False

    def find(self, _):
        return []

    def put_on_next_invoice(self, line, _=None):
        self.received.append(line)
        if line.reference not in self.invoiced:
            self.lines[line.reference] = line
        if self.loses_answers:
            raise SystemUnreachable("no answer")

    issue_credit_note = put_on_next_invoice

    def waiting(self):
        return {reference: line.amount for reference, line in self.lines.items() if line.amount}

    def invoice(self, room=None):
        """Issues an invoice that deducts up to `room` hundredths of each line."""
        document = f"INV-{len(self.invoiced)}"
        for reference, amount in self.waiting().items():
            self.invoiced[reference] = self.lines.pop(reference).credit, min(amount, room or amount), document

    def settle(self, vendor):
        for reference, (id, amount, document) in self.invoiced.items():
            if reference not in self.settled:
                vendor.report(id, amount, reference, document)
                self.settled.add(reference)

    def deducted(self):
        return sum(amount for _, amount, _ in self.invoiced.values())


class TotalsConsumer:
    """It adds a row for each change of an approved total on billing.credits, and reports each row."""

    def __init__(self):
        self.invoiced, self.reported, self.seen = [], 0, 0

    def invoice(self, vendor):
        events = [one.event for one in vendor.published()[self.seen :]]
        self.seen += len(events)
        changes = (one for one in events if isinstance(one, CreditApproved) and one.amount)
        self.invoiced += [(one.credit, one.amount, f"INV-{self.seen}") for one in changes]

    def settle(self, vendor):
        for number, (id, amount, document) in list(enumerate(self.invoiced))[self.reported :]:
            assert vendor.report(id, amount, f"row-{number}", document)
            self.reported += 1

    def deducted(self):
        return sum(amount for _, amount, _ in self.invoiced)
