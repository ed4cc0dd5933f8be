"""The checks of a target and their options."""

from __future__ import annotations

from garant.client.answer import Answer, Field


def is_unset(value: object) -> bool:
    """Whether an option has no value (None or an empty list), and is therefore left out of the JSON."""
    return value is None or value == []


class HeaderResponse(Answer):
    name: str
    value: str = Field(repr=False)


class OptionsResponse(Answer):
    """The options that are set for a check. The request model `ProbeOptions` describes each field."""

    host: str | None = Field(None, exclude_if=is_unset)
    status: str | None = Field(None, exclude_if=is_unset)
    contains: list[str] = Field([], exclude_if=is_unset)
    not_contains: list[str] = Field([], exclude_if=is_unset)
    follow_redirects: bool | None = Field(None, exclude_if=is_unset)
    headers: list[HeaderResponse] = Field([], exclude_if=is_unset)
    ca_pem: str | None = Field(None, exclude_if=is_unset)
    certificate_days: int | None = Field(None, exclude_if=is_unset)
    timeout_s: float | None = Field(None, exclude_if=is_unset)
    query: str | None = Field(None, exclude_if=is_unset)


class CheckResponse(Answer):
    """One check of a target. Its JSON can be sent back unchanged in a request."""

    check: str
    required: bool = True
    path: str | None = Field(None, exclude_if=is_unset)
    options: OptionsResponse | None = Field(None, exclude_if=is_unset)
