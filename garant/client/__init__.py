"""Calls Garant's services over HTTP. Their endpoints and answers are in `billing`, `status` and `support`.

The command line stands on this package, so it imports little: a command should start in a fifth of a second.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Mapping
from datetime import date
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar
from urllib.parse import quote, urlencode, urljoin, urlsplit

from garant.client.author import current_author, escape_author
from garant.client.endpoint import Endpoint
from garant.client.tokens import Token, environment_token
from garant.errors import OperatorError

if TYPE_CHECKING:  # http.client loads ssl and email, which a replay does not need
    from http.client import HTTPMessage

T = TypeVar("T")

_TIMEOUT_S = 60
_PAGE = 1_000
"""Rows that are asked for at once."""

_NEXT_PAGE = re.compile(r'<([^>]*)>;\s*rel="?next"?')


class RequestRefused(OperatorError):
    """The service `service` refused a request; the message says why and what to do. `status` is that of its
    response, and `fields` has a message for each field of the request that was wrong."""

    def __init__(
        self, message: str, service: str = "", status: int = 0, fields: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(message)
        self.service, self.status, self.fields = service, status, dict(fields or {})


class ServiceAway(RequestRefused):
    """A service does not answer, or cannot at present."""


class Response(NamedTuple):
    """What a server answered."""

    status: int
    headers: HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """The body's JSON; None where there is no body. Raises ValueError."""
        return json.loads(self.body) if self.body else None


def send_request(
    method: str,
    url: str,
    body: Any = None,
    headers: Mapping[str, str] | None = None,
    timeout_s: float = _TIMEOUT_S,
) -> Response:
    """Sends a request, `body` as JSON, and returns the response, whatever its status. Proxies and redirects
    are not followed. Raises OSError where no server answers, or none can be reached under this URL."""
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
    """A running service. It answers at GARANT_{name}_URL; without one on this machine, at the port that
    `port_setting` names or the usual one. `author` is the staff id of whoever sends the requests;
    without it, changes are made in the name of whoever runs the command."""

    name: str
    port_setting: str
    port: int
    needs_token: bool = True
    author: str = ""
    timeout_s: float = _TIMEOUT_S
    token: Token | None = None
    """The token to send, if not the service's own."""

    @property
    def url(self) -> str:
        port = os.environ.get(self.port_setting) or self.port
        return os.environ.get(f"GARANT_{self.name.upper()}_URL", "").rstrip("/") or f"http://127.0.0.1:{port}"

    def call(
        self,
        endpoint: Endpoint[T],
        /,
        *ids: str | int,
        body: dict[str, Any] | None = None,
        key: str | None = None,
        timeout_s: float | None = None,
        **query: Any,
    ) -> T:
        """The answer of an endpoint, with `ids` in its path. Parameters and fields of `body` that are None
        are left out. Under the same idempotency `key` the service does the same thing only once. Every
        method raises RequestRefused, and TokenMissing."""
        path = endpoint.path_to(*ids)
        response = self.request(endpoint.method, path, body, query=query, key=key, timeout_s=timeout_s)
        return endpoint.read(response.json())

    def read_all(self, endpoint: Endpoint[list[T]], /, *ids: str | int, **query: Any) -> list[T]:
        """All rows of an endpoint that answers in pages."""
        return endpoint.read(self.get_all(endpoint.path_to(*ids), **query))

    def read_pages(self, endpoint: Endpoint[T], /, *ids: str | int, **query: Any) -> Iterator[T]:
        """The answers of an endpoint, page by page."""
        return map(endpoint.read, self.get_pages(endpoint.path_to(*ids), **query))

    def get(self, path: str, **query: Any) -> Any:
        """The untyped JSON at `path`."""
        return self.request("GET", path, query=query).json()

    def get_all(self, path: str, **query: Any) -> list[dict[str, Any]]:
        """All rows of a list that comes in pages."""
        return [row for page in self.get_pages(path, **query) for row in page]

    def get_pages(self, path: str, **query: Any) -> Iterator[Any]:
        """The JSON at `path`, page by page."""
        response = self.request("GET", path, query={"limit": _PAGE, **query})
        yield response.json()
        while following := _NEXT_PAGE.search(response.headers.get("Link", "")):
            path = urljoin(path, following[1])
            response = self.request("GET", path)
            yield response.json()

    def post(self, path: str, body: dict[str, Any] | None = None, key: str | None = None) -> Any:
        """Sends `body`; under the same idempotency key (`key`) the service does the same thing only once."""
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
        """Sends a request with the service's token. Raises RequestRefused for any answer but a good one."""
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
"""Each with its default port."""


def quote_path(text: str) -> str:
    """An id as one part of a path."""
    return quote(text, safe="")


def add_query(path: str, query: dict[str, Any]) -> str:
    """`path` with the parameters that are not None."""
    parameters = urlencode(_without_none(query), doseq=True)
    return f"{path}?{parameters}" if parameters else path


def read_refusal(service: str, status: int, body: Any) -> RequestRefused:
    """The error for a response of `service` with this status and JSON."""
    return _read_refusal(service, status, json.dumps(body).encode())


def _read_refusal(service: str, status: int, body: bytes) -> RequestRefused:
    kind = ServiceAway if status in (502, 503, 504) else RequestRefused
    return kind(_error_message(status, body), service, status, _wrong_fields(body))


def _encode_date(value: object) -> str:
    """Answers have dates, so a body may have them, too."""
    if type(value) is not date:
        raise TypeError(f"a {type(value).__name__} cannot be sent as JSON; give it as text")
    return value.isoformat()


def _without_none(values: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in values.items() if value is not None}


def _error_message(status: int, body: bytes) -> str:
    """Why a service refused a request, in its own words."""
    try:
        detail = json.loads(body)["detail"]
    except (ValueError, KeyError, TypeError):
        return f"the service answered {status}: {body.decode(errors='replace')[:500]}"
    if isinstance(detail, list):
        return "; ".join(f"{'.'.join(str(part) for part in one['loc'][1:])}: {one['msg']}" for one in detail)
    return str(detail)


def _wrong_fields(body: bytes) -> dict[str, str]:
    """What is wrong with each field that a service names, by the field's name."""
    try:
        return {str(one["loc"][-1]): str(one["msg"]) for one in json.loads(body)["detail"]}
    except (ValueError, KeyError, TypeError, IndexError):
        return {}
