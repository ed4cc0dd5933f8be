"""A restore with Kafka intact leaves the roll-forward of past days as it was."""

import pytest

from garant.time import DAY
from services.billing.credits.roll_forward.store import read_rows
from services.billing.restore.database import restore_database
from services.billing.settings import BillingSettings
from tests.services.billing.kit.basics import CREDIT, RULES, credit
from tests.services.billing.kit.consumers import CREDITS_ONLY
from tests.services.billing.kit.restores import Restorable, lose_database
from tests.services.billing.kit.roll_forward import FEBRUARY, JANUARY, figures, go_to, rows
from tests.services.billing.kit.write_offs import LOST, issue_on, write_off


@pytest.fixture
def it(billing):
    it = Restorable(billing.engine, billing.clock)
    it.clock.now -= 20 * DAY
    it.start()
    issue_on(it, "2025-01-01")
    return it


def read_months(it):
    return [
        sorted((one.figure, str(one.day), one.credit, one.amount) for one in found)
        for found in (it.read(read_rows, *days, RULES.zone, it.clock()) for days in (JANUARY, FEBRUARY))
    ]


def check_restore(it):
    go_to(it, "03-05")
    before = read_months(it)
    it.restore()
    write_off(it, it.rules)
    assert read_months(it) == before


@pytest.mark.parametrize("is_dumped", [True, False], ids=["credit in the dump", "credit after it"])
@pytest.mark.parametrize("step", ["settle", "decline"])
@pytest.mark.parametrize("is_revised_first", [True, False])
def test_revisions_settlements_and_declines_keep_their_days(it, is_dumped, step, is_revised_first):
    it.dump()
    go_to(it, "01-16")
    it.book(credit("50.00"))
    if is_dumped:
        it.dump()
    steps = [
        lambda: it.book(credit("-10.00", total="40.00", revision=2)),
        lambda: it.settle(CREDIT, "5.00") if step == "settle" else it.decline(),
    ]
    for day, do in zip(("01-28", "02-03"), steps if is_revised_first else steps[::-1], strict=True):
        go_to(it, day)
        do()
    assert rows(it, JANUARY, "revised") == [("01-28", "-10.00")] * is_revised_first
    check_restore(it)


@pytest.mark.parametrize("later", ["nothing", "revision", "payout"])
@pytest.mark.parametrize(
    ("rules", "day"), [(RULES, "01-01"), (CREDITS_ONLY, "01-08")], ids=["here", "elsewhere"]
)
def test_a_write_off_keeps_its_day(it, rules, day, later):
    it.rules = rules
    it.cancel("2026-01-01")
    it.book(credit("30.00", **LOST))
    it.dump()
    go_to(it, day)
    assert write_off(it, rules) == ["30.00"]
    go_to(it, "02-03")
    if later == "revision":
        it.book(credit("-10.00", total="20.00", revision=2, **LOST))
    elif later == "payout":
        it.settle(CREDIT, "20.00")
    check_restore(it)


def test_aligning_books_what_left_no_event_on_its_own_day(topics, it):
    it.cancel("2026-01-01")
    go_to(it, "01-15")
    it.book(credit("30.00", **LOST))
    it.dump()
    it.records.clear()
    write_off(it)
    go_to(it, "02-03")
    lose_database(it, topics)
    restore_database(topics, it.engine, BillingSettings(), None, it.clock)
    assert figures(it, JANUARY) == {"granted": "30.00", "written_off": "-30.00"}
