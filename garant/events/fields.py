"""The field types that several events share. A value outside the bounds of its type makes the event
invalid."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec import Meta

from garant.time import FIRST_YEAR, LAST_YEAR

MAX_ID = 200
Id = Annotated[str, Meta(min_length=1, max_length=MAX_ID)]
Currency = Annotated[str, Meta(min_length=3, max_length=3)]
Error = Annotated[str, Meta(max_length=200)]
Text = Annotated[str, Meta(max_length=1_000)]
CreditId = Annotated[str, Meta(min_length=1, max_length=500)]
"""The id of a credit. It may be longer than other ids, because it contains the id of the subscription."""
Int32 = Annotated[int, Meta(ge=0, le=2**31 - 1)]
Offset = Annotated[int, Meta(ge=0, le=2**63 - 1)]
Duration = Annotated[int, Meta(ge=0, le=2**63 - 1)]
"""A length of time in milliseconds."""
Deployment = Literal["cloud", "on-premises"]
CreditCause = Literal["uptime", "outage", "response"]
TicketKind = Literal["account", "bug", "global", "unclassified"]

if TYPE_CHECKING:
    Link = str | None
    Flag = bool
else:
    # These are for fields that earlier releases ignored. Old events may have a value of any type there, and
    # must stay valid.
    Link = Annotated[
        Any, Meta(extra_json_schema={"type": ["string", "null"], "maxLength": MAX_ID, "minLength": 1})
    ]
    Flag = Annotated[Any, Meta(extra_json_schema={"type": "boolean"})]


def read_name(name: object, max_length: int = MAX_ID) -> str | None:
    """Returns `name`, or None if it cannot be a name or an id, such as an empty string or a list."""
    return name if isinstance(name, str) and 0 < len(name) <= max_length else None


def check_year(day: date, least: int = FIRST_YEAR) -> None:
    """Raises ValueError if the year of `day` is before `least` or after 2099, which is most likely a typing
    error."""
    if not least <= day.year <= LAST_YEAR:
        raise ValueError(f"{day} lies outside the years {least} to {LAST_YEAR}; correct the year")
