"""The staff who use the console, and what each may do."""

from __future__ import annotations

from msgspec import Struct

from garant.choices import Role


class Person(Struct, frozen=True):
    """A member of staff. Events and databases store only `id`, which does not reveal who the person is."""

    id: str
    name: str
    roles: tuple[Role, ...]
    email: str | None = None

    def has(self, *roles: Role) -> bool:
        return not set(roles).isdisjoint(self.roles)


LOCAL_PEOPLE = (
    Person("anna", "Anna", (Role.SUPPORT,)),
    Person("bruno", "Bruno", (Role.BILLING,)),
    Person("olga", "Olga", (Role.OPERATIONS,)),
    Person("aude", "Aude", (Role.AUDITOR,)),
    Person("ida", "Ida", (Role.ADMIN,)),
)
"""Made-up staff accounts, for signing in without a password on your own machine."""
