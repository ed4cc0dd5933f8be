"""Targets: how they are probed, their states and uptime, trials and corrections."""

from __future__ import annotations

from datetime import date
from enum import StrEnum
from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText
from garant.client.status.checks import CheckResponse

Measuring = Literal["measured", "silent", "removed"]


class Condition(StrEnum):
    """The state of a status page component at one instant, which is the worst state among the component's
    targets."""

    UP = "up"
    DOWN = "down"
    UNMEASURED = "unmeasured"
    """The probes could not determine whether the target was up."""
    SILENT = "silent"
    """No probe result has arrived for too long, or no result has ever arrived."""


class ResultResponse(Answer):
    location: str
    check: str
    at: str
    outcome: Literal["up", "down", "unknown"]
    rtt_ms: float | None
    error: str | None
    warning: str | None = Field(default=None, description="What staff should see to, although it is up")


class TargetResponse(Answer):
    target: str
    name: str
    host: str | None = Field(description="null where only the agents' file has it, or without checks")
    source: Literal["console", "file"] | None = Field(
        description="Where it is configured: here, or in the agents' file, which wins; null: nowhere any more"
    )
    state: Literal["up", "down", "unmeasured", "silent"] = Field(description="silent: nothing is reported")
    since: TimeText | None
    reported_at: TimeText | None
    uptime_percent: str | None = Field(description="Of this month so far, counted as for credits")
    promised_percent: str | None
    interval_s: int | None
    checks: list[CheckResponse]
    locations: list[str]
    results: list[ResultResponse] = Field(description="The latest of each location and check")
    components: list[str] = Field(description="Where the status page shows it")
    page_group: str | None
    author: str | None = Field(description="Who configured it")
    configured_at: TimeText | None


class MonthResponse(Answer):
    month: str
    uptime_percent: str | None
    promised_percent: str | None = Field(description="null: no uptime is promised")
    met: bool | None = Field(description="Of an open month: false only once it can no longer be met")
    down_ms: int


class DayResponse(Answer):
    day: date
    uptime_percent: str | None
    down_ms: int


class OutageResponse(Answer):
    starts_at: TimeText
    ends_at: TimeText | None
    down_ms: int


class CorrectionResponse(Answer):
    starts_at: TimeText
    ends_at: TimeText
    state: Literal["up", "down", "unmeasured"]
    reason: str
    author: str
    at: TimeText


class ImportedHistoryResponse(Answer):
    """The time range of the history that was imported from a former monitor, with the author and the time of
    the latest import."""

    starts_at: TimeText
    ends_at: TimeText
    author: str
    at: TimeText


class RequestCountResponse(Answer):
    """The numbers of requests and of failed requests in a time interval. If a later count has replaced part
    of the interval, the times cover only the remaining part, but the numbers are still those of the original
    interval."""

    starts_at: TimeText
    ends_at: TimeText
    total: int
    failed: int


class TargetDetailsResponse(TargetResponse):
    confirm_down: int | None
    confirm_up: int | None
    query: str | None = None
    days: list[DayResponse] = Field(description="Up to 90, the oldest first")
    months: list[MonthResponse] = Field(description="Up to 13, the newest first")
    outages: list[OutageResponse] = Field(description="The newest first")
    corrections: list[CorrectionResponse] = Field(description="The newest first")
    imported: ImportedHistoryResponse | None = None
    failed_requests: list[RequestCountResponse] = Field(default=[], description="Up to 10, the newest first")
    measured_by_requests: bool = Field(
        default=False, description="Whether any plan has `measure: requests`, today or later"
    )


class TrialResponse(Answer):
    trial: str
    results: list[ResultResponse]
    locations: list[str] = Field(default=[], description="Those that were asked; only when the trial begins")


class LocationResponse(Answer):
    location: str
    reported_at: str


class GroupResponse(Answer):
    group: str
    name: dict[Language, str]


class ProbingResponse(Answer):
    """The probe locations and status page groups that can be chosen for a target, and the number of targets
    in each state."""

    locations: list[LocationResponse]
    groups: list[GroupResponse]
    states: dict[str, int]


class MeasuringProblems(Answer):
    """Shows which targets are not being measured. A target is measured if it is in `reported` and not in
    `problems`."""

    problems: dict[str, Measuring] = Field(description="The targets that are known but not measured")
    reported: list[str] = Field(
        description="The targets that have ever had a state; empty if the request named this version"
    )
    reported_version: str
    monitored_since: TimeText | None = Field(
        default=None, description="The first instant known of any target; null once history was imported"
    )


LIST_TARGETS = Endpoint("GET", "/targets", list[TargetResponse])
GET_TARGET = Endpoint("GET", "/targets/{target}", TargetDetailsResponse)
ADD_TARGET = Endpoint("POST", "/targets", TargetResponse)
CHANGE_TARGET = Endpoint("PUT", "/targets/{target}", TargetResponse)
REMOVE_TARGET = Endpoint("DELETE", "/targets/{target}", NoneType)
CORRECT_DOWNTIME = Endpoint("POST", "/targets/{target}/corrections", CorrectionResponse)
IMPORT_CORRECTIONS = Endpoint("POST", "/imported-corrections", NoneType)
GET_PROBING = Endpoint("GET", "/probing", ProbingResponse)
GET_MEASURING = Endpoint("GET", "/measuring", dict[str, Measuring])
GET_MEASURING_PROBLEMS = Endpoint("GET", "/measuring-problems", MeasuringProblems)
BEGIN_TRIAL = Endpoint("POST", "/trials", TrialResponse)
GET_TRIAL = Endpoint("GET", "/trials/{trial}", TrialResponse)
