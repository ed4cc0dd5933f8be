"""Why a sign-in through an identity provider can fail."""

from __future__ import annotations


class SignInFailed(Exception):
    """The identity provider did not confirm who is signing in. The message is meant for the log."""


class ProviderUnreachable(SignInFailed):
    """The identity provider does not answer."""


class NoRole(Exception):
    """The person is in none of the groups that may use the console; the message is for our log."""


class GroupsMissing(NoRole):
    """The provider has not said in which groups the person is."""
