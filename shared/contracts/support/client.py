"""Asks the support service, which sends all of our emails, for other services."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from shared.contracts.client import send_request
from shared.security.tokens import TokenMissing

_TIMEOUT_S = 30.0
REFUSED = (413, 422)
"""What support answers where it does not accept a request as it is, and never will."""


class SupportAway(Exception):
    """The support service accepts nothing now; the message says why, without an address."""


class SupportClient:
    """Asks the support service at `url`; `token` gives its token. `settings` is the prefix of the settings
    that have them, "GARANT_STATUS_SUPPORT"."""

    def __init__(self, url: str, token: Callable[[], str], settings: str) -> None:
        self._url, self._token, self._settings = url, token, settings

    async def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """The status and the JSON of the answer: a good one, or one of REFUSED. Raises SupportAway for
        others."""
        try:
            headers = {"Authorization": f"Bearer {self._token()}"}
            answer = await asyncio.to_thread(
                send_request, method, self._url + path, body, headers, _TIMEOUT_S
            )
        except TokenMissing as error:
            raise SupportAway(str(error)) from None
        except OSError as error:
            reason = f"support does not answer ({type(error).__name__}); see {self._settings}_URL"
            raise SupportAway(reason) from None
        if answer.status >= 300 and answer.status not in REFUSED:
            advice = f"see {self._settings}_TOKEN" if answer.status in (401, 403) else "see its log"
            raise SupportAway(f"support answered {answer.status}; {advice}")
        return answer.status, answer.json()
