"""The status service's endpoint that describes the status page and lists its components."""

from __future__ import annotations

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint


class ComponentResponse(Answer):
    component: str
    name: dict[Language, str]
    targets: list[str] = Field(default=[], description="The ids of the targets that make up the component")


class PageResponse(Answer):
    url: str = Field(description="The public URL of the status page, or empty if no URL is configured")
    language: Language = Field(description="The default language of the status page")
    components: list[ComponentResponse]
    mistakes: list[str] = Field(
        default=[],
        description="The errors that keep the last edit of the status page's configuration file from taking "
        "effect",
    )


GET_PAGE = Endpoint("GET", "/page", PageResponse)
