"""The SLA service's one JSON route: the states of the targets of an instance."""

from __future__ import annotations

from shared.choices import State
from shared.contracts.answer import Answer
from shared.contracts.endpoint import Endpoint
from shared.contracts.fields import TimeText


class TargetStateResponse(Answer):
    target: str
    state: State
    since: TimeText | None
    last_decided_slot: TimeText | None


LIST_TARGET_STATES = Endpoint("GET", "/targets", list[TargetStateResponse])
