"""The status service's endpoints for probe locations that report over HTTPS: Garant's agents, and the
vendor's third-party monitors."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class RemoteLocation(Answer):
    location: str
    monitor: str | None = Field(description="The format of another monitor; null: one of Garant's agents")
    trusted: bool = Field(description="Whether a monitor's outages need no confirmation")
    silent_after_minutes: int | None = Field(description="null: the monitor sends no sign of life")
    state: Literal["reporting", "silent", "new"] = Field(description="new: it has never called")
    heard_at: TimeText | None = Field(description="Its last call of any kind")
    reported_at: TimeText | None = Field(description="Its last call that was more than a sign of life")
    problem: str | None = Field(description="What was wrong with its last call, in English")
    problem_at: TimeText | None
    targets: list[str] = Field(description="Those that are assigned to it")
    tied_targets: list[str] = Field(description="Those of them on which the votes could tie")
    author: str = Field(description="Who changed it last")
    added_at: TimeText


class ReportedName(Answer):
    """A system that a third-party monitor has reported on, under the monitor's name for it, with its latest
    state."""

    name: str
    target: str | None = Field(description="null: it belongs to no target yet")
    state: Literal["up", "down"]
    since: TimeText
    received_at: TimeText


class SuggestedCorrection(Answer):
    """A correction of downtime that Garant suggests to staff. A monitor reported this interval too late to be
    counted, and the target's history has a different state for it."""

    id: str
    location: str
    target: str
    state: Literal["up", "down"]
    starts_at: TimeText | None = Field(description="null: the call about its beginning was lost")
    ends_at: TimeText


class RemoteLocationDetails(RemoteLocation):
    names: list[ReportedName] = Field(description="The latest to arrive first")
    suggestions: list[SuggestedCorrection]


class LocationToken(Answer):
    """A location's token, which is not stored and cannot be shown again."""

    location: RemoteLocation
    token: str
    receiver_url: str
    setup: str = Field(description="The command that installs an agent, or what to paste into a monitor")
    sign_of_life: str | None = Field(description="What makes a monitor call regularly")


class ReceiverStatus(Answer):
    url: str | None = Field(description="Where locations reach the receiver; null: it is switched off")


class UnconfirmedOutage(Answer):
    """Downtime that only untrusted monitors have reported, and that no correction covers."""

    target: str
    starts_at: TimeText
    ends_at: TimeText
    is_lasting: bool = Field(description="The outage goes on; `ends_at` is how far it counts by now")
    monitors: list[str] = Field(description="The locations that reported it")


class CreditCheck(Answer):
    has_monitors: bool = Field(description="Whether any credit could rest on an untrusted monitor")
    unconfirmed: list[bool] | None = Field(description="For each credit whether it does; null: ask again")


LIST_UNCONFIRMED_OUTAGES = Endpoint("GET", "/unconfirmed-outages", list[UnconfirmedOutage])
CHECK_CREDITS = Endpoint("POST", "/unconfirmed-outages/check", CreditCheck)
GET_RECEIVER = Endpoint("GET", "/receiver", ReceiverStatus)
LIST_LOCATIONS = Endpoint("GET", "/locations", list[RemoteLocation])
GET_LOCATION = Endpoint("GET", "/locations/{location}", RemoteLocationDetails)
ADD_LOCATION = Endpoint("POST", "/locations", LocationToken)
CHANGE_LOCATION = Endpoint("PATCH", "/locations/{location}", RemoteLocationDetails)
REPLACE_LOCATION_TOKEN = Endpoint("POST", "/locations/{location}/token", LocationToken)
REMOVE_LOCATION = Endpoint("DELETE", "/locations/{location}", NoneType)
