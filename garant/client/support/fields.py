"""The field types that several endpoints of the support service share."""

from __future__ import annotations

from typing import Annotated, Any

from garant.client.answer import AfterValidator, BeforeValidator, StringConstraints, WithJsonSchema
from garant.errors import InvalidValue
from garant.time import parse_instant

StaffId = Annotated[str, StringConstraints(min_length=1, max_length=200, pattern=r"^[^\x00-\x1f\x7f]+$")]
"""The id of a member of the vendor's staff, as it appears at the identity provider and in the header
`Garant-Author`."""


def _parse_time(value: Any) -> int:
    if not isinstance(value, str):
        raise ValueError("an instant is text, such as 2026-11-01T08:00:00.000Z (UTC)")
    return parse_instant(value)


def check_one_line(value: str) -> str:
    """Returns `value` unchanged. Raises ValueError if it has several lines or control characters."""
    if not value.isprintable():
        raise InvalidValue("write it in one line, without control characters", "line")
    return value


RequestTime = Annotated[
    int,
    BeforeValidator(_parse_time),
    WithJsonSchema({"type": "string", "format": "date-time", "examples": ["2026-11-01T08:00:00.000Z"]}),
]
"""An instant in a request. The caller sends RFC 3339 text, which is parsed to milliseconds since the
epoch."""
Line = Annotated[
    str, StringConstraints(strip_whitespace=True, max_length=300), AfterValidator(check_one_line)
]
EmailAddress = Annotated[str, StringConstraints(max_length=254, pattern=r"^[!-~]+@[!-~]+$")]
