"""The types of the fields that checks share with each other and with the rest of the agents' file."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict

from shared.targets.address import read_host
from shared.targets.check_options import MAX_TIMEOUT_S, MIN_TIMEOUT_S


class StrictModel(BaseModel):
    """A part of the agents' file. No message shows a value unasked: it may be a secret."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True, hide_input_in_errors=True)


def between(low: float, high: float) -> AfterValidator:
    """Refuses a number outside `low` to `high`, both included."""

    def within(value: float) -> float:
        if not low <= value <= high:
            raise ValueError(f"{value:g} is not allowed; use {low:g} to {high:g}")
        return value

    return AfterValidator(within)


def _with_brackets(value: Any) -> Any:
    """YAML takes an IPv6 address in brackets for a list."""
    is_address = isinstance(value, list) and len(value) == 1 and isinstance(value[0], str) and ":" in value[0]
    return f"[{value[0]}]" if is_address else value


def _query(value: str) -> str:
    if not 1 <= len(value.strip()) <= 10_000:
        raise ValueError("is not allowed; use a PromQL expression of 1 to 10,000 characters")
    return value.strip()


Host = Annotated[str, BeforeValidator(_with_brackets), AfterValidator(read_host)]
Port = Annotated[int, between(1, 65_535)]
Seconds = Annotated[float, between(MIN_TIMEOUT_S, MAX_TIMEOUT_S)]
Query = Annotated[str, AfterValidator(_query)]
