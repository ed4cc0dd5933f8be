"""A vendor whose credits rest on imported history."""

import pytest
from msgspec.structs import replace

from garant.events import Credit, CreditApproved, MonthClosed
from garant.events.codec import encode
from garant.terms import BUILT_IN, Claim, CreditTerms
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.sla.runtime.imported_credits import find_imported
from shared.kafka.blocking_reader import Record
from shared.kafka.cloudevents import IMPORTED
from tests.services.billing.kit.restores import Restorable
from tests.services.sla.kit.other_terms import promise, subscribed
from tests.services.sla.kit.story import corrected, in_batch

TERMS = replace(BUILT_IN, quota=None)
CLAIMS = promise(BUILT_IN.uptime, outage=BUILT_IN.outage, credits=CreditTerms(claim=Claim(60)))
NOW, MONTH = "2027-01-10 12:00", "S-1/uptime/2026-11"
SHORT, LONG = ("2026-11-10 00:00", "2026-11-10 10:00"), ("2026-11-20 00:00", "2026-11-21 06:00")
BLIP, SECOND = ("2026-11-03 00:00", "2026-11-03 00:05"), ("2026-11-12 00:00", "2026-11-12 20:00")


def history(*outages, until="2026-12-01 00:00", at=NOW):
    """The corrections of an import that covers November up to `until`."""
    downs = [corrected(*one, "down", at) for one in outages]
    return in_batch(corrected("2026-11-01 00:00", until, "up", at), *downs, name=f"B-{len(outages)}")


class Vendor(Restorable):
    """Books what the SLA service would publish for a story."""

    def __init__(self, billing, terms=TERMS):
        super().__init__(billing.engine, billing.clock)
        self.story = subscribed(terms)
        self.story.pass_time(NOW)
        self.clock.now = self.story.now

    def record(self, *events):
        self.clock.now += 1_000
        emitted = self.story.record(*events)
        marked = list(find_imported(self.story.projection.history, emitted))
        for one in (each for each in emitted if isinstance(each, Credit)):
            headers = {IMPORTED: "true"} if one in marked else {}
            self.records.append(Record(0, len(self.records), self.clock(), None, encode(one), headers))
            received = ReceivedCredit(one, encode(one), "test", is_imported=bool(headers))
            book_credits(self.engine, [received], self.clock, self.limits)
        months = [one for one in emitted if isinstance(one, MonthClosed)]
        store_closed_months(self.engine, months, "sla.credits/0", -1, self.clock)
        self.clock.now += 1_000

    def state(self):
        """What is held, what is open, and the amounts that `billing.credits` has approved."""
        approved = [one.event.amount for one in self.published() if isinstance(one.event, CreditApproved)]
        return self.held_amounts(), self.open_amounts(), approved


@pytest.fixture
def vendor(billing, kind):
    vendor = Vendor(billing)
    vendor.start(price="3000.00", term="month", starts_on="2026-11-01")
    if kind == "sqlite":
        vendor.dump()
    vendor.record(*history(SHORT))
    return vendor


def mark_paid(http, key="K-1"):
    unpaid = {one["credit"]: one["unpaid"] for one in http.get("/paid-before").json()["credits"]}
    assert http.post("/paid-before", json={"settlement": key, "credits": unpaid}).json()["skipped"] == {}
