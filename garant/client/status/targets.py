"""Targets: how they are probed, their states and uptime, trials, corrections and exclusions."""

from __future__ import annotations

from datetime import date
from enum import StrEnum
from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText
from garant.client.status.checks import CheckResponse
from garant.client.status.maintenance import PlannedDowntime

Measuring = Literal["measured", "silent", "removed"]


class UptimeStatus(StrEnum):
    """Whether a target or a status page component is up at one instant. A component has the worst status
    among its targets. Webhooks, notifications and `uptime.json` have it in a field named `condition`."""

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
    warning: str | None = Field(
        default=None, description="A problem that staff should look into, although the check succeeded"
    )


class OutageResponse(Answer):
    starts_at: TimeText
    ends_at: TimeText | None = Field(description="When the target was seen up again, or null until then")
    down_ms: int
    gap_ms: int = Field(default=0, description="How long there was no monitoring data during the outage")
    maintenance: PlannedDowntime | None = Field(
        default=None, description="Set if the outage began in a maintenance: whether it stayed within it"
    )


class TargetMaintenance(Answer):
    maintenance: str
    overrunning: bool


class TargetResponse(Answer):
    target: str
    name: str
    host: str | None = Field(
        description="The host that is probed. Null if the target is configured only in the agents' file, or "
        "has no checks"
    )
    source: Literal["console", "file"] | None = Field(
        description="Where the target is configured: in the console, or in the agents' file, which takes "
        "precedence. Null if the target is no longer configured anywhere"
    )
    state: Literal["up", "down", "unmeasured", "silent"] = Field(
        description="The target's current state. `silent` means that no probe results are arriving"
    )
    since: TimeText | None
    reported_at: TimeText | None
    uptime_percent: str | None = Field(
        description="The uptime of the current month so far, calculated in the same way as for credits"
    )
    promised_percent: str | None
    interval_s: int | None
    checks: list[CheckResponse]
    locations: list[str]
    results: list[ResultResponse] = Field(description="The latest probe result for each location and check")
    components: list[str] = Field(description="The status page components that include the target")
    page_group: str | None
    author: str | None = Field(description="The staff id of the person who configured the target")
    configured_at: TimeText | None
    outage: OutageResponse | None = Field(default=None, description="The outage of a target that is down")
    maintenance: TargetMaintenance | None = Field(
        default=None, description="The maintenance in which the target is down, or which it makes overrun"
    )

    @property
    def shown_state(self) -> str:
        """The `state`, or "maintenance" for planned downtime."""
        return "maintenance" if self.maintenance and not self.maintenance.overrunning else self.state


class MonthResponse(Answer):
    month: str
    uptime_percent: str | None
    promised_percent: str | None = Field(
        description="The promised uptime in percent, or null if no uptime is promised"
    )
    met: bool | None = Field(
        description="Whether the uptime promise was met. For a month that has not ended, this is false only "
        "once the promise can no longer be met"
    )
    down_ms: int


class DayResponse(Answer):
    day: date
    uptime_percent: str | None
    down_ms: int


class CorrectionResponse(Answer):
    starts_at: TimeText
    ends_at: TimeText
    state: Literal["up", "down", "unmeasured"]
    reason: str
    author: str
    at: TimeText


class PreviewedCredit(Answer):
    credit: str
    currency: str
    before: MoneyText
    after: MoneyText
    kind: str = Field(description="new, changed, withdrawn or expected (in an open period). More may appear")


class ExclusionResponse(Answer):
    exclusion: str
    starts_at: TimeText
    ends_at: TimeText
    cause: str
    subscriptions: list[str] | None = Field(description="The affected subscriptions, or null for all")
    author: str
    at: TimeText
    withdrawn_at: TimeText | None
    withdrawn_by: str | None
    warnings: list[str] = Field(
        description="Warning codes: no_downtime (nothing to exclude), no_clauses (the terms have no clause "
        "to allow it) or exists. More may be added"
    )
    credits: list[PreviewedCredit] | None = Field(
        default=None, description="In a dry run, the credits that would change"
    )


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
    removed_at: TimeText | None = Field(default=None, description="When staff removed the target")
    days: list[DayResponse] = Field(description="The uptime of up to 90 recent days, the oldest first")
    months: list[MonthResponse] = Field(description="The uptime of up to 13 recent months, the newest first")
    outages: list[OutageResponse] = Field(description="The target's outages, the newest first")
    corrections: list[CorrectionResponse] = Field(
        description="The corrections of the target's downtime, the newest first"
    )
    imported: ImportedHistoryResponse | None = None
    failed_requests: list[RequestCountResponse] = Field(
        default=[], description="Up to 10 request counts that include failed requests, the newest first"
    )
    measured_by_requests: bool = Field(
        default=False,
        description="Whether any plan in the current or future terms measures uptime by requests (`measure: "
        "requests`)",
    )
    exclusions: list[ExclusionResponse] = Field(
        default=[], description="All exclusions, even withdrawn ones, the newest first"
    )


class TrialResponse(Answer):
    trial: str
    results: list[ResultResponse]
    locations: list[str] = Field(
        default=[],
        description="The locations that were asked to run the trial. Set only in the response that starts "
        "the trial",
    )


class LocationResponse(Answer):
    location: str
    reported_at: str


class GroupResponse(Answer):
    group: str
    name: dict[Language, str]


class ProbingResponse(Answer):
    """The probe locations and status page groups that can be chosen for a target, and the number of targets
    in each state and at each location."""

    locations: list[LocationResponse]
    groups: list[GroupResponse]
    states: dict[str, int]
    targets_by_location: dict[str, int]


class ReferenceHostsResponse(Answer):
    hosts: list[str] | None = Field(description="Each as HOST:PORT. Null until somebody has chosen")
    ignored: list[str] = Field(description="The hosts that have become targets, and are no longer used")
    version: str = Field(description="Changes with `hosts`, and is empty until somebody has chosen")
    is_needed: bool = Field(
        description="Nobody has chosen, and not every agent is known to have its own hosts"
    )


class MeasuringProblems(Answer):
    """Shows which targets are not being measured. A target is measured if it is in `reported` and not in
    `problems`."""

    problems: dict[str, Measuring] = Field(
        description="The known targets that are not being measured, each with the reason"
    )
    reported: list[str] = Field(
        description="The targets that have ever had a state. Empty if the request's `reported_version` is "
        "still current"
    )
    reported_version: str
    monitored_since: TimeText | None = Field(
        default=None,
        description="The earliest time for which any target has a history. Null if any history was "
        "imported, or if there are no targets",
    )
    needs_reference_hosts: bool = False


LIST_TARGETS = Endpoint("GET", "/targets", list[TargetResponse])
GET_TARGET = Endpoint("GET", "/targets/{target}", TargetDetailsResponse)
ADD_TARGET = Endpoint("POST", "/targets", TargetResponse)
CHANGE_TARGET = Endpoint("PUT", "/targets/{target}", TargetResponse)
REMOVE_TARGET = Endpoint("DELETE", "/targets/{target}", NoneType)
CORRECT_DOWNTIME = Endpoint("POST", "/targets/{target}/corrections", CorrectionResponse)
EXCLUDE_DOWNTIME = Endpoint("POST", "/targets/{target}/exclusions", ExclusionResponse)
WITHDRAW_EXCLUSION = Endpoint(
    "POST", "/targets/{target}/exclusions/{exclusion}/withdrawal", ExclusionResponse
)
IMPORT_CORRECTIONS = Endpoint("POST", "/imported-corrections", NoneType)
GET_PROBING = Endpoint("GET", "/probing", ProbingResponse)
GET_REFERENCE_HOSTS = Endpoint("GET", "/reference-hosts", ReferenceHostsResponse)
SET_REFERENCE_HOSTS = Endpoint("PUT", "/reference-hosts", ReferenceHostsResponse)
GET_MEASURING = Endpoint("GET", "/measuring", dict[str, Measuring])
GET_REMOVED_TARGETS = Endpoint("GET", "/removed-targets", dict[str, str])
GET_MEASURING_PROBLEMS = Endpoint("GET", "/measuring-problems", MeasuringProblems)
BEGIN_TRIAL = Endpoint("POST", "/trials", TrialResponse)
GET_TRIAL = Endpoint("GET", "/trials/{trial}", TrialResponse)
