"""What staff write on the status page: incidents, their updates, and maintenance."""

from __future__ import annotations

from operator import not_
from typing import Annotated

from pydantic import Field, ValidationInfo, field_validator

from garant.client.status.incidents import Impact, Status
from garant.errors import InvalidValue
from shared.requests.request_body import RequestBody
from shared.requests.status.fields import Components, InstantText, Texts, Title


class Post(RequestBody):
    """The fields that all status page posts share. They say who is notified.

    A repeated request is recognised by a hash of its body. The `notify_` fields are hashed only if they
    differ from their defaults, so a retry still matches a request sent to a release that lacked them.
    """

    notify_subscribers: bool = Field(
        default=True,
        exclude_if=bool,
        description="Whether the page's subscribers and announcement webhooks get it",
    )
    notify_customers: bool = Field(
        default=False,
        exclude_if=not_,
        description="Whether it is emailed to the contacts of the customers who use the affected targets",
    )


class ChosenOutage(RequestBody):
    """Selects the outages of `target` that overlap a time span, to add to an incident or remove from it."""

    target: str = Field(max_length=200)
    starts_at: InstantText
    ends_at: InstantText | None = Field(default=None, description="By default now")
    included: bool = True


_Targets = Annotated[
    Components,
    Field(
        description="Affected targets that are not on the page, or those of a component that are affected "
        "if not all are. An incident or maintenance that begins with targets and no component is private"
    ),
]


class NewIncident(Post):
    title: Title
    text: Texts
    impact: Impact
    components: Components = ()
    status: Status = "investigating"
    at: InstantText | None = Field(default=None, description="When it began; by default now")
    targets: _Targets = Field(default=(), exclude_if=not_)
    outages: tuple[ChosenOutage, ...] = Field(
        default=(), max_length=1_000, exclude_if=not_, description="Outages that ended before it was opened"
    )


class NewUpdate(Post):
    """An update to an incident. Omitted fields keep the incident's current values."""

    text: Texts
    status: Status | None = None
    impact: Impact | None = None
    components: Components | None = None
    at: InstantText | None = Field(default=None, description="By default now")
    targets: _Targets | None = Field(default=None, exclude_if=lambda targets: targets is None)


class EditedTitle(RequestBody):
    title: Title = Field(description="It replaces the title in all languages")


class EditedUpdate(RequestBody):
    text: Texts = Field(description="It replaces the text in all languages")


class NewPostMortem(Post):
    """A post-mortem. An incident's first one is announced in an update; a replacement is not announced."""

    text: Texts = Field(description="Markdown: headings, lists, emphasis and links")


class MaintenancePlan(Post):
    """The description and the times of a planned maintenance."""

    title: Title
    text: Texts = Field(description="What is done, and what visitors will notice of it")
    starts_at: InstantText
    ends_at: InstantText

    @field_validator("ends_at")
    @classmethod
    def _check_end(cls, ends_at: int, info: ValidationInfo) -> int:
        if ends_at <= info.data.get("starts_at", 0):
            raise InvalidValue("it must end after it begins", "end")
        return ends_at


class NewMaintenance(MaintenancePlan):
    components: Components = Field(default=(), description="Public ids of what may be interrupted")
    targets: _Targets = Field(default=(), exclude_if=not_)
