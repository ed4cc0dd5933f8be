"""The kinds of fields that several contracts have."""

from __future__ import annotations

from typing import Annotated

from garant.client.answer import BeforeValidator, Field, PlainSerializer, StringConstraints
from garant.client.reading import ReadWith
from garant.money import format_amount, parse_amount
from garant.time import format_instant, parse_instant

ID = r"^[A-Za-z0-9][A-Za-z0-9._:@-]{0,99}$"
Id = Annotated[str, StringConstraints(pattern=ID)]
"""An account, subscription, ticket, work entry or contact: letters, digits and `._:@-`. Events hold these ids
forever, so an id must not say who somebody is."""

Time = Annotated[
    int,
    ReadWith(parse_instant),
    BeforeValidator(lambda at: parse_instant(at) if isinstance(at, str) else at),
    PlainSerializer(format_instant, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "format": "date-time"}),
]
"""An instant: ms here, text in JSON."""

Money = Annotated[
    int,
    ReadWith(parse_amount),
    BeforeValidator(lambda amount: parse_amount(amount) if isinstance(amount, str) else amount),
    PlainSerializer(format_amount, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "examples": ["33.27"]}),
]
"""An amount: hundredths here, text with two decimals in JSON."""

TimeText = Annotated[str, BeforeValidator(lambda at: format_instant(at) if isinstance(at, int) else at)]
"""An instant as text, here and in JSON. A service may give it in ms."""

MoneyText = Annotated[
    str, BeforeValidator(lambda amount: amount if isinstance(amount, str | None) else format_amount(amount))
]
"""An amount as text with two decimals, here and in JSON. A service may give it in hundredths."""
