"""The status service's endpoint that describes the status page and lists its components."""

from __future__ import annotations

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint


class ComponentResponse(Answer):
    component: str
    name: dict[Language, str]


class PageResponse(Answer):
    url: str = Field(description="Where people read it, empty where that is not configured")
    language: Language = Field(description="In which people read it by default")
    components: list[ComponentResponse]
    mistakes: list[str] = Field(default=[], description="Why the last edit of the page's file is not in use")


GET_PAGE = Endpoint("GET", "/page", PageResponse)
