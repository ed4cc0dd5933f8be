"""A credit whose figures are stated again."""

from __future__ import annotations

from decimal import Decimal

from msgspec import structs

from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Tier, Tiers
from services.billing.credits.holds.store import store_closed_months
from tests.services.billing.kit.basics import month_closed


def restate(billing, month, **figures):
    closed = structs.replace(month_closed(month), revision=2, **figures)
    store_closed_months(billing.engine, [closed], "sla.credits/0", -1)


TIERS = Tiers((Tier(Decimal("99.9"), Decimal(10)), Tier(Decimal(99), Decimal(25))))
PROMISE = structs.replace(BUILT_IN_UPTIME, target_percent=Decimal("99.9"), credit=TIERS)
TIERED = structs.replace(BUILT_IN, uptime=PROMISE)
