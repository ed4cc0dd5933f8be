"""The body of the request that sets the SLA of a product at Stripe."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from shared.requests.billing.fields import PlanName, Targets
from shared.requests.request_body import RequestBody


class SetProductSla(RequestBody):
    """The SLA for subscribers of a Stripe product. A subscription's metadata overrides it."""

    has_sla: bool
    plan: PlanName = ""
    deployment: Literal["cloud", "on-premises"] = "cloud"
    targets: Targets = Field(default=[])
    keeps_targets: bool = Field(default=False, description="Each subscription's targets are set in Garant")
    without_usage: bool = Field(default=False, description="Its usage fees do not count towards the price")
