"""Calls Garant's services over HTTP. The subpackages `billing`, `status` and `support` declare each service's
endpoints and response models.

The command line uses this package and should start in a fifth of a second, so the package imports few
modules.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import quote, urlencode, urljoin, urlsplit

from garant.client.author import current_author, escape_author
from garant.client.endpoint import Endpoint
from garant.client.tokens import Token, environment_token
from garant.errors import OperatorError

if TYPE_CHECKING:  # http.client loads ssl and email, which a replay does not need
    from http.client import HTTPMessage


_TIMEOUT_S = 60
_PAGE = 1_000
"""The number of rows that the client requests for each page of a list."""

_NEXT_PAGE = re.compile(r'<([^>]*)>;\s*rel="?next"?')


class RequestRefused(OperatorError):
    """A service rejected a request. The message gives the reason and says what to do.

    `service` is the name of the service, and `status` is the HTTP status code. `fields` maps each invalid
    field of the request to an error message. `mistakes` has the response's entries about these fields.
    """

    def __init__(
        self,
        message: str,
        service: str = "",
        status: int = 0,
        fields: Mapping[str, str] | None = None,
        mistakes: Sequence[Mapping[str, Any]] = (),
    ) -> None:
        super().__init__(message)
        self.service, self.status, self.fields = service, status, dict(fields or {})
        self.mistakes = mistakes


class ServiceAway(RequestRefused):
    """A service cannot be reached, or is temporarily unavailable (HTTP status 502, 503 or 504)."""


class Response(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """Parses the body as JSON, or returns None if the body is empty. Raises ValueError for invalid
        JSON."""
        return json.loads(self.body) if self.body else None


def send_request(
    method: str,
    url: str,
    body: Any = None,
    headers: Mapping[str, str] | None = None,
    timeout_s: float = _TIMEOUT_S,
) -> Response:
    """Sends an HTTP request with `body` as JSON, and returns the response, whatever its status.

    It uses no proxy and follows no redirects. Raises OSError if the URL is invalid or the server does not
    respond.
    """
    from http.client import HTTPConnection, HTTPException, HTTPSConnection

    try:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ConnectionError(f"{url!r} is not an address of the form http://host:port")
        kind = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        connection = kind(parts.hostname, parts.port, timeout=timeout_s)
        path = parts._replace(scheme="", netloc="", fragment="").geturl() or "/"
        data = None if body is None else json.dumps(body, default=_encode_date).encode()
        sent = {"Content-Type": "application/json"} if data else {}
        try:
            connection.request(method, path, data, {**sent, **(headers or {})})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())
        finally:
            connection.close()
    except (HTTPException, ValueError) as error:
        raise ConnectionError(str(error) or type(error).__name__) from None


class ServiceClient(NamedTuple):
    """A client for the HTTP API of one Garant service.

    The client reads the service's address from the environment variable GARANT_{name}_URL. If that variable
    is not set, it calls 127.0.0.1 on the port in the variable named by `port_setting`, or else on `port`.

    `author` is the staff id under which the service records changes. If it is empty, `current_author()` is
    used.
    """

    name: str
    port_setting: str
    port: int
    needs_token: bool = True
    author: str = ""
    timeout_s: float = _TIMEOUT_S
    token: Token | None = None
    """Where to read the API token from. None means the variable GARANT_{name}_TOKEN, or else the service's
    token file."""

    @property
    def url(self) -> str:
        port = os.environ.get(self.port_setting) or self.port
        return os.environ.get(f"GARANT_{self.name.upper()}_URL", "").rstrip("/") or f"http://127.0.0.1:{port}"

    def call[T](
        self,
        endpoint: Endpoint[T],
        /,
        *ids: str | int,
        body: dict[str, Any] | None = None,
        key: str | None = None,
        timeout_s: float | None = None,
        **query: Any,
    ) -> T:
        """Calls `endpoint`, with `ids` in the placeholders of its path, and returns the typed response.

        Query parameters and fields of `body` that are None are not sent. If a request is repeated with the
        same idempotency `key`, the service performs it only once. Like every request of this client, the call
        can raise RequestRefused or TokenMissing.
        """
        path = endpoint.path_to(*ids)
        response = self.request(endpoint.method, path, body, query=query, key=key, timeout_s=timeout_s)
        return endpoint.read(response.json())

    def read_all[T](self, endpoint: Endpoint[list[T]], /, *ids: str | int, **query: Any) -> list[T]:
        """Fetches every page of a paginated endpoint, and returns all rows in one list."""
        return endpoint.read(self.get_all(endpoint.path_to(*ids), **query))

    def read_pages[T](self, endpoint: Endpoint[T], /, *ids: str | int, **query: Any) -> Iterator[T]:
        """Fetches a paginated endpoint, and yields the typed response for each page."""
        return map(endpoint.read, self.get_pages(endpoint.path_to(*ids), **query))

    def get(self, path: str, **query: Any) -> Any:
        """Sends a GET request to `path`, and returns the response as untyped JSON."""
        return self.request("GET", path, query=query).json()

    def get_all(self, path: str, **query: Any) -> list[dict[str, Any]]:
        """Fetches every page of the paginated list at `path`, and returns all rows as untyped JSON."""
        return [row for page in self.get_pages(path, **query) for row in page]

    def get_pages(self, path: str, **query: Any) -> Iterator[Any]:
        """Fetches the paginated list at `path`, and yields the untyped JSON of each page."""
        response = self.request("GET", path, query={"limit": _PAGE, **query})
        yield response.json()
        while following := _NEXT_PAGE.search(response.headers.get("Link", "")):
            path = urljoin(path, following[1])
            response = self.request("GET", path)
            yield response.json()

    def post(self, path: str, body: dict[str, Any] | None = None, key: str | None = None) -> Any:
        """Posts `body` to `path`, and returns the response as untyped JSON. If a request is repeated with the
        same idempotency `key`, the service performs it only once."""
        return self.request("POST", path, body, key=key).json()

    def put(self, path: str, body: dict[str, Any]) -> Any:
        return self.request("PUT", path, body).json()

    def delete(self, path: str, key: str | None = None, timeout_s: float | None = None) -> Any:
        return self.request("DELETE", path, key=key, timeout_s=timeout_s).json()

    def request(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None = None,
        *,
        query: dict[str, Any] | None = None,
        key: str | None = None,
        timeout_s: float | None = None,
    ) -> Response:
        """Sends a request with the service's token. Raises RequestRefused if the service cannot be reached,
        or responds with a status of 300 or above."""
        headers = {"Authorization": f"Bearer {self._token()}"} if self.needs_token else {}
        if author := self.author or (method != "GET" and current_author()):
            headers["Garant-Author"] = escape_author(author)
        if key is not None:
            headers["Idempotency-Key"] = key
        url = self.url + add_query(path, query or {})
        sent = None if body is None else _without_none(body)
        try:
            response = send_request(method, url, sent, headers, timeout_s or self.timeout_s)
        except OSError as error:
            setting = f"GARANT_{self.name.upper()}_URL"
            raise ServiceAway(
                f"The {self.name} service does not answer at {self.url} ({error}). Start it with `garant "
                f"up` or `garant run {self.name}`, or set {setting} to its address.",
                self.name,
            ) from None
        if response.status >= 300:
            raise _read_refusal(self.name, response.status, response.body)
        return response

    def _token(self) -> str:
        return environment_token(self.token or Token(self.name, f"GARANT_{self.name.upper()}_TOKEN"))


SLA = ServiceClient("sla", "GARANT_SLA_PORT", 28082, needs_token=False)
BILLING = ServiceClient("billing", "GARANT_BILLING_PORT", 28083)
SUPPORT = ServiceClient("support", "GARANT_SUPPORT_PORT", 28084)
STATUS = ServiceClient("status", "GARANT_STATUS_API_PORT", 28088)
"""The client for the status service's API for staff. By default it calls port 28088."""


def quote_path(text: str) -> str:
    """Percent-encodes `text`, including any slashes, for use as one segment of a URL path."""
    return quote(text, safe="")


def add_query(path: str, query: dict[str, Any]) -> str:
    """Returns `path` with `query` appended as a query string. Parameters that are None are left out."""
    parameters = urlencode(_without_none(query), doseq=True)
    return f"{path}?{parameters}" if parameters else path


def read_refusal(service: str, status: int, body: Any) -> RequestRefused:
    """Builds the exception for an error response of `service`, from its HTTP status and its decoded JSON
    body."""
    return _read_refusal(service, status, json.dumps(body).encode())


def _read_refusal(service: str, status: int, body: bytes) -> RequestRefused:
    kind = ServiceAway if status in (502, 503, 504) else RequestRefused
    try:
        detail = json.loads(body)["detail"]
        if not isinstance(detail, list):
            return kind(str(detail), service, status)
        sentences = [(list(map(str, one["loc"])), one.get("sentence") or one["msg"]) for one in detail]
        fields = {place[-1]: sentence for place, sentence in sentences}
    except ValueError, LookupError, TypeError:
        return kind(f"the service answered {status}: {body.decode(errors='replace')[:500]}", service, status)
    message = "; ".join(f"{'.'.join(place[1:])}: {text.removesuffix('.')}" for place, text in sentences)
    return kind(message, service, status, fields, detail)


def _encode_date(value: object) -> str:
    """Encodes a date for `json.dumps`, so that a caller can send back a date that it got in a response."""
    if type(value) is not date:
        raise TypeError(f"a {type(value).__name__} cannot be sent as JSON; give it as text")
    return value.isoformat()


def _without_none(values: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in values.items() if value is not None}
