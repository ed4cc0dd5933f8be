"""The activity log, which records who changed what. Billing, support and the status service each store the
entries for their own changes."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time


class Activity(Answer):
    """A change that a person or a program made."""

    position: str = Field(
        description="A key that sorts the changes of all services by time. Pass it as `after` to get the "
        "next page"
    )
    at: Time
    author: str | None = Field(
        description="The staff id of the person who made the change, or null if a program made it and named "
        "no author"
    )
    action: str = Field(description="The kind of change, such as invoice.voided")
    subject: str | None = Field(description="The id of the object that was changed")
    account: str | None
    reason: str | None


LIST_ACTIVITY = Endpoint("GET", "/activity", list[Activity])
