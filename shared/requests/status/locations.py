"""The requests that add and change the locations that report over HTTPS."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from shared.requests.request_body import RequestBody
from shared.targets.checks import TARGET

_Name = Annotated[str, Field(min_length=1, max_length=200)]
_SilentAfter = Annotated[
    int | None,
    Field(ge=0, le=10_080, description="For a monitor that sends a sign of life; 0 or null: it sends none"),
]
"""The minutes without a sign of life after which a monitor counts as silent. 0 and None both mean never.
`garant.client` has to send 0, because it leaves out fields that are None."""
_RepeatsEvery = Annotated[
    int | None,
    Field(ge=0, le=1_440, description="How often a monitor repeats an ongoing outage; 0 or null: never"),
]


class NewLocation(RequestBody):
    """A location to add. For a monitor, `repeats_every_minutes` defaults to what its setup guide uses."""

    location: str = Field(pattern=f"^{TARGET}$")
    monitor: str | None = Field(default=None, description="The format of another monitor; null: an agent")
    trusted: bool = Field(default=False, description="Whether a monitor's outages need no confirmation")
    silent_after_minutes: _SilentAfter = None
    repeats_every_minutes: _RepeatsEvery = None
    targets: list[_Name] = Field(default=[], description="The targets to assign to it")


class LocationChange(RequestBody):
    """A change to a location. What is left out stays as it is."""

    trusted: bool = False
    silent_after_minutes: _SilentAfter = None
    repeats_every_minutes: _RepeatsEvery = None
    targets: list[_Name] = Field(default=[], description="All the targets that are assigned to it")
    names: dict[_Name, _Name | None] = Field(
        default={}, description="The target for a monitor's name, which is assigned, too; null undoes that"
    )
    clear: list[_Name] = Field(default=[], description="Names whose outage is over, although no call said so")
    dismiss: list[_Name] = Field(
        default=[], description="Ids of suggested corrections or of untested targets"
    )


class Dismissal(RequestBody):
    ids: list[_Name] = Field(max_length=10_000, description="The ids of the disagreements to dismiss")


class CreditTotal(RequestBody):
    """A credit's total to check for unconfirmed outages, and the position of the journal entry behind it."""

    subscription: str
    credit: str
    total: int = Field(description="In hundredths")
    partition: int
    offset: int
