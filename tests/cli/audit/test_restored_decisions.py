"""An older database gets every kind of decision about a credit back from Kafka, and `verify` agrees."""

from msgspec.structs import replace

from garant.events import CreditGranted
from garant.events.terms import terms_event
from garant.terms import Claim as ClaimTerms
from garant.terms import CreditTerms
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import undo_settlement
from services.billing.restore.database import restore_at_start
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX
from shared.database import wall_clock
from tests.cli.kit.archives import publish as publish_outboxes
from tests.cli.kit.verified_history import differences, publish_all
from tests.services.audit.kit.example_journal import (
    emitted_events,
    journal,
    october_with_outages,
    started,
    terms,
)
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.billing.kit.restores import Restorable


def test_all_decisions_survive_the_restore_of_an_older_database(topics, publish, publish_journal, billing):
    usual = terms("exact")
    with_claims = replace(usual.terms, credits=CreditTerms(claim=ClaimTerms(None)))
    published = terms_event("claims", usual.effective_on, False, with_claims)
    records = journal([("2026-09-01T00:00:00.000Z", published), *october_with_outages()])
    publish_journal(records)
    publish_all(publish, emitted := emitted_events(records))
    it = Restorable(billing, wall_clock)
    it.dump()
    record_event(billing, started(), it.clock)
    outage, month = (event for event, _ in emitted if isinstance(event, CreditGranted))
    for one in (outage, month):
        it.book(one)
        record_claim(billing, "S-1", Claim(one.credit, "anna"), one.credit, RULES.zone, it.clock, True)
    it.release(outage.credit)
    it.settle(outage.credit, "1.00")
    settlement = it.read(read_entries, "S-1")[-1].sequence
    undo_settlement(billing, outage.credit, settlement, "ben", "The bank returned it", it.clock)
    it.decline(outage.credit)
    give_goodwill(it)
    take_goodwill_back(it, give_goodwill(it, "Sorry again"))
    publish_outboxes(topics, billing, EVENT_OUTBOX, CREDIT_OUTBOX)

    def read_state():
        signed = {(one.amount, one.note, one.author) for one in it.read(read_entries, "S-1") if one.author}
        return signed, it.open_amounts(), it.unsettled(), [one.event for one in it.published()]

    before = read_state()
    it.load_dump()
    restore_at_start(topics, billing, BillingSettings(), it.clock)
    assert read_state() == before
    assert [one.credit for one in it.held()] == [month.credit]
    # No SLA service runs here, so nothing has copied billing's subscription into the journal.
    assert list(differences()) == ["missing-input:subscription.events/0/0/0"]
