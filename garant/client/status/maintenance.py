"""Planned maintenance on the status page."""

from __future__ import annotations

from enum import StrEnum
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText
from garant.client.status.page import ComponentResponse

Action = Literal["planned", "changed", "cancelled"]
PlannedDowntime = Literal["within", "overrun"]
"""Whether an outage that began in a maintenance stayed within it, or lasted longer."""
ShownPhase = Literal["announced", "running", "overrunning", "done", "cancelled"]


class Phase(StrEnum):
    ANNOUNCED = "announced"
    RUNNING = "running"
    DONE = "done"
    CANCELLED = "cancelled"


def show_phase(phase: Phase, awaits_recovery: bool, overrunning: bool) -> ShownPhase:
    """The phase that people are told. For them, a maintenance is done only once its targets were seen up."""
    return "overrunning" if overrunning else "running" if awaits_recovery else phase.value


class ChangeResponse(Answer):
    at: TimeText
    action: Action
    author: str | None = Field(
        description="The staff id of the person who made the change, or null if a program made it"
    )


class CountedTime(Answer):
    """A part of a maintenance in which downtime counts, because it was not announced early enough."""

    starts_at: TimeText
    ends_at: TimeText


class MaintenanceCost(Answer):
    counted: list[CountedTime] = Field(description="The time that the change adds without notice")
    credits: dict[str, MoneyText] = Field(
        description="By currency, how credits change if the targets are down for the rest of that time"
    )


class MaintenanceResponse(Answer):
    maintenance: str
    title: dict[Language, str] = Field(
        description="The title in each language, as staff wrote it. Empty if only the time of the "
        "maintenance was announced"
    )
    text: dict[Language, str]
    components: list[str] = Field(description="Empty if the maintenance is private")
    component_details: list[ComponentResponse] = Field(
        default=[], description="The components' names and affected targets when it was announced"
    )
    targets: list[str] = Field(default=[], description="The affected targets that were not on the page")
    starts_at: TimeText
    ends_at: TimeText
    announced_at: TimeText
    phase: Phase
    excluded: bool = Field(
        description="Whether the time of the maintenance is excluded from the uptime calculation"
    )
    changes: list[ChangeResponse] = Field(
        description="Who planned, changed or cancelled the maintenance through this service, the newest "
        "change first"
    )
    notify_subscribers: bool = Field(
        default=True, description="Whether subscribers are notified of the start and end"
    )
    notify_customers: bool = Field(default=False, description="Whether the affected customers are notified")
    awaits_recovery: bool = Field(
        default=False, description="Whether a target was down when the maintenance ended, and is not up yet"
    )
    overrunning: bool = Field(
        default=False, description="Whether `awaits_recovery` has been true for five minutes"
    )
    counted: list[CountedTime] = Field(
        default=[], description="If only a part of the maintenance is excluded, the other parts"
    )
    can_restore: bool = Field(
        default=False, description="Whether it was cancelled or ended early, and its planned end is to come"
    )
    lost_ms: int = Field(
        default=0,
        description="The downtime that counts only because an earlier release dropped the notice when the "
        "maintenance was changed. It is 0 once staff have reviewed that",
    )

    @property
    def shown_phase(self) -> ShownPhase:
        return show_phase(self.phase, self.awaits_recovery, self.overrunning)


LIST_MAINTENANCE = Endpoint("GET", "/maintenance", list[MaintenanceResponse])
GET_MAINTENANCE = Endpoint("GET", "/maintenance/{maintenance}", MaintenanceResponse)
PLAN_MAINTENANCE = Endpoint("POST", "/maintenance", MaintenanceResponse)
CHANGE_MAINTENANCE = Endpoint("PUT", "/maintenance/{maintenance}", MaintenanceResponse)
GET_MAINTENANCE_COST = Endpoint("GET", "/maintenance/{maintenance}/cost", MaintenanceCost)
RESTORE_MAINTENANCE = Endpoint("POST", "/maintenance/{maintenance}/restore", MaintenanceResponse)
REVIEW_MAINTENANCE = Endpoint("POST", "/maintenance/{maintenance}/review", MaintenanceResponse)
CANCEL_MAINTENANCE = Endpoint("DELETE", "/maintenance/{maintenance}", MaintenanceResponse)
