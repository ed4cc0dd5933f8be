"""Why a client cannot log in to Kafka."""

from __future__ import annotations

from garant.errors import OperatorError


class SecretUnusable(OperatorError):
    """A file with a password, certificate or key cannot be used."""


class BrokerRefused(OperatorError):
    """The broker refuses our login or our work, or is not the one that we trust."""


class NoToken(OperatorError, ConnectionError):
    """There is no token to log in with, for now. To the client libraries it is a connection that failed: they
    try again."""


class TokenDenied(BrokerRefused, NoToken):
    """There will be no token until somebody changes what the message names."""
