"""Combines a page's GET requests to one service into a single batch request."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import cache
from typing import Any

from garant.client import RequestRefused, ServiceClient, add_query, read_refusal
from garant.client.batch import GET_BATCH, BatchedResponse
from garant.client.endpoint import Endpoint
from shared.pages.context import PageContext

_ROWS_MOST = 1_000


class Batch:
    """Collects GET requests, and sends them together at the end of its `with` block. Each method returns a
    function that waits for the response, like `PageContext.start`.

    The service answers the requests one after the other, so a hanging database holds up the whole batch. If a
    request must work even when the database hangs, batch it only with requests that need no database.
    """

    def __init__(self, request: PageContext, service: ServiceClient) -> None:
        self._request, self._service = request, service
        self._addresses: list[str] = []

    def __enter__(self) -> Batch:
        return self

    def __exit__(self, *_: object) -> None:
        self._wait = self._request.start(self._send)

    def call[T](
        self, endpoint: Endpoint[T], /, *ids: str, unless: Collection[int] = (), **query: Any
    ) -> Callable[[], T | None]:
        """Queues a request. The returned function gives its result, or None for a status in `unless`."""
        wait = self.request(endpoint, *ids, unless=unless, **query)
        return cache(lambda: None if (response := wait()) is None else endpoint.read(response.body))

    def read_all[T](
        self, endpoint: Endpoint[list[T]], /, *, unless: Collection[int] = (), **query: Any
    ) -> Callable[[], list[T] | None]:
        """Like `call`, but gets all rows of a paginated endpoint."""
        first = self.call(endpoint, unless=unless, limit=_ROWS_MOST, **query)

        @cache
        def wait() -> list[T] | None:
            if len(first() or ()) < _ROWS_MOST:
                return first()
            return self._request.unless_away(lambda: self._service.read_all(endpoint, **query))

        return wait

    def request(
        self, endpoint: Endpoint[Any], /, *ids: str, unless: Collection[int] = (), **query: Any
    ) -> Callable[[], BatchedResponse | None]:
        """Like `call`, but gives the whole response, including its headers."""
        number = len(self._addresses)
        self._addresses.append(add_query(endpoint.path_to(*ids), query))

        def pick() -> BatchedResponse | None:
            response = None if (responses := self._wait()) is None else responses[number]
            if not isinstance(response, RequestRefused):
                return response
            if response.status not in unless:
                raise response
            return None

        return lambda: self._request.unless_away(pick)

    def _send(self) -> list[BatchedResponse | RequestRefused]:
        name, found = self._service.name, self._service.call(GET_BATCH, get=self._addresses)
        return [one if one.status < 300 else read_refusal(name, one.status, one.body) for one in found]
