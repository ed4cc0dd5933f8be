"""What staff write on the status page: incidents, their updates, and maintenance."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict, Field, ValidationInfo, field_validator

from garant.client.status.incidents import Impact, Status
from shared.requests.status.fields import Components, InstantText, Texts, Title


class _Request(BaseModel):
    model_config = ConfigDict(extra="forbid")


class NewIncident(_Request):
    title: Title
    text: Texts
    impact: Impact
    components: Components = ()
    status: Status = "investigating"
    at: InstantText | None = Field(default=None, description="When it began; by default now")


class NewUpdate(_Request):
    """What is left out stays as it is."""

    text: Texts
    status: Status | None = None
    impact: Impact | None = None
    components: Components | None = None
    at: InstantText | None = Field(default=None, description="By default now")


class MaintenancePlan(_Request):
    """What is done, and when."""

    title: Title
    text: Texts = Field(description="What is done, and what visitors will notice of it")
    starts_at: InstantText
    ends_at: InstantText

    @field_validator("ends_at")
    @classmethod
    def _check_end(cls, ends_at: int, info: ValidationInfo) -> int:
        if ends_at <= info.data.get("starts_at", 0):
            raise ValueError("it must end after it begins")
        return ends_at


class NewMaintenance(MaintenancePlan):
    components: Components = Field(description="Public ids of what may be interrupted, at least one")
