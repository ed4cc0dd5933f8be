"""The field types shared by the checks and the rest of the agents' configuration file."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict

from shared.targets.address import read_host
from shared.targets.check_options import MAX_TIMEOUT_S, MIN_TIMEOUT_S


class StrictModel(BaseModel):
    """The base of the models in the agents' file. Errors hide the input by default, as it may be a secret."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True, hide_input_in_errors=True)


def between(low: float, high: float) -> AfterValidator:
    """Returns a validator that accepts only numbers from `low` to `high`, inclusive."""

    def within(value: float) -> float:
        if not low <= value <= high:
            raise ValueError(f"{value:g} is not allowed; use {low:g} to {high:g}")
        return value

    return AfterValidator(within)


def _with_brackets(value: Any) -> Any:
    """Restores an IPv6 address in brackets, which YAML has parsed as a list."""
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
