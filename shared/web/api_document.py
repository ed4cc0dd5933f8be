"""The errors of our HTTP APIs in their OpenAPI documents: their shape, and which ones each route returns."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fastapi import FastAPI
from pydantic import BaseModel, Field
from pydantic.json_schema import models_json_schema

_ERRORS = {
    400: "The body cannot be read",
    401: "The token is missing or wrong",
    404: "Nothing has this id; `detail` says where to look",
    408: "The body took too long to arrive",
    409: "It conflicts with the present state, or the id or key was used for something else",
    413: "The body is too large",
    422: "The request is invalid; `detail` says which field is wrong, or why",
}


class WrongField(BaseModel):
    loc: list[str | int]
    msg: str
    type: str
    ctx: dict[str, str | float] = Field(description="The rule that the value breaks, such as `max_length`")
    sentence: str = Field(description="What to enter instead, in English for a person")


class Problem(BaseModel):
    """Why a request was refused: a sentence, or an entry for each field that is wrong."""

    detail: str | list[WrongField]


def describe_errors(api: FastAPI) -> None:
    """Adds the errors that each route can return to the API's OpenAPI document."""
    framework = api.openapi

    def document() -> dict[str, Any]:
        if api.openapi_schema is None:
            api.openapi_schema = _with_errors(framework())
        return api.openapi_schema

    api.openapi = document  # type: ignore[method-assign]


def _with_errors(document: dict[str, Any]) -> dict[str, Any]:
    _, schemas = models_json_schema([(Problem, "serialization")], ref_template="#/components/schemas/{model}")
    known = document.setdefault("components", {}).setdefault("schemas", {})
    known.update(schemas["$defs"])
    for name in ("HTTPValidationError", "ValidationError"):  # FastAPI's own, which no route returns
        known.pop(name, None)
    problem = {"application/json": {"schema": {"$ref": "#/components/schemas/Problem"}}}
    for operations in document["paths"].values():
        for method, operation in operations.items():
            if made := operation["responses"].get("201"):
                again = {**made, "description": "A repeated request: nothing has changed"}
                operation["responses"].setdefault("200", again)
            for status in _errors_of(method, operation):
                operation["responses"][str(status)] = {"description": _ERRORS[status], "content": problem}
    return document


def _errors_of(method: str, operation: dict[str, Any]) -> Iterator[int]:
    if "requestBody" in operation:
        yield from (400, 408, 413)
    if "security" in operation:
        yield 401
    if "parameters" in operation or "requestBody" in operation:
        yield from (404, 422)
    if method != "get":
        yield 409
