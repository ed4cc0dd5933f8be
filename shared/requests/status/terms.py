"""The request that checks or publishes terms."""

from __future__ import annotations

from datetime import date
from typing import Any

from pydantic import (
    BaseModel,
    ConfigDict,
    Field,
)


class NewTerms(BaseModel):
    """A complete version of the terms, as `garant terms template` prints it."""

    model_config = ConfigDict(extra="forbid")
    version: str = Field(min_length=1, max_length=200)
    effective_on: date
    major: bool = Field(description="Whether every customer is notified by email")
    terms: dict[str, Any]
    form: int = Field(default=0, description="May be given, but the terms decide which form they need")
    built_in_applied: bool | None = Field(
        default=None,
        description="Whether the built-in terms applied before the first terms, which decide it for good. "
        "false: nothing is promised for the time before them. The default is true if somebody has kept the "
        "built-in terms. Otherwise it is false, but the field is required if a subscription starts earlier",
    )
    only_affected: bool = Field(
        default=False, description="With `major`: email only the customers for whom something changes"
    )
    plan_changes: dict[str, str] = Field(
        default={},
        description="The plans, by subscription, that you will assign in billing next. This assigns nothing, "
        "but those customers' emails wait until you have",
    )
