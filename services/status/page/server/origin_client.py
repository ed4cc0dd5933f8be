"""The HTTP client with which the public process calls its origin, the status service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from urllib.parse import urlsplit

from garant.errors import OperatorError
from services.status.page.server.protocol import HEARTBEAT_S

_CONNECT_S = 3.0
_READ_S = 3 * HEARTBEAT_S


class OriginInvalid(OperatorError):
    """The origin (the status service's URL for the public process) is not of the form http://HOST:PORT."""


class Origin:
    """A client for the status service's origin port at `url`. Raises OriginInvalid if `url` is malformed."""

    def __init__(self, url: str) -> None:
        invalid = OriginInvalid(
            "Write the origin as http://HOST:PORT, with the status service's GARANT_STATUS_ORIGIN_PORT."
        )
        try:
            parts = urlsplit(url)
            host, port = parts.hostname, parts.port
        except ValueError:
            raise invalid from None
        has_more = parts.path.strip("/") or parts.query or parts.fragment or "@" in parts.netloc
        if parts.scheme not in ("http", "https") or not host or has_more:
            raise invalid
        self._kind = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        self._address = (host, port or self._kind.default_port)

    @contextmanager
    def request(
        self, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] | None = None
    ) -> Iterator[HTTPResponse]:
        """Sends a blocking request, and yields the response whatever its status. Raises OSError, also while
        the body is being read."""
        try:
            with closing(self._kind(*self._address, timeout=_CONNECT_S)) as connection:
                connection.connect()
                connection.sock.settimeout(_READ_S)
                connection.request(method, path, body, headers or {})
                with connection.getresponse() as response:
                    yield response
        except HTTPException as error:
            raise ConnectionError(type(error).__name__) from None
