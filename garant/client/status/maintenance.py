"""Planned maintenance on the status page."""

from __future__ import annotations

from enum import StrEnum
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText

Action = Literal["planned", "changed", "cancelled"]


class Phase(StrEnum):
    ANNOUNCED = "announced"
    RUNNING = "running"
    DONE = "done"
    CANCELLED = "cancelled"


class ChangeResponse(Answer):
    at: TimeText
    action: Action
    author: str | None = Field(description="Staff id; null: a program")


class MaintenanceResponse(Answer):
    maintenance: str
    title: dict[Language, str] = Field(description="As written; empty where only the time was announced")
    text: dict[Language, str]
    components: list[str]
    starts_at: TimeText
    ends_at: TimeText
    announced_at: TimeText
    phase: Phase
    excluded: bool = Field(description="Whether its time does not count towards uptime")
    changes: list[ChangeResponse] = Field(description="Who planned and changed it here, the newest first")


LIST_MAINTENANCE = Endpoint("GET", "/maintenance", list[MaintenanceResponse])
GET_MAINTENANCE = Endpoint("GET", "/maintenance/{maintenance}", MaintenanceResponse)
PLAN_MAINTENANCE = Endpoint("POST", "/maintenance", MaintenanceResponse)
CHANGE_MAINTENANCE = Endpoint("PUT", "/maintenance/{maintenance}", MaintenanceResponse)
CANCEL_MAINTENANCE = Endpoint("DELETE", "/maintenance/{maintenance}", MaintenanceResponse)
