"""Terms with plans."""

from decimal import Decimal

from msgspec.structs import replace

from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Plan

BETTER = Plan(uptime=replace(BUILT_IN_UPTIME, target_percent=Decimal("99.9")))
QUARTERLY = Plan(uptime=replace(BUILT_IN_UPTIME, period="quarter"))
NO_UPTIME = Plan(uptime=None, outage=None)


def with_plans(*names, **plans):
    """The built-in terms with these `plans`, and with a better promise for each of the `names`."""
    return replace(BUILT_IN, plans=dict.fromkeys(names, BETTER) | plans)
