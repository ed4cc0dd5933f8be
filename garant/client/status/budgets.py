"""Error budgets: how much more downtime a subscription can have in its current period before it misses the
uptime target, and how much credit further downtime would cost.

A `Budget` is safe to show to its customer: it has no data about other customers, and no text by staff.
"""

from __future__ import annotations

from garant.client.answer import Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time
from garant.client.status.figures import Figures


class TargetDowntime(Figures):
    target: str
    down_ms: int = Field(
        description="The target's downtime that counts in the period. The downtimes of several targets can "
        "overlap"
    )


class NextCredit(Figures):
    """The next increase of a subscription's credit that further downtime would cause, such as reaching the
    next tier.

    The credit for just missing the uptime target is in `Budget.breach_credit`, so this is normally the
    increase after that one. Under the credit rule `exact` the credit rises continuously, so a step of one
    hour is used. If the terms set `even_if_met`, the increase can come before the uptime target is missed.
    """

    after_ms: int = Field(
        description="How much further uninterrupted downtime it takes to reach this increase of the credit"
    )
    credit: Money = Field(
        description="The amount that the further downtime would add to the budget's `expected_credit`"
    )


class OngoingOutage(Figures):
    """A subscription's ongoing outage. Its start and `down_ms` cover the whole outage, including any part in
    an earlier period."""

    starts_at: Time
    down_ms: int
    threshold_ms: int | None = Field(
        description="An outage that lasts longer than this earns its own credit. Null if the terms have no "
        "credit for single outages"
    )
    earns_credit_at: Time | None = Field(
        description="When the outage will earn its own credit if it continues. The time is in the past if "
        "the outage has already earned that credit"
    )
    credit: Money | None = Field(
        description="The outage's own credit at `earns_credit_at`, or its credit so far if that time has "
        "passed"
    )


class Budget(Figures):
    """The error budget of one subscription. The figures assume that its measured targets are up for the rest
    of the period, and that its unmeasured targets stay unmeasured."""

    account: str
    subscription: str
    plan: str | None
    period: str = Field(description="Such as 2027-01 or 2027-Q1")
    ends_at: Time = Field(description="The end of the period, or of the subscription if that is earlier")
    as_of: Time = Field(
        description="When the budget was computed. It is recomputed whenever its inputs change"
    )
    target_percent: str
    allowed_ms: int
    used_ms: int = Field(description="The period's downtime so far that counts under the terms")
    left_ms: int = Field(description="`allowed_ms` minus `used_ms`, but never below 0")
    used_percent: int = Field(
        description="`used_ms` as a percentage of `allowed_ms`, rounded down. It can be above 100"
    )
    is_missed: bool = Field(
        description="Whether the period will miss its uptime target even without further downtime"
    )
    longest_outage_ms: int | None = Field(
        description="The longest further outage with which the uptime target is still met. It can exceed "
        "`left_ms` if the terms ignore short outages or round their length. Null if the target is already "
        "missed, or if the period ends before the target could be missed"
    )
    targets: list[str] = Field(description="The ids of the subscription's current targets")
    used_by: list[TargetDowntime] = Field(
        description="The downtime of each target that has used part of the budget, the largest first"
    )
    down_targets: list[str] = Field(description="The ids of the subscription's targets that are down now")
    is_in_maintenance: bool = Field(
        description="Whether the current downtime is during maintenance that the terms exclude, so that it "
        "does not use the budget"
    )
    runs_out_at: Time | None = Field(
        description="When the budget will run out if the `down_targets` stay down. Null if no target is "
        "down, if the budget has already run out, or if it would last until the period ends"
    )
    currency: str
    expected_credit: Money = Field(
        description="The credit that the period's downtime has earned so far, including the credits for "
        "long outages"
    )
    breach_credit: Money | None = Field(
        description="The amount that would be added to `expected_credit` if the uptime target were just "
        "missed. Null if `longest_outage_ms` is null"
    )
    next_credit: NextCredit | None
    outage: OngoingOutage | None
    unmeasured_targets: list[str] = Field(
        default=[],
        description="The subscription's targets that are not being measured. While any target is "
        "unmeasured, no time counts as uptime",
    )
    failed_requests_ms: int = Field(
        default=0, description="The part of `used_ms` that comes from failed requests and not from an outage"
    )
    may_lapse: bool = Field(
        default=False,
        description="Whether the subscription is cancelled and its terms forfeit credit that no invoice can "
        "deduct",
    )
    is_excluded: bool = Field(default=False, description="Whether an exclusion covers the current downtime")
    awaits_usage: bool = Field(
        default=False,
        description="Whether a usage fee that would raise the period's credits is still to come",
    )
    target: str | None = Field(
        default=None,
        description="The target that the allowed, used and remaining times refer to, if each target has its "
        "own budget (`uptime.targets: worst`). It is a target that has missed the promise, or else one that "
        "is down, or else the one with the lowest uptime. Credits and the time until a breach consider all "
        "targets",
    )

    @property
    def is_down(self) -> bool:
        """Whether the subscription is using up its error budget now: a target is down outside excluded
        maintenance and exclusions."""
        return bool(self.down_targets) and not self.is_in_maintenance and not self.is_excluded


class Stake(Figures):
    """The money at stake in several error budgets, in one currency: the credits that downtime has already
    earned, and the credits that further downtime would add."""

    currency: str
    expected_credit: Money
    breach_credit: Money = Field(
        description="The further credit that would be due if every budget that is not yet missed just "
        "missed its uptime target"
    )
    first_credit: Money = Field(
        description="The amount at stake: the sum of each budget's first further credit. That is the "
        "budget's `breach_credit`, or its `next_credit` if it is already missed or a breach alone earns "
        "nothing"
    )


class BudgetCause(Figures):
    """A summary of the error budgets that are attributed to one target.

    Each budget is attributed to a single target: the target that is down now, or else the target that has
    caused most of the budget's downtime.
    """

    target: str | None = Field(
        description="The id of the target, or null for the entry that sums up the budgets without any "
        "downtime"
    )
    target_name: str | None = Field(
        default=None, description="The name of the target, or null if it has no name"
    )
    periods: list[str]
    customers: int
    subscriptions: int
    missed: int = Field(
        description="How many of the subscriptions can no longer meet their uptime target in the current "
        "period"
    )
    used_percent: int = Field(description="The highest `used_percent` among the budgets")
    left_ms: int | None = Field(
        description="The smallest `left_ms` among the budgets that are not missed, or null if all are missed"
    )
    down_since: Time | None = Field(
        description="When the ongoing outage began. Null unless the target is down and is using up budgets "
        "now"
    )
    runs_out_at: Time | None = Field(
        description="When the next of the budgets will run out if the target stays down"
    )
    stakes: list[Stake]
    unmeasured_targets: list[str] = Field(
        default=[], description="Up to five targets of these budgets that are not being measured"
    )


class CurrentUptime(Figures):
    """The uptime so far in a month, quarter or year that has not ended."""

    accounts: list[str] = Field(description="The accounts that have a subscription with these uptime figures")
    period: str = Field(description="Such as 2027-01 or 2027-Q1")
    uptime_percent: str
    target_percent: str
    is_below: bool = Field(
        description="Whether the uptime so far is below the target. The rest of the period may still raise "
        "it above the target"
    )
    is_missed: bool = Field(
        description="Whether the period will miss its uptime target even without further downtime"
    )


LIST_UPTIMES = Endpoint("GET", "/uptimes", list[CurrentUptime])
LIST_UPTIME_RANKS = Endpoint("GET", "/uptime-ranks", list[list[str]])
LIST_BUDGETS = Endpoint("GET", "/budgets", list[Budget])
LIST_BUDGET_CAUSES = Endpoint("GET", "/budget-causes", list[BudgetCause])
LIST_ACCOUNT_BUDGETS = Endpoint("GET", "/accounts/{account}/budgets", list[Budget])
LIST_PORTAL_BUDGETS = Endpoint("GET", "/portal/accounts/{account}/budgets", list[Budget])
