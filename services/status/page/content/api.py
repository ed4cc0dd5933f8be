"""The route that tells staff the status page's address and components."""

from __future__ import annotations

from collections.abc import Callable, Collection

from fastapi import APIRouter

from garant.client.status.page import ComponentResponse, PageResponse
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Scope

PublicIds = Callable[[Collection[str] | None], list[str]]
"""A function that returns the ids of all public components, for validating the ids in a request. It is given
the request's ids, and raises Unavailable if any is unknown while the service is still reading events."""


def describe_components(scope: Scope) -> list[ComponentResponse]:
    return [
        ComponentResponse(component=id, name=dict(one.name), targets=list(one.targets))
        for id, one in scope.components.items()
    ]


def page_routes(page: Callable[[], PageConfig]) -> APIRouter:
    routes = APIRouter(tags=["page"])

    @routes.get("/page")
    def show_page() -> PageResponse:
        """Returns the status page's URL, language and components, in page order."""
        config = page()
        components = [
            ComponentResponse(component=one.id, name=dict(one.name), targets=list(one.targets))
            for one in config.components
        ]
        return PageResponse(
            url=config.url, language=config.language, components=components, mistakes=list(config.mistakes)
        )

    return routes
