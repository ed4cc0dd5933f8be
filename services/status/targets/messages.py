"""What the API about targets is sent, and what it answers."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Literal

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from services.status.api_requests import InstantText
from services.status.api_responses import Time
from services.status.site.model import Condition
from services.status.targets.checks import HostText, ProbeCheck, PromQlText
from services.status.targets.latest_results import Results
from shared.events import MAX_CHECKS, MAX_LOCATIONS
from shared.locales.locale import Language
from shared.targets.checks import TARGET
from shared.time import format_instant
from shared.web.paging import PageByNumber


def _one_line(text: str) -> str:
    if not text.strip() or not text.isprintable():
        raise ValueError("write it in one line, and not empty")
    return text.strip()


class Trial(BaseModel):
    """What to probe. Only addresses that the agents' own files allow are probed."""

    model_config = ConfigDict(extra="forbid")
    name: Annotated[str, AfterValidator(_one_line)] = Field(
        max_length=200, description="As customers know it"
    )
    host: HostText = Field(description="Host name or address")
    checks: list[ProbeCheck] = Field(min_length=1, max_length=MAX_CHECKS)
    locations: list[Annotated[str, Field(pattern=f"^{TARGET}$")]] = Field(
        min_length=1, max_length=MAX_LOCATIONS, description="Where agents probe it from"
    )
    query: PromQlText | None = Field(
        default=None,
        description='For Prometheus locations, where a check has none. Left out, it stays; "" removes it',
    )


class TargetSettings(Trial):
    interval_s: int = Field(default=10, ge=1, le=86_400)
    confirm_down: int = Field(default=2, ge=1, le=100, description="Slots that confirm an outage")
    confirm_up: int = Field(default=2, ge=1, le=100, description="Slots that confirm its end")
    page_group: str | None = Field(
        default=None, max_length=40, description="Group of the status page that shows it; null: not public"
    )


class NewTarget(TargetSettings):
    target: str | None = Field(default=None, pattern=f"^{TARGET}$", description="By default made of the name")


class NewCorrection(BaseModel):
    """How the target was from `starts_at` until `ends_at`, whatever was measured."""

    model_config = ConfigDict(extra="forbid")
    starts_at: InstantText
    ends_at: InstantText
    state: Literal["up", "down", "unmeasured"]
    reason: Annotated[str, AfterValidator(_one_line)] = Field(
        max_length=1_000, description="It is kept for ever, so do not name anybody"
    )


class ResultResponse(BaseModel):
    location: str
    check: str
    at: str
    outcome: Literal["up", "down", "unknown"]
    rtt_ms: float | None
    error: str | None
    warning: str | None = Field(default=None, description="What staff should see to, although it is up")


class TargetResponse(BaseModel):
    target: str
    name: str
    host: str | None = Field(description="null where only the agents' file has it")
    source: Literal["console", "file"] | None = Field(
        description="Where it is configured: here, or in the agents' file, which wins; null: nowhere any more"
    )
    state: Literal["up", "down", "unmeasured", "silent"] = Field(description="silent: nothing is reported")
    since: Time | None
    reported_at: Time | None
    uptime_percent: str | None = Field(description="Of this month so far, counted as for credits")
    promised_percent: str | None
    interval_s: int | None
    checks: list[ProbeCheck]
    locations: list[str]
    results: list[ResultResponse] = Field(description="The latest of each location and check")
    components: list[str] = Field(description="Where the status page shows it")
    page_group: str | None
    author: str | None = Field(description="Who configured it")
    configured_at: Time | None


class MonthResponse(BaseModel):
    month: str
    uptime_percent: str | None
    promised_percent: str | None = Field(description="null: no uptime is promised")
    met: bool | None = Field(description="Of an open month: false only once it can no longer be met")
    down_ms: int


class DayResponse(BaseModel):
    day: date
    uptime_percent: str | None
    down_ms: int


class OutageResponse(BaseModel):
    model_config = ConfigDict(from_attributes=True)
    starts_at: Time
    ends_at: Time | None
    down_ms: int


class CorrectionResponse(BaseModel):
    model_config = ConfigDict(from_attributes=True)
    starts_at: Time
    ends_at: Time
    state: Literal["up", "down", "unmeasured"]
    reason: str
    author: str
    at: Time


class ImportedHistoryResponse(BaseModel):
    """The time that history from a former monitor spans, and who imported the last of it when."""

    starts_at: Time
    ends_at: Time
    author: str
    at: Time


class TargetDetailsResponse(TargetResponse):
    confirm_down: int | None
    confirm_up: int | None
    query: str | None = None
    days: list[DayResponse] = Field(description="Up to 90, the oldest first")
    months: list[MonthResponse] = Field(description="Up to 13, the newest first")
    outages: list[OutageResponse] = Field(description="The newest first")
    corrections: list[CorrectionResponse] = Field(description="The newest first")
    imported: ImportedHistoryResponse | None = None


class TrialResponse(BaseModel):
    trial: str
    results: list[ResultResponse]


class LocationResponse(BaseModel):
    location: str
    reported_at: str


class GroupResponse(BaseModel):
    group: str
    name: dict[Language, str]


class ProbingResponse(BaseModel):
    """What one can choose for a target, and how many targets are in each state."""

    locations: list[LocationResponse]
    groups: list[GroupResponse]
    states: dict[str, int]


class TargetPage(PageByNumber):
    """Which targets a list has."""

    q: str = Field(default="", max_length=200, description="A part of the name, id or host")
    state: Condition | None = None


def result_responses(results: Results) -> list[ResultResponse]:
    return [
        ResultResponse(
            location=location,
            check=check,
            at=format_instant(one.slot),
            outcome=one.outcome,
            rtt_ms=None if one.rtt_us is None else round(one.rtt_us / 1_000, 1),
            error=None if one.outcome == "up" else one.error,
            warning=one.error if one.outcome == "up" else None,
        )
        for (location, check), one in sorted(results.items())
    ]
