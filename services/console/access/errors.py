"""The errors raised when somebody may not see a page or submit a form."""

from __future__ import annotations

from garant.choices import Role


class SignInNeeded(Exception):
    """Nobody is signed in, or the session is restricted and the form that was sent is not routine."""


class RoleMissing(Exception):
    """The person lacks a required role. Any one of `roles` would allow the action."""

    def __init__(self, roles: tuple[Role, ...]) -> None:
        super().__init__(f"needs one of {', '.join(roles)}")
        self.roles = roles


class ForeignForm(Exception):
    """The submitted data does not come from a form of this session, so it fails the CSRF check."""
