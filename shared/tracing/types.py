"""The types that spans and their exporter share."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, TypeAlias

from garant.errors import OperatorError

Kind: TypeAlias = Literal["internal", "producer", "consumer"]
Attributes: TypeAlias = Mapping[str, str | int | bool | None]


class TracingMisconfigured(OperatorError):
    """A setting of tracing cannot be used."""
