"""Exceptions whose messages are for people: operators at the command line, or callers of an HTTP API."""

from __future__ import annotations


class OperatorError(RuntimeError):
    """A problem that an operator must solve; the message says what is wrong and what to do next."""


class InvalidRequest(ValueError):
    """The request is invalid. The message gives the reason and says what to send instead. An HTTP API
    responds with 422."""


class Conflict(InvalidRequest):
    """The same id or idempotency key was used before for something else. An HTTP API answers 409."""


class InvalidValue(ValueError):
    """A validator refuses a field's value. The message is English. A form shows the translation of the text
    `form_{code}` instead, with `values` in it."""

    def __init__(self, message: str, code: str, **values: object) -> None:
        super().__init__(message)
        self.code, self.values = code, values


class NotFound(LookupError):
    """No object has the requested id. The message says where to find valid ids. An HTTP API responds with
    404."""


class Unavailable(Exception):
    """A service or resource that the request needs is temporarily unavailable, and the message names it. An
    HTTP API responds with 503."""
