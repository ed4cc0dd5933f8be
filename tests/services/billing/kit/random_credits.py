"""A random history of credits, settlements and invoices."""

import random
from collections import Counter
from contextlib import suppress
from datetime import timedelta
from functools import cache

from garant.client.billing.roll_forward import ROLL_FORWARD_FIGURES
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.money import Amount
from garant.time import DAY, MINUTE
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.credits.roll_forward.rows import sum_rows
from services.billing.credits.roll_forward.store import read_rows
from services.billing.invoices.settlements import list_undoable, undo_settlement
from shared.calendar import local_date
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.consumers import Vendor
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back

SUBSCRIPTIONS, PERIODS = ("S-1", "S-2"), ("2025-10", "2025-11")
MOVEMENTS = ("granted", "goodwill", "revised", "deducted", "paid_out", "declined", "expired", "written_off")
FIXED = {*ROLL_FORWARD_FIGURES, "owed", "overpaid"} - {"booked_later"}
DIFFERENCES = ("dated_outside", "booked_outside", "open_batches")


class History:
    """Random things that happen to the credits of two subscriptions."""

    def __init__(self, billing, seed, system=None):
        self.vendor, self.chance = Vendor(billing, system), random.Random(seed)
        self.vendor.limits = CreditLimits(Amount(500_00), None, RULES.zone)
        self.goodwill, self.paid, self.reports, self.first_day = {}, 0, {}, self.today()
        claim = {"claim": {"until": str(self.today() + timedelta(days=6))}}
        kinds = [{}, {}, claim, {"at_end": "forfeited"}]
        self.restrictions = {id: self.chance.choice(kinds) for id in SUBSCRIPTIONS}
        for id in SUBSCRIPTIONS:
            self.vendor.start(id, term="month", price="150.00")
        self.vendor.date_document = cache(self.date_document)

    def date_document(self, document):
        """Most documents are some days old when they are settled, but some are dated ahead or not at all."""
        days = random.Random(document).choice((None, 0, 1, 1, 3, 9, -2))
        return None if days is None else self.today() - timedelta(days=days)

    def today(self):
        return local_date(self.vendor.clock(), RULES.zone)

    def balances(self):
        return compute_balances(self.vendor.read(read_entries, *SUBSCRIPTIONS))

    def step(self, *more):
        vendor, chance, key = self.vendor, self.chance, str(self.chance.random())
        id = chance.choice(SUBSCRIPTIONS)
        credit = chance.choice([one.credit for one in self.balances()] or [f"{id}/uptime/2025-11"])
        total = chance.choice((0, 0, 100_00, 200_00, 300_00, 700_00))
        end = chance.choice((None, str(self.today()), str(self.today() - timedelta(days=6))))
        actions = [
            *[lambda: vendor.grant(total, chance.choice(PERIODS), id, **self.restrictions[id])] * 5,
            *[lambda: vendor.work(*chance.choice(((1, MINUTE), (3, 20 * MINUTE))))] * 5,
            *[self.close_day] * 3,
            *[lambda: vendor.release(credit, key)] * 2,
            lambda: vendor.claim(credit, key, reason=chance.choice((None, "An old customer"))),
            lambda: vendor.decline(credit),
            lambda: vendor.reinstate(credit),
            lambda: self.goodwill.update({give_goodwill(vendor, key, id): 20_00}),
            self.withdraw_goodwill,
            lambda: vendor.cancel(end, id),
            *(lambda action=action: action(credit, key) for action in more),
        ]
        with suppress(Conflict, InvalidRequest, NotFound):
            chance.choice(actions)()

    def withdraw_goodwill(self):
        for credit in [credit for credit, amount in self.goodwill.items() if amount][:1]:
            take_goodwill_back(self.vendor, credit)
            self.goodwill[credit] = 0

    def pay(self, credit, key):
        self.paid += 50_00 * self.vendor.settle(credit, "50.00", key)

    def undo_payout(self, credit, _):
        for entry in list_undoable(self.vendor.read(read_entries, credit.split("/")[0]))[:1]:
            undo_settlement(self.vendor.engine, entry.credit, entry.sequence, "anna", "No", self.vendor.clock)
            self.paid += entry.amount

    def figures(self, first, last):
        figures = sum_rows(self.vendor.read(read_rows, first, last, RULES.zone, self.vendor.clock()))
        return Counter(figures.get("CHF"))

    def roll_forward(self, first, last):
        return {name: sum for name, sum in self.figures(first, last).items() if sum and name in FIXED}

    def check_documents(self, documents):
        """Compares the reconciliation of many ranges with `documents`, each a date and what it deducts."""
        chance, start = random.Random(len(documents)), self.first_day - timedelta(days=10)
        days = [start + timedelta(days=n) for n in range((self.today() - start).days + 4)]
        ranges = [sorted(chance.choices(days, k=2)) for _ in range(15)]
        read_figures = cache(self.figures)  # many ranges end on the same day
        for first, last in (*ranges, *{(day, day) for day, _ in documents}):
            figures = read_figures(first, last)
            dated = -sum(amount for day, amount in documents if first <= day <= last)
            explained = figures["deducted"] + sum(figures[name] for name in DIFFERENCES)
            assert (figures["documents"], explained) == (dated, dated)
            ever, until_last = (
                read_figures(start, last),
                sum(amount for day, amount in documents if day <= last),
            )
            assert figures["closing_by_documents"] == figures["closing"] - ever["deducted"] - until_last

    def close_day(self):
        """Lets the day end, and compares its closing balance with the credits as they were."""
        day, parts = self.today(), Counter()
        for one in self.balances():
            parts["held" if one.held else "open"] += one.open
            parts["unclaimed"] += one.claimable if one.status_on(day) == "claimable" else 0
        due = [
            one.open + (one.claimable if one.status_on(day) == "claimable" else 0) for one in self.balances()
        ]
        sides = {"owed": sum(max(one, 0) for one in due), "overpaid": sum(min(one, 0) for one in due)}
        self.vendor.clock.now += DAY
        self.reports[day] = self.roll_forward(day, day)
        assert {name: self.reports[day].get(name, 0) for name in (*parts, *sides)} == dict(parts) | sides
        assert self.reports[day].get("closing", 0) == parts.total()

    def check_roll_forward(self):
        self.close_day()
        days = [self.first_day + timedelta(days=n) for n in range((self.today() - self.first_day).days)]
        by_day = {day: self.roll_forward(day, day) for day in days}
        assert {day: by_day[day] for day in self.reports} == self.reports
        closing, whole = 0, Counter()
        for figures in map(Counter, by_day.values()):
            assert figures["opening"] == closing
            closing = figures["closing"]
            assert figures["opening"] + sum(figures[name] for name in MOVEMENTS) == closing
            whole.update({name: figures[name] for name in MOVEMENTS})
        at_once = Counter(self.roll_forward(days[0], days[-1]))
        assert {name: at_once[name] for name in MOVEMENTS} == dict(whole)
        return whole

    def cover_debts(self):
        """Releases all holds, and grants so much that every decrease can be offset."""
        for id in SUBSCRIPTIONS:
            self.vendor.grant(50_000_00, "2025-12", id)
        self.release_all()

    def release_all(self):
        for one in self.vendor.held():
            self.vendor.release(one.credit, str(self.chance.random()))

    def owed(self):
        """What the other system's documents should deduct in all."""
        granted = sum(total for _, total in self.vendor.totals.values()) + sum(self.goodwill.values())
        lost = sum(one.declined + one.written_off + one.claimable for one in self.balances())
        return granted - lost - self.paid
