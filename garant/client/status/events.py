"""The status service's endpoints for the history of an account, a subscription, a target or a ticket, and for
what has just changed, so that open pages can reload."""

from typing import Any, Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

SubjectKind = Literal["account", "subscription", "target", "ticket"]
"""What a history can be listed for."""


class ListedEvent(Answer):
    """An event that the journal has recorded (an input), or that such an event has caused (a result)."""

    recorded_at: Time
    position: str = Field(
        description="PARTITION/OFFSET of the journal's entry. A result adds /INDEX, as in its field `journal`"
    )
    kind: Literal["input", "result"]
    type: str = Field(description="The event's type, such as TicketOpened")
    author: str | None = Field(description="The staff id of the person who caused the input, if it is known")
    producer: str | None = Field(description="The program that published the input, such as /garant/support")
    reason: str | None = Field(
        description="The reason for a correction, the cause of an exclusion, or the errors behind a state"
    )
    rejection: str | None = Field(description="Why the input was rejected, so that it has no effect")
    source: str | None = Field(
        description="TOPIC/PARTITION/OFFSET of the record that the input was read from"
    )
    event: dict[str, Any]


class EventPage(Answer):
    zone: str = Field(description="The time zone of the terms")
    events: list[ListedEvent]


LIST_EVENTS = Endpoint("GET", "/events", EventPage)


def name_cursor(event: ListedEvent) -> str:
    """The value of the parameter `after` that continues a list after `event`."""
    return f"{event.recorded_at}/{event.position}"


class Changes(Answer):
    """The subjects that have changed, such as "tickets"."""

    subjects: list[str]
    cursor: str


GET_CHANGES = Endpoint("GET", "/changes", Changes)
