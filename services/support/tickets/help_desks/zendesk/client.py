"""Requests to Zendesk's API, within its rate limits. Neither links nor redirects are followed, so the token
goes to no other address than the one in the settings."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Any

import msgspec
import requests

from services.support.settings import SupportSettings
from services.support.tickets.help_desks.polling import DeskError, DeskUnavailable
from shared.web.oauth import AccessTokens, ClientCredentials, TokenError, TokenRefused
from shared.web.retry_after import parse_retry_after

PREFIX = "GARANT_SUPPORT_ZENDESK_"
_PAUSE_S = 0.6
"""The pause between requests, which allows 100 a minute. The vendor's other programs share the rate limit."""
_ATTEMPTS = 3
_TIMEOUT_S = (5.0, 20.0)


class RecordNotFound(DeskError):
    """Zendesk has no such record, or has deleted it."""


class ZendeskClient:
    """A client of Zendesk's API that logs in with OAuth client credentials. Its methods raise DeskError."""

    def __init__(self, settings: SupportSettings, wait: Callable[[float], None]) -> None:
        self._url, self._wait, self._pause_s = settings.zendesk_url, wait, 0.0
        self._login = settings.zendesk_client_id, settings.zendesk_client_secret.get_secret_value().strip()
        self._tokens = AccessTokens(
            ClientCredentials(f"{self._url}/oauth/tokens", *self._login, "read"), PREFIX
        )

    def read[T](self, path: str, kind: type[T], key: str = "", **query: str | int) -> T:
        """Fetches a path below /api/v2, and converts the JSON response, or its field `key`, to `kind`."""
        answer = self._request(path, query)
        return _convert(path, answer.get(key) if key else answer, kind)

    def read_pages[T](self, path: str, kind: type[list[T]], key: str) -> Iterator[T]:
        """Yields the items under `key` from every page. `meta` may be absent, as for archived tickets."""
        query: dict[str, str | int] = {"page[size]": 100}
        while True:
            answer = self._request(path, query)
            yield from _convert(path, answer.get(key), kind)
            meta = _convert(path, answer.get("meta") or {}, dict[str, Any])
            if not (meta.get("has_more") or answer.get("next_page")):
                return
            if meta.get("after_cursor") in (None, query.get("page[after]")):
                raise DeskError(f"Zendesk names no next page of {path}; report this to Garant's maintainers")
            query["page[after]"] = meta["after_cursor"]

    def _request(self, path: str, query: dict[str, str | int]) -> dict[str, Any]:
        for _ in range(_ATTEMPTS):
            self._wait(self._pause_s)
            self._pause_s = _PAUSE_S
            response = self._send(path, query)
            status = response.status_code
            if status in (429, 503):
                self._pause_s = parse_retry_after(response.headers.get("Retry-After"), time.time()) or 60
            elif status != 401:
                break
        problem = f"Zendesk answers /api/v2/{path} with HTTP {status}"
        if status in (429, 503):
            raise DeskUnavailable(f"{problem}: it is busy, or other programs use up your rate limit")
        if status in (401, 403):
            raise DeskError(f"{problem}: the OAuth client must belong to an admin, and allow the scope read")
        if status == 404 and b"RecordNotFound" in response.content:
            raise RecordNotFound(problem)
        if status != 200:
            raise DeskError(f"{problem}: check {PREFIX}URL, and Zendesk's status page")
        try:
            return msgspec.json.decode(response.content, type=dict[str, Any])
        except msgspec.DecodeError, ValueError:
            raise DeskError(f"the answer to {path} is not JSON: check {PREFIX}URL") from None

    def _send(self, path: str, query: dict[str, str | int]) -> requests.Response:
        if not all(self._login):
            raise DeskError(f"set {PREFIX}CLIENT_ID and {PREFIX}CLIENT_SECRET")
        try:
            token = self._tokens.get()
            response = requests.get(
                f"{self._url}/api/v2/{path}",
                params=query,
                headers={"Authorization": f"Bearer {token.value}", "Accept": "application/json"},
                timeout=_TIMEOUT_S,
                allow_redirects=False,
            )
        except TokenRefused as error:
            text = str(error).replace("TOKEN_URL", "URL")
            raise DeskError(text.replace(f"{PREFIX}SCOPE", "that the client allows the scope read")) from None
        except (TokenError, OSError) as error:
            raise DeskUnavailable(
                f"Zendesk does not answer ({type(error).__name__}): check {PREFIX}URL, and that support may "
                "connect to it"
            ) from None
        if response.status_code == 401:
            self._tokens.discard(token)
        return response


def _convert[T](path: str, value: object, kind: type[T]) -> T:
    try:
        return msgspec.convert(value, kind, strict=False)
    except msgspec.ValidationError as error:
        raise DeskError(
            f"Zendesk's answer to {path} cannot be read ({error}); report this to Garant's maintainers"
        ) from None
