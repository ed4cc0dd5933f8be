"""What the portal tells a leaving customer about a credit that the terms forfeit."""

import pytest

from tests.billing.helper import credit
from tests.console.test_portal_pages import read, services, unexplained  # noqa: F401


@pytest.mark.usefixtures("unexplained")
def test_a_leaver_reads_how_much_of_a_credit_does_not_lapse(services, read):  # noqa: F811
    billing = services.billing
    billing.start("S-9", term="month", price="100.00", starts_on="2026-10-01")
    billing.cancel("2026-12-01", "S-9")
    billing.book(credit("130.00", subscription="S-9", period="2026-10", rule="none", at_end="forfeited"))
    words = read("/credits/S-9/uptime/2026-10", "A-1")
    assert "CHF 100.00 of it doesn" in words
    assert "next subscription invoice" not in words
