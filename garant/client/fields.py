"""The field types that the APIs of several services share."""

from __future__ import annotations

from typing import Annotated

from garant.client.answer import BeforeValidator, Field, PlainSerializer, StringConstraints
from garant.client.reading import ReadWith
from garant.money import format_amount, parse_amount
from garant.time import format_instant, parse_instant

ID = r"^[A-Za-z0-9][A-Za-z0-9._:@-]{0,99}$"
Id = Annotated[str, StringConstraints(pattern=ID)]
"""The id of an account, subscription, ticket, work entry or contact, made of letters, digits and `._:@-`.
Events store these ids forever, so an id must not contain personal data such as a name."""

Time = Annotated[
    int,
    ReadWith(parse_instant),
    BeforeValidator(lambda at: parse_instant(at) if isinstance(at, str) else at),
    PlainSerializer(format_instant, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "format": "date-time"}),
]
"""An instant. In Python it is milliseconds since the epoch, and in JSON it is RFC 3339 text."""

Money = Annotated[
    int,
    ReadWith(parse_amount),
    BeforeValidator(lambda amount: parse_amount(amount) if isinstance(amount, str) else amount),
    PlainSerializer(format_amount, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "examples": ["33.27"]}),
]
"""An amount of money. In Python it is an integer of hundredths, and in JSON it is text such as "33.27"."""

TimeText = Annotated[str, BeforeValidator(lambda at: format_instant(at) if isinstance(at, int) else at)]
"""An instant that is RFC 3339 text both in Python and in JSON. A service may also construct the field from
milliseconds since the epoch."""

MoneyText = Annotated[
    str, BeforeValidator(lambda amount: amount if isinstance(amount, str | None) else format_amount(amount))
]
"""An amount of money that is text such as "33.27" both in Python and in JSON. A service may also construct
the field from an integer of hundredths."""
