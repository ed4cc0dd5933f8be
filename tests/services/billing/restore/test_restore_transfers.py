"""After a restore the other billing system keeps its one line for a credit, whatever became of it."""

from __future__ import annotations

from itertools import product

import pytest

from garant.money import parse_amount
from garant.time import MINUTE
from services.billing.restore.transfers import restore_transfers
from tests.services.billing.kit.restores import AMOUNT, DOCUMENT, Bookkeeping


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
