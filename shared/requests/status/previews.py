"""The requests for previews. Events and spans are JSON texts, so that a worker process can decode them."""

from typing import Any

from pydantic import Field

from shared.requests.request_body import RequestBody


class PreviewedEvents(RequestBody):
    events: list[str] = Field(description="Each event as JSON, in the order in which it would be published")


class ObservedHistory(RequestBody):
    spans: list[str] = Field(description="Each span as JSON: target, starts_at and ends_at (ms), state")
    now: int = Field(gt=0, lt=2**42, description="When the spans were read (ms). Open outages end then")


class ComparedTerms(RequestBody):
    draft: dict[str, Any] = Field(description="The body that POST /terms would get")
    plan: str | None = Field(default=None, description="Compare as if every subscription had this plan")
    first: str | None = Field(default=None, alias="from", description="The first day or month to compare")
    last: str | None = Field(default=None, alias="to", description="The last day or month, like 2026-10")
    waited_s: float = Field(default=0, ge=0, description="Seconds since you first asked for this comparison")
