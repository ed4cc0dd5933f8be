"""Why each month, outage and ticket of a customer has earned a credit or not, from the status service's
`GET /verdicts/NAME`. It is for staff, because it has the reasons for corrections and their authors."""

from typing import Literal

from garant.client.answer import Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time
from garant.client.status.account_month import FirstResponse, SubscriptionMonth
from garant.client.status.figures import Figures

Discounting = Literal[
    "other_period",
    "other_target",
    "no_promise",
    "short",
    "rounded",
    "exclusion",
    "maintenance",
    "requests",
    "not_covered",
    "correction",
]
OutageReason = Literal["earned", "short", "lasts", "no_fee"]
PeriodReason = Literal[
    "earned",
    "kept",
    "open",
    "unmeasured",
    "outage_credits",
    "no_fee",
    "too_little",
    "no_promise",
    "no_target",
]
TicketReason = Literal[
    "earned",
    "in_time",
    "waiting",
    "not_paid",
    "unanswered",
    "not_repeated",
    "too_little",
    "no_fee",
    "withdrawn",
    "void",
    "moved",
    "uncovered",
    "no_deadline",
]


class EarnedCredit(Figures):
    """A credit that a period, an outage or a ticket has earned. A cap or the minimum may leave nothing of
    it."""

    credit: str
    month: str = Field(description="The month in which the credit counts, as in the report")
    currency: str
    total: Money
    earned: Money = Field(description="The amount before the minimum and the caps")
    limit: Literal["cap", "minimum"] | None = Field(description="What has lowered the amount, if anything")
    limit_amount: Money = Field(description="The cap or the minimum")
    used_by: dict[str, Money] = Field(description="The earlier credits that use the cap")


class OutagePart(Figures):
    """A part of an outage that does not count as downtime, or that a correction has added."""

    reason: Discounting
    ms: int
    starts_at: Time
    ends_at: Time = Field(description="The end of the part, which may have gaps")
    rule_ms: int = Field(default=0, description="The terms' shortest outage, or the step that they round to")
    text: str = Field(default="", description="The reason for a correction, or the cause of an exclusion")
    author: str = ""


class OutageVerdict(Figures):
    """A time in which the probes, a monitor or a person found a target down, even if that was corrected."""

    starts_at: Time
    ends_at: Time
    is_ongoing: bool
    targets: list[str]
    counted_ms: int = Field(description="The part that counts against the period's uptime")
    over_limit_ms: int = Field(description="The part of `counted_ms` in maintenance beyond the terms' limit")
    without_notice_ms: int = Field(
        description="The part in maintenance that lacked the notice to be excluded"
    )
    notice_hours: int | None = Field(description="That notice, or null if the terms exclude no maintenance")
    discounts: list[OutagePart] = Field(description="The parts that do not count")
    additions: list[OutagePart] = Field(description="The parts that corrections or imports state, not probes")
    longer_than_ms: int | None = Field(description="From which length an outage earns a credit of its own")
    reason: OutageReason = Field(description="Why it has one, or has none")
    credits: list[EarnedCredit]


class UnmeasuredTime(Figures):
    starts_at: Time
    ends_at: Time


class PeriodVerdict(Figures):
    """The result of one subscription in the month, quarter or year for which uptime is promised."""

    period: str
    reason: PeriodReason
    figures: SubscriptionMonth = Field(description="The period's last month so far, with the period's uptime")
    closes_at: Time
    allowed_ms: int = Field(description="The downtime that the promise allows in the measured time")
    credit: EarnedCredit | None
    outages: list[OutageVerdict]
    unmeasured: list[UnmeasuredTime]


class TicketVerdict(Figures):
    response: FirstResponse
    reason: TicketReason
    promised: str | None = Field(description='The time for a response as the terms write it, such as "4h"')
    counted_from: Time = Field(description="When that time began to run")
    withdrawn_at: Time | None
    around_the_clock: bool = Field(description="Whether all hours count, not only the support hours")
    late_by_ms: int = Field(description="How late the response was; 0 while there is none")
    every_ms: int = Field(description="The length of delay for which the terms pay each time, or 0")
    repeated: list[int] = Field(description="If only repeated misses are paid: how many, in how many days")
    credit: EarnedCredit | None


class Verdicts(Figures):
    account: str
    zone: str
    as_of: Time
    months: list[str] = Field(description="The months that are explained; empty for a single ticket")
    earliest_month: str = Field(description="The account's first month with a subscription or a ticket")
    severity_names: dict[str, str] = Field(
        description="The vendor's own English names, if the terms have any"
    )
    periods: list[PeriodVerdict]
    tickets: list[TicketVerdict]
    withdrawn_credits: list[str] = Field(description="The credits that were granted for them, and are now 0")


GET_VERDICTS = Endpoint("GET", "/verdicts/{name}", Verdicts)
