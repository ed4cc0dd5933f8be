"""What the portal tells a leaving customer about a credit that the terms forfeit, and about goodwill."""

import pytest

from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.portal.kit.pages import read, services, unexplained  # noqa: F401


@pytest.mark.usefixtures("unexplained")
def test_a_leaver_reads_how_much_of_a_credit_does_not_lapse(services, read):  # noqa: F811
    billing = services.billing
    billing.start("S-9", term="month", price="100.00", starts_on="2026-10-01")
    billing.cancel("2026-12-01", "S-9")
    billing.book(credit("130.00", subscription="S-9", period="2026-10", rule="none", at_end="forfeited"))
    words = read("/credits/S-9/uptime/2026-10", "A-1")
    assert "CHF 100.00 of it doesn" in words
    assert "next subscription invoice" not in words


def test_a_customer_reads_why_goodwill_was_given_and_taken_back(services, read):  # noqa: F811
    id = give_goodwill(services.billing, "Sorry for Monday")
    assert "Goodwill credit" in read("/credits")
    assert "Sorry for Monday" in read(f"/credits/{id}")
    take_goodwill_back(services.billing, id)
    words = read(f"/credits/{id}")
    assert "Taken back: Wrong customer" in words
    assert not any(word in words for word in ("staff-7", "recalculation"))


@pytest.mark.usefixtures("unexplained")
def test_a_customer_who_moves_on_reads_that_nothing_lapses(services, read):  # noqa: F811
    billing = services.billing
    billing.start("S-8", term="month", price="100.00", starts_on="2026-10-01")
    billing.cancel("2026-11-01", "S-8")
    billing.start("S-10", starts_on="2026-11-01")
    billing.book(credit("130.00", subscription="S-8", period="2026-10", rule="none", at_end="forfeited"))
    words = read("/credits/S-8/uptime/2026-10", "A-1")
    assert "CHF 130.00 of it doesn" in words
    assert "forfeited" not in words
