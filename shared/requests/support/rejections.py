"""The request bodies and query parameters of the support service's routes for rejected events."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from garant.client.support.rejections import RejectionState
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId
from shared.web.paging import PageByNumber


class RejectionPage(PageByNumber):
    state: RejectionState = "open"
    topic: AnyId | None = Field(None, description="Only events of this topic, such as ticket.events")


class RejectionNumbers(RequestBody):
    rejections: list[Annotated[int, Field(ge=1, lt=2**63, strict=True)]] = Field(max_length=1_000)
