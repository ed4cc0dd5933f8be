"""Makes a subscription miss its promise for a month."""

from msgspec.structs import replace

from services.billing.credits.holds.store import store_closed_months
from tests.services.billing.kit.basics import month_closed
from tests.services.sla.kit.other_terms import promise, tiers, uptime
from tests.services.sla.kit.story import HOUR, granted, lasting, months

CREDIT = "S-1/uptime/2026-11"
TIERS = tiers(("99.9", "10"), ("99", "25"), ("95", "100"))
TERMS = promise(uptime(credit=TIERS))
TWO_MINUTES, TWO_HOURS = lasting("2026-11-02 10:00", 120_000), lasting("2026-11-02 10:00", 2 * HOUR)


def consume(billing, emitted, months_first=False):
    if months_first:
        store_closed_months(billing.engine, months(emitted), "sla.credits/0", -1, billing.clock)
    for one in granted(emitted):
        billing.book(one)
    if not months_first:
        store_closed_months(billing.engine, months(emitted), "sla.credits/0", -1, billing.clock)


def miss(billing, month, **figures):
    closed = replace(month_closed(month), **{"met": False} | figures)
    store_closed_months(billing.engine, [closed], "sla.credits/0", -1)
