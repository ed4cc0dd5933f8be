"""The SLA service's only JSON endpoint, which lists the states of the targets that the called instance
handles."""

from __future__ import annotations

from garant.choices import State
from garant.client.answer import Answer
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class TargetStateResponse(Answer):
    target: str
    state: State
    since: TimeText | None
    last_decided_slot: TimeText | None


LIST_TARGET_STATES = Endpoint("GET", "/targets", list[TargetStateResponse])
