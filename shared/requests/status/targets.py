"""The requests that list, try and configure targets, and correct their history."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from garant.client.status.targets import UptimeStatus
from garant.errors import InvalidValue
from garant.events import MAX_CHECKS, MAX_LOCATIONS, MAX_REFERENCE_HOSTS
from shared.requests.status.checks import HostText, ProbeCheck, PromQlText
from shared.requests.status.fields import InstantText
from shared.targets.checks import TARGET
from shared.targets.reference_hosts import format_reference_host, read_reference_host
from shared.web.paging import PageByNumber


def _one_line(text: str) -> str:
    if not text.strip() or not text.isprintable():
        raise InvalidValue("write it in one line, and not empty", "line")
    return text.strip()


class Trial(BaseModel):
    """A target to probe as a trial. Agents probe only addresses that their own configuration files allow."""

    model_config = ConfigDict(extra="forbid")
    name: Annotated[str, AfterValidator(_one_line)] = Field(
        max_length=200, description="As customers know it"
    )
    host: HostText | None = Field(default=None, description="Host name or address, which checks need")
    checks: list[ProbeCheck] = Field(
        default=[], max_length=MAX_CHECKS, description="None are needed if all locations are other monitors"
    )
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


def _reference_host(text: str) -> str:
    return format_reference_host(read_reference_host(text))


class ReferenceHosts(BaseModel):
    model_config = ConfigDict(extra="forbid")
    hosts: list[Annotated[str, AfterValidator(_reference_host)]] = Field(
        max_length=MAX_REFERENCE_HOSTS, description="Each as HOST:PORT. An empty list means none"
    )
    version: str | None = Field(default=None, description="As last read. If it is outdated, you get a 409")


class TargetPage(PageByNumber):
    """Filters and paging for the list of targets."""

    q: str = Field(default="", max_length=200, description="A part of the name, id or host")
    state: UptimeStatus | None = None
    target: list[str] = Field(default=[], max_length=100, description="Only these ids; may be repeated")


class NewCorrection(BaseModel):
    """Sets the target's state from `starts_at` until `ends_at`, overriding the measurements."""

    model_config = ConfigDict(extra="forbid")
    starts_at: InstantText
    ends_at: InstantText
    state: Literal["up", "down", "unmeasured"]
    reason: Annotated[str, AfterValidator(_one_line)] = Field(
        max_length=1_000, description="It is kept for ever, so do not name anybody"
    )


class DryRun(BaseModel):
    model_config = ConfigDict(extra="forbid")
    dry_run: bool = Field(default=False, description="Change nothing, but return `warnings` and `credits`")
    with_credits: bool = Field(default=True, description="If false, a dry run skips `credits` and is quicker")


class NewExclusion(DryRun):
    """Excludes downtime for the `subscriptions`, or for all if that field is missing. Customers see `clause`
    (the title of a clause in the terms), followed by `cause`. At least one of these two is needed."""

    starts_at: InstantText
    ends_at: InstantText
    clause: str | None = None
    cause: Annotated[str, AfterValidator(_one_line)] | None = None
    subscriptions: tuple[str, ...] | None = Field(default=None, min_length=1, max_length=10_000)


class CorrectionBatch(BaseModel):
    """A group of `size` distinct corrections that share this `id` and may span several requests. Credits are
    computed once all have arrived, or five minutes after the latest arrival."""

    model_config = ConfigDict(extra="forbid")
    id: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00-\x1f]*$")
    size: int = Field(ge=1, le=2**31 - 1)


class ImportedCorrection(BaseModel):
    """A target's state from `starts_at` until `ends_at`, as recorded by a previously used monitor."""

    model_config = ConfigDict(extra="forbid")
    target: str = Field(min_length=1, max_length=200)
    starts_at: InstantText
    ends_at: InstantText
    state: Literal["up", "down"]
    reason: str = Field(default="", max_length=1_000, pattern=r"^[^\x00-\x1f]*$")
    batch: CorrectionBatch | None = None


class ImportedCorrections(BaseModel):
    model_config = ConfigDict(extra="forbid")
    corrections: list[ImportedCorrection] = Field(min_length=1, max_length=100)
