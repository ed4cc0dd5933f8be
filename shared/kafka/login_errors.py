"""The errors that are raised when a client cannot log in to Kafka."""

from __future__ import annotations

from garant.errors import OperatorError


class SecretUnusable(OperatorError):
    """A file with a password, certificate or key cannot be used."""


class BrokerRefused(OperatorError):
    """The broker refuses our login or an operation, or its certificate is not trusted."""


class NoToken(OperatorError, ConnectionError):
    """No OAuth token is available right now. It is a ConnectionError, so the client libraries retry."""


class TokenDenied(BrokerRefused, NoToken):
    """No OAuth token can be obtained until an operator fixes the problem named in the message."""
