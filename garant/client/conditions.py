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
    urgency: Literal["urgent", "soon"] = Field(description="soon: it can wait until the next working day")
    role: Role = Field(default=Role.OPERATIONS, description="Of the people who can mend it")
    sentence: dict[str, str] = Field(description="By language, with placeholders for a case's values")
    advice: dict[str, str] = Field(description="What to do, by language")
    page: str = Field(default="/system", description="The page of the console that says more")
    rules: list[str] = Field(default=[], description="The Prometheus alerts that bring the same news")
    stops_heartbeat: bool = False
    is_listed: bool = Field(default=False, description="Today lists its tickets, credits or targets instead")
    has_own_alert: bool = Field(default=False, description="Staff get a more detailed alert instead")
    has_own_email: bool = Field(default=False, description="Only chats are told: staff get another email")


class ConditionCase(Answer):
    """One occurrence of an operational problem, such as the occurrence for one target."""

    subject: str = Field(default="", description="Empty if the condition can have only one case")
    value: float = Field(default=0, description="A count, a share, seconds, or a Unix time in seconds")
    detail: str = Field(default="", description="The reason, in English")
    stage: int = Field(default=0, description="It rises when the case gets worse, and staff are told again")
    is_pending: bool = Field(default=False, description="It holds, but nobody has to be told yet")
    services: list[str] = Field(default=[], description="Those that report it")


class ActiveCondition(ConditionKind):
    """An operational problem that exists right now, with its occurrences in `cases`."""

    cases: list[ConditionCase] = Field(min_length=1)
