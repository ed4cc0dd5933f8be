"""The error raised when a member of staff lacks a role."""

from __future__ import annotations

from garant.choices import Role


class RoleMissing(Exception):
    """The person lacks a required role. Any one of `roles` would allow the action."""

    def __init__(self, roles: tuple[Role, ...]) -> None:
        super().__init__(f"needs one of {', '.join(roles)}")
        self.roles = roles
