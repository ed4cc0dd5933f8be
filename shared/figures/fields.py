"""The kinds of fields that several figures have."""

from __future__ import annotations

from typing import Annotated

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, PlainSerializer

from shared.money import format_amount, parse_amount
from shared.time import format_instant, parse_instant

Time = Annotated[
    int,
    BeforeValidator(lambda at: parse_instant(at) if isinstance(at, str) else at),
    PlainSerializer(format_instant, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "format": "date-time"}),
]
"""An instant: ms here, text in JSON."""

Money = Annotated[
    int,
    BeforeValidator(lambda amount: parse_amount(amount) if isinstance(amount, str) else amount),
    PlainSerializer(format_amount, return_type=str, when_used="json"),
    Field(json_schema_extra={"type": "string", "examples": ["33.27"]}),
]
"""An amount: hundredths here, text with two decimals in JSON."""


class Figures(BaseModel):
    """A field that a newer service has added is ignored."""

    model_config = ConfigDict(frozen=True)
