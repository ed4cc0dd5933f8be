"""The response of each service's `GET /conditions`, which lists the operational problems that staff must
fix."""

from __future__ import annotations

from typing import Literal

from garant.choices import Role
from garant.client.answer import Answer, Field


class ConditionKind(Answer):
    """A kind of operational problem that a service can report, with its urgency and advice on how to fix
    it."""

    name: str
    urgency: Literal["urgent", "soon"] = Field(
        description="How quickly staff must act. `soon` means that the problem can wait until the next "
        "working day"
    )
    role: Role = Field(default=Role.OPERATIONS, description="The role of the staff who can fix the problem")
    sentence: dict[str, str] = Field(
        description="A description of the problem in each language, with placeholders for the values of a "
        "`ConditionCase`"
    )
    advice: dict[str, str] = Field(description="How to fix the problem, in each language")
    page: str = Field(
        default="/system", description="The path of the console page that has details about the problem"
    )
    rules: list[str] = Field(
        default=[], description="The names of the Prometheus alerts that report the same problem"
    )
    stops_heartbeat: bool = False
    is_listed: bool = Field(
        default=False,
        description="Whether the console's Today screen already lists the affected tickets, credits or "
        "targets, and therefore does not show the cases of this problem",
    )
    has_own_alert: bool = Field(
        default=False,
        description="Whether staff get a separate, more detailed alert for this problem, so that no general "
        "alert is sent",
    )
    has_own_email: bool = Field(
        default=False,
        description="Whether staff get a separate email for this problem, so that the general alert is only "
        "posted to chats",
    )


class ConditionCase(Answer):
    """One occurrence of an operational problem. A problem that affects three targets has three cases."""

    subject: str = Field(
        default="",
        description="What is affected, such as a target. Empty if the problem can have only one occurrence",
    )
    value: float = Field(
        default=0,
        description="A figure for the problem's description. Depending on the problem, it is a count, a "
        "share, a duration in seconds, or a Unix time in seconds",
    )
    detail: str = Field(default="", description="The reason, in English")
    stage: int = Field(
        default=0,
        description="A number that rises when the problem gets worse. Staff are alerted again when it rises",
    )
    is_pending: bool = Field(
        default=False, description="Whether the problem exists, but is not yet a reason to alert staff"
    )
    services: list[str] = Field(
        default=[], description="The names of the services that report this occurrence of the problem"
    )


class ActiveCondition(ConditionKind):
    """An operational problem that exists right now, with its occurrences in `cases`."""

    cases: list[ConditionCase] = Field(min_length=1)
