"""The client with which a service's background jobs call another service, its peer. Most often that is
support, which sends all of our emails."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from garant.client import add_query, send_request
from garant.client.author import current_author, escape_author
from garant.client.endpoint import Endpoint
from garant.client.support.deliveries import MOST_KEYS, SEARCH_DELIVERIES, Delivery
from garant.client.tokens import TokenMissing

_TIMEOUT_S = 30.0
REFUSED = (413, 422)
"""The HTTP statuses with which the peer rejects a request permanently, so that a retry cannot help."""


class PeerAway(Exception):
    """The peer is unreachable, fails or refuses the token. The message says why, and contains no address."""


class PeerFailed(PeerAway):
    """The peer runs, but failed on this request (HTTP 500). Other requests may succeed."""


class Refusal(NamedTuple):
    """A rejected request (HTTP 413 or 422). `fields` has the path to each invalid field, like ["body",
    "address"], but never its value."""

    status: int
    fields: list[list[str]]


class PeerClient:
    """Calls `service` at `url`. `token` returns the bearer token. With a
    `settings` of "GARANT_STATUS_SUPPORT", errors point to GARANT_STATUS_SUPPORT_URL or ..._TOKEN."""

    def __init__(self, url: str, token: Callable[[], str], settings: str, service: str = "support") -> None:
        self._url, self._token, self._settings, self._service = url, token, settings, service

    async def call[T](
        self, endpoint: Endpoint[T], /, *ids: str, body: object = None, **query: object
    ) -> T | Refusal:
        """Calls `endpoint` with `ids` in its path. Returns its answer or a Refusal. Raises PeerAway."""
        status, answer = await self.request(endpoint.method, add_query(endpoint.path_to(*ids), query), body)
        if status not in REFUSED:
            return endpoint.read(answer)
        try:
            return Refusal(status, [list(map(str, one["loc"])) for one in answer["detail"]])
        except KeyError, TypeError:
            return Refusal(status, [])

    async def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """Sends a request and returns the response's status and JSON. Raises PeerAway unless the status is
        a success or in REFUSED."""
        import asyncio  # commands import this module, and must start quickly

        return await asyncio.to_thread(self._send, method, path, body, _TIMEOUT_S)

    def get[T](self, endpoint: Endpoint[T], timeout_s: float, **query: object) -> T:
        """Calls a GET endpoint without ids in its path, and blocks until it answers. Raises PeerAway."""
        return endpoint.read(self._send("GET", add_query(endpoint.path, query), None, timeout_s)[1])

    def _send(self, method: str, path: str, body: object, timeout_s: float) -> tuple[int, Any]:
        try:
            headers = {"Authorization": f"Bearer {self._token()}"}
            if method != "GET" and (author := current_author()):
                headers["Garant-Author"] = escape_author(author)
            answer = send_request(method, self._url + path, body, headers, timeout_s)
        except TokenMissing as error:
            raise PeerAway(str(error)) from None
        except OSError as error:
            reason = f"{self._service} does not answer ({type(error).__name__}); see {self._settings}_URL"
            raise PeerAway(reason) from None
        if answer.status >= 300 and answer.status not in REFUSED:
            advice = f"see {self._settings}_TOKEN" if answer.status in (401, 403) else "see its log"
            failure = PeerFailed if answer.status == 500 else PeerAway
            raise failure(f"{self._service} answered {answer.status}; {advice}")
        return answer.status, answer.json()


async def fetch_deliveries(support: PeerClient, kind: str, keys: Sequence[str]) -> dict[str, Delivery]:
    """Asks support what became of the emails with the things of this `kind`, by key. Raises PeerAway."""
    found: dict[str, Delivery] = {}
    for start in range(0, len(keys), MOST_KEYS):
        answer = await support.call(
            SEARCH_DELIVERIES, body={"kind": kind, "keys": keys[start : start + MOST_KEYS]}
        )
        if isinstance(answer, Refusal):
            raise PeerAway(f"support answered {answer.status} when asked about deliveries; see its log")
        found |= {key: Delivery(states=one.states, sent_at=one.sent_at) for key, one in answer.items()}
    return found
