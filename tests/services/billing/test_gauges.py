"""Billing's gauges say what is in the ledger, held, conflicting and in the outbox."""

from __future__ import annotations

from garant.time import HOUR, MINUTE, Instant
from services.billing.gauges import update_ledger_gauges, update_outbox_gauges
from tests.services.billing.kit.basics import ON_BOTH, Billing, credit, gauge


@ON_BOTH
def test_the_gauges_show_what_is_granted_held_conflicting_and_unsent(billing: Billing) -> None:
    billing.start()
    billing.book(credit("50.00"))
    billing.book(credit("-20.00", total="30.00", revision=2))
    billing.book(credit("10.00", period="2025-10"))
    billing.book(credit("-10.00", total="0.00", period="2025-10", revision=2))
    billing.book(credit("7.00", subscription="S-2", currency="EUR"))
    assert billing.book(credit("51.00")) == "quarantined"
    assert billing.book(credit("20000.00", period="2025-12")) == "held"
    now = billing.clock()
    billing.read(update_ledger_gauges, Instant(now + HOUR))
    assert (gauge("credits", currency="CHF"), gauge("credits_hundredths", currency="CHF")) == (2, 2_003_000)
    assert (gauge("credits", currency="EUR"), gauge("credits_hundredths", currency="EUR")) == (1, 700)
    assert (gauge("quarantined"), gauge("quarantine_oldest_seconds")) == (1, 3_600)
    assert (gauge("held"), gauge("held_oldest_seconds"), gauge("unsettled")) == (1, 3_600, 2)
    assert gauge("held_hundredths", currency="CHF") == 2_000_000
    update_outbox_gauges(billing.engine, Instant(now + MINUTE))
    assert (gauge("events_unpublished"), gauge("events_unpublished_oldest_seconds")) == (6, 60)
    billing.release("S-1/uptime/2025-12")
    billing.read(update_ledger_gauges, now)
    assert (gauge("held"), gauge("held_hundredths", currency="CHF")) == (0, None)
