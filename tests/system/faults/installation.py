"""What publishing and verifying need of an installation, whether it runs here or in a cluster."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Protocol

from garant.client import send_request


class InstallationFailed(AssertionError):
    """Something did not come back, or ended as nothing should."""


class Installation(Protocol):
    """One that events can be published to."""

    @property
    def bootstrap(self) -> str:
        """The broker's address."""

    def post_to_billing(self, path: str, body: object, key: str) -> None:
        """POST to billing until it has accepted it: the same `key` counts once. Raises InstallationFailed."""


def post_until_accepted(
    urls: Callable[[], Sequence[str]], token: str, path: str, body: object, key: str, within_s: float = 180
) -> None:
    """POST `body` to each of billing's `urls` until one accepts it: the same `key` counts once.

    Raises InstallationFailed where it is refused, or nobody accepts it within `within_s`.
    """
    deadline = time.monotonic() + within_s
    headers = {"Authorization": f"Bearer {token}", "Idempotency-Key": key}
    while True:
        for url in urls():
            try:
                response = send_request("POST", f"{url}{path}", body, headers, timeout_s=10)
            except OSError:
                continue
            if response.status < 300:
                return
            if response.status < 500:
                raise InstallationFailed(f"billing refused {path}: {response.status} {response.text}")
        if time.monotonic() > deadline:
            raise InstallationFailed(f"billing did not accept {path} within {within_s:g} s")
        time.sleep(0.3)
