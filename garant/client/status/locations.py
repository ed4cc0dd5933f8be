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
    monitor: str | None = Field(
        description="The format in which a third-party monitor reports, or null if the location is a Garant "
        "agent"
    )
    trusted: bool = Field(
        description="Whether the outages that this monitor reports earn credits without a confirmation by "
        "staff"
    )
    silent_after_minutes: int | None = Field(
        description="The number of minutes without a call after which the location counts as silent. Null "
        "if the monitor sends no heartbeats"
    )
    repeats_every_minutes: int | None = Field(
        default=None, description="How often the monitor repeats an ongoing outage, or null if it does not"
    )
    state: Literal["reporting", "silent", "new"] = Field(
        description="Whether the location is reporting. `new` means that it has never called the receiver"
    )
    heard_at: TimeText | None = Field(
        description="When the location last called the receiver, including heartbeats"
    )
    reported_at: TimeText | None = Field(
        description="When the location last called the receiver with more than a heartbeat"
    )
    problem: str | None = Field(
        description="What was wrong with the location's last call to the receiver, in English"
    )
    problem_at: TimeText | None
    targets: list[str] = Field(description="The ids of the targets that are assigned to this location")
    tied_targets: list[str] = Field(default=[], description="Always empty. See `GET /disagreements`")
    untested_targets: list[str] = Field(
        default=[],
        description="The targets for which this monitor has never sent an alert, unless staff dismissed the "
        "warning",
    )
    author: str = Field(description="The staff id of the person who last changed the location")
    added_at: TimeText


class ReportedName(Answer):
    """The latest state that a third-party monitor has reported for one system. `name` is the monitor's own
    name for that system."""

    name: str
    target: str | None = Field(
        description="The id of the target that this name is mapped to, or null if it is not mapped yet"
    )
    state: Literal["up", "down"]
    since: TimeText
    received_at: TimeText
    has_expired: bool = Field(
        default=False, description="Whether the monitor has stopped repeating `down` without reporting `up`"
    )
    is_passed_test: bool = Field(default=False, description="Whether this is a test alert for a known target")


class SuggestedCorrection(Answer):
    """A correction of downtime that Garant suggests to staff. A monitor reported `state` for this interval,
    but the report came too late to count. The target's history shows a different state for the interval."""

    id: str
    location: str
    target: str
    state: Literal["up", "down"]
    starts_at: TimeText | None = Field(
        description="The start of the interval, or null if the monitor's report of the start was lost"
    )
    ends_at: TimeText


class RemoteLocationDetails(RemoteLocation):
    names: list[ReportedName] = Field(
        description="The systems that the monitor has reported on, the most recently reported first"
    )
    suggestions: list[SuggestedCorrection]
    how_to_test: str | None = Field(
        default=None, description="How to fire an alert in this monitor that tests a target, in English"
    )


class LocationToken(Answer):
    """A probe location's new access token, with setup instructions. The token is not stored, so it cannot be
    shown again."""

    location: RemoteLocation
    token: str
    receiver_url: str
    setup: str = Field(
        description="The command that installs an agent, or the configuration to paste into a third-party "
        "monitor"
    )
    sign_of_life: str | None = Field(
        description="The configuration that makes a third-party monitor send regular heartbeats"
    )


class ReceiverStatus(Answer):
    url: str | None = Field(
        description="The URL to which probe locations send their reports, or null if the receiver is "
        "switched off"
    )


class UnconfirmedOutage(Answer):
    """Downtime that only untrusted monitors have reported, and that no correction covers."""

    target: str
    starts_at: TimeText
    ends_at: TimeText
    is_lasting: bool = Field(
        description="Whether the outage is still ongoing. If so, `ends_at` is the end of the downtime that "
        "has been counted so far"
    )
    monitors: list[str] = Field(description="The locations that reported the outage")
    has_expired: bool = Field(
        default=False,
        description="Whether a monitor, trusted or not, stopped repeating the outage without reporting its "
        "end. The interval then includes the unmeasured time that followed",
    )


class Disagreement(Answer):
    """Time that counts as uptime although `location` saw the target down. It grows while that goes on."""

    id: str = Field(description="The parts of a disagreement that downtime has interrupted have the same id")
    target: str
    location: str
    starts_at: TimeText
    ends_at: TimeText


class CreditCheck(Answer):
    has_monitors: bool = Field(
        description="Whether any credit could be based on downtime that only an untrusted monitor reported"
    )
    unconfirmed: list[bool] | None = Field(
        description="For each credit in the request, whether it is based on unconfirmed downtime. Null if "
        "the service cannot tell yet, and the caller should retry"
    )


LIST_UNCONFIRMED_OUTAGES = Endpoint("GET", "/unconfirmed-outages", list[UnconfirmedOutage])
CHECK_CREDITS = Endpoint("POST", "/unconfirmed-outages/check", CreditCheck)
LIST_DISAGREEMENTS = Endpoint("GET", "/disagreements", list[Disagreement])
DISMISS_DISAGREEMENTS = Endpoint("POST", "/disagreements/dismiss", NoneType)
GET_RECEIVER = Endpoint("GET", "/receiver", ReceiverStatus)
LIST_LOCATIONS = Endpoint("GET", "/locations", list[RemoteLocation])
GET_LOCATION = Endpoint("GET", "/locations/{location}", RemoteLocationDetails)
ADD_LOCATION = Endpoint("POST", "/locations", LocationToken)
CHANGE_LOCATION = Endpoint("PATCH", "/locations/{location}", RemoteLocationDetails)
REPLACE_LOCATION_TOKEN = Endpoint("POST", "/locations/{location}/token", LocationToken)
REMOVE_LOCATION = Endpoint("DELETE", "/locations/{location}", NoneType)
