"""The staff who use the console, and what each may do."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct


class Role(StrEnum):
    """What a person does all day. Everybody with a role may read everything; an auditor does no more."""

    SUPPORT = "support"
    BILLING = "billing"
    OPERATIONS = "operations"
    AUDITOR = "auditor"


class Person(Struct, frozen=True):
    """A member of staff. `id` is what events and databases keep; it does not say who somebody is."""

    id: str
    name: str
    roles: tuple[Role, ...]

    def has(self, *roles: Role) -> bool:
        """Whether the person has one of these roles."""
        return not set(roles).isdisjoint(self.roles)


LOCAL_PEOPLE = (
    Person("anna", "Anna", (Role.SUPPORT,)),
    Person("bruno", "Bruno", (Role.BILLING,)),
    Person("olga", "Olga", (Role.OPERATIONS,)),
    Person("aude", "Aude", (Role.AUDITOR,)),
)
"""Whom one can be on one's own machine, without a password."""
