"""Exceptions whose messages are for people: operators at the command line, or callers of an HTTP API."""

from __future__ import annotations


class OperatorError(RuntimeError):
    """A problem that an operator must solve; the message says what is wrong and what to do next."""


class InvalidRequest(ValueError):
    """The request cannot be carried out; the message says why and what can. An HTTP API answers 422."""


class Conflict(InvalidRequest):
    """The same id or idempotency key was used before for something else. An HTTP API answers 409."""


class NotFound(LookupError):
    """Nothing has this id; the message says where to look. An HTTP API answers 404."""


class Unavailable(Exception):
    """What a request needs is away for now; the message says what. An HTTP API answers 503."""
