"""After a restore the other billing system keeps its one line for a credit, whatever became of it."""

from __future__ import annotations

from itertools import product

import pytest
from msgspec import structs

from garant.money import format_amount, parse_amount
from garant.time import HOUR, MINUTE
from services.billing.restore.transfers import restore_transfers
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from tests.services.billing.kit.basics import CREDIT, RULES, credit
from tests.services.billing.kit.restores import Restorable

AMOUNT, DOCUMENT = 5, 8
"""Columns of the file."""


class Bookkeeping:
    """Billing, and a person who works through its CSV file. Each step lasts two hours."""

    def __init__(self, billing, file):
        self.it = Restorable(billing.engine, billing.clock, structs.replace(RULES, credits_only=True))
        self.file, self.connector = file, CsvConnector(CsvSettings(file=file))
        self.total = self.revision = self.documents = 0
        self.it.start()

    def rows(self):
        return [line.split(";") for line in self.file.read_text().splitlines()]

    def step(self, name):
        match name:
            case "raise":
                self.grant(20_00)
            case "lower" if self.open():
                self.grant(-self.open())
            case "decline" | "reinstate":
                getattr(self.it, name)()
            case "pay" if self.open():
                self.it.settle(CREDIT, format_amount(self.open()), f"PAY-{self.it.clock()}")
            case "deduct half" if self.open():
                rows, self.documents = self.rows(), self.documents + 1
                (row,) = [one for one in rows if not one[DOCUMENT] and parse_amount(one[AMOUNT])]
                row[AMOUNT], row[DOCUMENT] = format_amount(self.open() // 2), f"R-{self.documents}"
                self.file.write_text("".join(";".join(one) + "\n" for one in rows))
        for _ in range(2):
            plan_transfers(self.it.engine, self.it.clock)
            transfer_credits(self.it.engine, self.connector, "UTC", self.it.clock)
            plan_transfers(self.it.engine, self.it.clock)
            transfer_credits(self.it.engine, self.connector, "UTC", self.it.clock)
            self.it.clock.now += HOUR

    def grant(self, cents):
        self.total, self.revision = self.total + cents, self.revision + 1
        self.it.book(credit(format_amount(cents), total=format_amount(self.total), revision=self.revision))

    def open(self):
        return parse_amount(self.it.open_amounts()[CREDIT])


@pytest.mark.slow
@pytest.mark.parametrize("dumped", [0, 1, 2], ids=lambda steps: f"dump after {steps}")
@pytest.mark.parametrize(
    "steps",
    [*product(["raise", "lower", "pay", "deduct half"], repeat=2), ("decline", "reinstate")],
    ids=", ".join,
)
def test_the_file_stays_as_it_is_and_work_goes_on(billing, tmp_path, steps, dumped):
    books = Bookkeeping(billing, tmp_path / "credits.csv")
    for done, step in enumerate(["raise", *steps, "raise"]):
        if done == dumped:
            books.it.dump()
            first_lost = len(books.it.published()) + 1
        books.step(step)
    rows, still_open = books.rows(), books.open()
    books.it.restore()
    for _ in range(2):  # each instance does it when it starts
        restore_transfers(billing.engine, first_lost, MINUTE, billing.clock)
    books.step("wait")
    assert (books.rows(), books.open()) == (rows, still_open)

    books.step("deduct half")
    waiting = [parse_amount(one[AMOUNT]) for one in books.rows() if not one[DOCUMENT]]
    assert sum(waiting) == books.open() == still_open - still_open // 2
