"""Pagination of lists.

A route takes `limit` and `after`, and returns a plain list in which new rows come last. If there are more
rows, the `Link` header holds the URL of the next page, relative to the request's URL (RFC 8288).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Annotated, Any
from urllib.parse import urlencode

from fastapi import Depends, Request, Response
from pydantic import BaseModel, ConfigDict, Field

from shared.web.api import Text


class _Page(BaseModel):
    """A list's query parameters. An unknown one is an error, as ignoring it would return the whole list."""

    model_config = ConfigDict(extra="forbid")

    limit: int = Field(
        100, ge=1, le=1_000, description="How many at most; the header `Link` leads to the next page"
    )


class PageById(_Page):
    """A page of a list that is ordered by ids."""

    after: Text = Field(default="", description="Only what comes after this id")


class PageByNumber(_Page):
    """A page of a list that is ordered by numbers."""

    after: int = Field(default=0, ge=0, lt=2**63, description="Only what comes after this number")


PAGED: dict[int | str, dict[str, Any]] = {
    200: {
        "headers": {
            "Link": {
                "description": 'Where there is more: `<?after=...>; rel="next"`, relative to the request',
                "schema": {"type": "string"},
            }
        }
    }
}
"""The `responses` of a route that returns pages."""


class _PageCutter:
    """Cuts a list at the end of a page, and sets the header that leads to the next page."""

    def __init__(self, request: Request, response: Response) -> None:
        self._request, self._response = request, response

    def __call__[T](self, rows: Sequence[T], page: _Page, key: Callable[[T], object]) -> Sequence[T]:
        """Returns the first `page.limit` rows. `key` returns a row's id or number, which the link to the next
        page uses as `after`."""
        if len(rows) > page.limit:
            query = [one for one in self._request.query_params.multi_items() if one[0] != "after"]
            query.append(("after", str(key(rows[page.limit - 1]))))
            self._response.headers["Link"] = f'<?{urlencode(query)}>; rel="next"'
        return rows[: page.limit]


async def _new_cutter(request: Request, response: Response) -> _PageCutter:
    """The dependency behind `CutPage`. It is a coroutine, as FastAPI would run a plain class in a thread."""
    return _PageCutter(request, response)


CutPage = Annotated[_PageCutter, Depends(_new_cutter)]
