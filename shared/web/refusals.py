"""Lets a caller go on after a refusal that it expects, such as the 404 for an unknown customer."""

from __future__ import annotations

from garant.client import RequestRefused


class ignore_refusal:  # noqa: N801 - it is used like contextlib.suppress
    """Ends its `with` block quietly if a service refuses a request with one of these HTTP statuses."""

    def __init__(self, *statuses: int) -> None:
        self._statuses = statuses

    def __enter__(self) -> None:
        pass

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        return isinstance(error, RequestRefused) and error.status in self._statuses
