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
    down_ms: int = Field(description="What counts in the period; two targets can be down at the same time")


class NextCredit(Figures):
    """The next point at which further downtime raises the credit, such as the next tier.

    That point lies beyond the shortest outage that would miss the uptime target, or beyond the present
    downtime if the target is already missed. Under the rule `exact`, where the credit rises continuously, the
    point is one hour further. With `even_if_met`, the point can come before the target is missed.
    """

    after_ms: int = Field(description="Further downtime, in one stretch")
    credit: Money = Field(description="What it adds to the expected credit")


class OngoingOutage(Figures):
    """A subscription's ongoing outage. Its start and `down_ms` cover the whole outage, including any part in
    an earlier period."""

    starts_at: Time
    down_ms: int
    threshold_ms: int | None = Field(description="A longer outage earns a credit of its own; null: none does")
    earns_credit_at: Time | None = Field(description="If it goes on; in the past where it has earned one")
    credit: Money | None = Field(description="Its own credit at that time, or by now if that is later")


class Budget(Figures):
    """The error budget of one subscription. The figures assume that its measured targets are up for the rest
    of the period, and that its unmeasured targets stay unmeasured."""

    account: str
    subscription: str
    plan: str | None
    period: str = Field(description="Such as 2027-01 or 2027-Q1")
    ends_at: Time = Field(description="The end of the period, or of the subscription if that is earlier")
    as_of: Time = Field(description="When it was computed; it is computed again when anything changes")
    target_percent: str
    allowed_ms: int
    used_ms: int = Field(description="What counts under the terms")
    left_ms: int = Field(description="Allowed less used, and never below 0")
    used_percent: int = Field(description="Rounded down; it can be above 100")
    is_missed: bool = Field(description="The period will be missed even without further downtime")
    longest_outage_ms: int | None = Field(
        description="The further downtime in one stretch that just keeps the promise: more than is left "
        "where outages have a minimum or a step. Null where the period is missed, or ends before it can be"
    )
    targets: list[str] = Field(description="Those that the subscription has now")
    used_by: list[TargetDowntime] = Field(description="The one that used most first")
    down_targets: list[str] = Field(description="Those that are down now")
    is_in_maintenance: bool = Field(description="They are down in maintenance that the terms exclude")
    runs_out_at: Time | None = Field(description="If they stay down; null where none is, or it would not")
    currency: str
    expected_credit: Money = Field(description="What the period's downtime has earned, long outages included")
    breach_credit: Money | None = Field(
        description="What the smallest breach would add to that; null where `longest_outage_ms` is"
    )
    next_credit: NextCredit | None
    outage: OngoingOutage | None
    unmeasured_targets: list[str] = Field(
        default=[], description="Targets that nobody measures. While there is one, no time counts as up"
    )
    failed_requests_ms: int = Field(default=0, description="The part of used_ms that is in no outage")

    @property
    def is_down(self) -> bool:
        """Whether the subscription is using up its error budget now: a target is down outside excluded
        maintenance."""
        return bool(self.down_targets) and not self.is_in_maintenance


class Stake(Figures):
    """The sums of the expected credits and of the possible further credits of several error budgets, in one
    currency."""

    currency: str
    expected_credit: Money
    breach_credit: Money = Field(description="What the smallest breach of each one not yet missed would add")
    first_credit: Money = Field(description="The same, with the next credit where a breach alone earns none")


class BudgetCause(Figures):
    """A summary of the error budgets that are attributed to one target.

    Each budget is attributed to a single target: the target that is down now, or else the target that has
    caused most of the budget's downtime.
    """

    target: str | None = Field(description="Null for the budgets of which nothing is used")
    target_name: str | None = Field(default=None, description="Null where it has none")
    periods: list[str]
    customers: int
    subscriptions: int
    missed: int = Field(description="How many of the subscriptions can no longer meet their period")
    used_percent: int = Field(description="The highest")
    left_ms: int | None = Field(description="The least of those that are not missed; null where all are")
    down_since: Time | None = Field(description="Null unless it is using budgets now")
    runs_out_at: Time | None = Field(description="When the next budget does, if it stays down")
    stakes: list[Stake]
    unmeasured_targets: list[str] = Field(default=[], description="Up to five of those of its budgets")


class CurrentUptime(Figures):
    """The uptime so far in a month, quarter or year that has not ended."""

    accounts: list[str] = Field(description="Those that have a subscription with these figures")
    period: str = Field(description="Such as 2027-01 or 2027-Q1")
    uptime_percent: str
    target_percent: str
    is_below: bool = Field(
        description="It is below the target now; the rest of the period may make up for it"
    )
    is_missed: bool = Field(description="The period will be missed even without further downtime")


LIST_UPTIMES = Endpoint("GET", "/uptimes", list[CurrentUptime])
LIST_BUDGETS = Endpoint("GET", "/budgets", list[Budget])
LIST_BUDGET_CAUSES = Endpoint("GET", "/budget-causes", list[BudgetCause])
LIST_ACCOUNT_BUDGETS = Endpoint("GET", "/accounts/{account}/budgets", list[Budget])
LIST_PORTAL_BUDGETS = Endpoint("GET", "/portal/accounts/{account}/budgets", list[Budget])
