"""Derives a person's roles from the identity provider's claims: from a claim that lists groups or roles, or
from a verified email address."""

from __future__ import annotations

from typing import Any

from garant.choices import Role
from services.console.settings import ConsoleSettings

GOOGLE = "https://accounts.google.com"


def roles_of(claims: dict[str, Any], settings: ConsoleSettings) -> tuple[Role, ...]:
    groups, names = groups_in(claims, settings.oidc_groups_claim) or set(), _address_and_domain(claims)
    groups.discard("")  # or it would give the roles that have no group
    return tuple(
        role
        for role in Role
        if settings.group_of(role).lstrip("/") in groups or not names.isdisjoint(settings.addresses_of(role))
    )


def groups_in(claims: dict[str, Any], claim: str) -> set[str] | None:
    """Returns the group names in the claim named `claim`, or None if there is none. A dotted name such as
    `realm_access.roles` selects a nested field. The whole name is tried first, as some names are URLs."""
    value: Any = claims.get(claim)
    if value is None:
        value = claims
        for key in claim.split("."):
            value = value.get(key) if isinstance(value, dict) else None
    if value is None:
        return None
    return {str(name).lstrip("/") for name in (value if isinstance(value, list | dict) else [value])}


def why_no_role(claims: dict[str, Any], settings: ConsoleSettings) -> str:
    """Explains to an administrator why the claims give no role, without naming the person."""
    claim = settings.oidc_groups_claim
    if claim in claims.get("_claim_names", ()):
        return "the person is in too many groups for a token: use app roles"
    if groups_in(claims, claim) is not None:
        return f"the claim {claim} has none of the console's groups"
    if settings.grants_by_address and _address_and_domain(claims):
        return "the person's address is in none of the console's lists"
    missing = f"no claim {claim}" + (" and no verified address" if settings.grants_by_address else "")
    return f"the provider sent {missing}, only {', '.join(sorted(claims))}"


def verified_address(claims: dict[str, Any]) -> str | None:
    """The person's email address, if the provider has verified it."""
    return next((one for one in _address_and_domain(claims) if not one.startswith("@")), None)


def _address_and_domain(claims: dict[str, Any]) -> set[str]:
    """Returns `name@domain` and `@domain` if the email address is verified. Many providers let users type any
    address, so an unverified one gives nothing. A private Google account gets no `@domain`."""
    address = claims.get("email")
    # Entra has its own claim for verified addresses, and some providers send "true" as a string.
    is_verified = any(claims.get(name) in (True, "true") for name in ("email_verified", "xms_edov"))
    # Refuse non-ASCII addresses, because lower-casing could make two different ones equal.
    if not is_verified or not isinstance(address, str) or not address.isascii() or address.count("@") != 1:
        return set()
    domain = address.lower().partition("@")[2]
    # A private Google account keeps the address of a former employer; only `hd` says that it is managed.
    is_private = claims.get("iss") == GOOGLE and not claims.get("hd")
    return {address.lower()} if is_private else {address.lower(), f"@{domain}"}
