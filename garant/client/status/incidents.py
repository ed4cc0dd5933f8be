"""The status service's endpoints and response models for incidents, their updates and post-mortems."""

from __future__ import annotations

from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, Time, TimeText
from garant.client.status.maintenance import PlannedDowntime
from garant.client.status.page import ComponentResponse

Impact = Literal["none", "minor", "major", "critical"]
Status = Literal["investigating", "identified", "monitoring", "resolved"]


class UpdateResponse(Answer):
    update: str
    at: TimeText
    status: Status
    text: dict[Language, str]
    author: str | None = Field(
        description="The staff id of the person who wrote the update, or null for a program. The status "
        "page does not show the author"
    )
    edited_at: TimeText | None = None
    notify_subscribers: bool = True
    notify_customers: bool = False


class PostMortemResponse(Answer):
    text: dict[Language, str] = Field(description="The post-mortem in each language, as Markdown")
    at: TimeText
    edited_at: TimeText | None


class IncidentResponse(Answer):
    incident: str
    title: dict[Language, str]
    impact: Impact
    status: Status
    components: list[str]
    opened_at: TimeText
    resolved_at: TimeText | None = Field(
        description="When the incident was resolved, or null if it is still open"
    )
    updates: list[UpdateResponse] = Field(description="The incident's updates, the newest first")
    url: str = Field(description="The URL of the incident on the status page; empty if it is private")
    targets: list[str] = Field(default=[], description="The targets that staff named besides the components")
    former_components: list[str] = Field(
        default=[],
        description="The components that staff removed. Their customers and subscribers are still notified",
    )
    component_details: list[ComponentResponse] = Field(
        default=[], description="The name and targets of each component when the incident first named it"
    )
    is_private: bool = Field(default=False, description="Whether only affected customers see the incident")
    edited_at: TimeText | None = Field(default=None, description="When the title was last edited")
    withdrawn_at: TimeText | None = None
    post_mortem: PostMortemResponse | None = None


class IncidentOutage(Answer):
    target: str
    name: str = Field(description="The name of the target")
    starts_at: TimeText
    ends_at: TimeText | None
    down_ms: int
    is_included: bool = Field(
        description="Whether the outage belongs to the incident. If not, staff could add it"
    )
    has_exclusion: bool
    gap_ms: int = Field(default=0, description="How long there was no monitoring data during the outage")
    maintenance: PlannedDowntime | None = Field(default=None, description="As for a target's outage")


class AffectedCustomer(Answer):
    account: str
    subscriptions: list[str]
    targets: list[str] = Field(description="The affected targets that this customer uses")


class IncidentImpact(Answer):
    outages: list[IncidentOutage] = Field(description="The included and nearby outages, the oldest first")
    customers: list[AffectedCustomer] | None = Field(description="The affected customers; null while unknown")
    tickets_since: Time | None = Field(
        default=None, description="The time from which a customer's ticket may be about the incident"
    )


class CreditShare(Answer):
    """The amount of one credit, calculated both with and without the outages of an incident."""

    account: str
    subscription: str
    credit: str
    cause: str
    period: str
    currency: str
    with_outages: MoneyText
    without_outages: MoneyText
    is_expected: bool = Field(description="Whether the credit's period is still open")


LIST_INCIDENTS = Endpoint("GET", "/incidents", list[IncidentResponse])
GET_INCIDENT = Endpoint("GET", "/incidents/{incident}", IncidentResponse)
OPEN_INCIDENT = Endpoint("POST", "/incidents", IncidentResponse)
UPDATE_INCIDENT = Endpoint("POST", "/incidents/{incident}/updates", IncidentResponse)
EDIT_INCIDENT = Endpoint("PATCH", "/incidents/{incident}", IncidentResponse)
EDIT_UPDATE = Endpoint("PATCH", "/incidents/{incident}/updates/{update}", IncidentResponse)
WITHDRAW_INCIDENT = Endpoint("POST", "/incidents/{incident}/withdrawal", IncidentResponse)
REINSTATE_INCIDENT = Endpoint("DELETE", "/incidents/{incident}/withdrawal", IncidentResponse)
WRITE_POST_MORTEM = Endpoint("PUT", "/incidents/{incident}/post-mortem", IncidentResponse)
CHOOSE_OUTAGE = Endpoint("POST", "/incidents/{incident}/outages", IncidentResponse)
GET_INCIDENT_IMPACT = Endpoint("GET", "/incidents/{incident}/impact", IncidentImpact)
GET_INCIDENT_COST = Endpoint("GET", "/incidents/{incident}/cost", list[CreditShare])
