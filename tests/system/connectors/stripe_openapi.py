"""Compares the answers of our imitation of Stripe with Stripe's OpenAPI file, from stripe-mock's Go module.

The module's file for SDKs is the one that says which fields are always there. It describes a preview of an
older version of the API than the one that we call, so each field must be in the `stripe` library too.
An answer may leave fields out.
"""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import stripe

_MODULE = "github.com/stripe/stripe-mock@v0.203.0"
_TYPES = {"string": [str], "integer": [int], "number": [int, float], "boolean": [bool], "array": [list]}
_SENT_UNASKED = {
    ("invoice", "id"),
    ("product", "tax_code"),
    ("subscription", "default_tax_rates"),
    ("subscription", "status_details"),
    ("subscription_item", "quantity"),
    *(("customer", name) for name in ("name", "business_name", "individual_name", "address", "phone")),
    *(("customer", name) for name in ("currency", "discount", "metadata", "preferred_locales", "tax_exempt")),
}
"""The file does not say which optional fields come only on request, so all but these count as such."""


@cache
def read_openapi() -> dict[str, Any]:
    """Stripe's OpenAPI file."""
    command = ["go", "mod", "download", "-json", _MODULE]
    folder = Path(json.loads(subprocess.check_output(command))["Dir"])
    return json.loads((folder / "embedded/openapi/spec3.beta.sdk.json").read_bytes())


def expansions_below(name: str, expand: set[str]) -> set[str]:
    """What a request expands inside the field `name`; "" stands for the field itself."""
    return {one.partition(".")[2] for one in expand if one.partition(".")[0] == name}


def find_departures(method: str, path: str, expand: set[str], answer: dict[str, Any]) -> list[str]:
    """What Stripe would not send in `answer` to a request."""
    paths = read_openapi()["paths"]
    pattern = re.compile(re.sub(r"^(/v1/\w+/)[^/]+", r"\1{\\w+}", path))
    operations = paths.get(path) or paths[next(filter(pattern.fullmatch, paths))]
    schema = operations[method.lower()]["responses"]["200"]["content"]["application/json"]["schema"]
    return [*_compare(answer, schema, expand, ""), *_compare_library(stripe.convert_to_stripe_object(answer))]


def _compare(value: Any, schema: dict[str, Any], expand: set[str], at: str) -> Iterator[str]:
    if value is None and schema.get("nullable"):
        return
    if "$ref" in schema:
        schema = read_openapi()["components"]["schemas"][schema["$ref"].rpartition("/")[2]]
    if "x-expansionResources" in schema and isinstance(value, dict) != bool(expand):
        yield f"{at} is an object if expanded, and otherwise an id"
    elif "anyOf" in schema:
        found = [list(_compare(value, one, expand, at)) for one in schema["anyOf"]]
        yield from (departure for one in found if all(found) for departure in one)
    elif type(value) not in _TYPES.get(schema["type"], [dict]) or value not in schema.get("enum", [value]):
        yield f"{at} cannot be {value!r:.40}"
    elif isinstance(value, list):
        for item in value:
            yield from _compare(item, schema["items"], expand, at)
    elif schema.get("title") == "NotificationEventData":
        yield from _compare_payload(value, at)
    elif isinstance(value, dict):
        yield from _compare_fields(value, schema, expand, at)


def _compare_payload(data: dict[str, Any], at: str) -> Iterator[str]:
    schema = {"$ref": data["object"]["object"]}
    yield from _compare(data["object"], schema, set(), f"{at}.object")
    # A field or a key of the metadata that was absent before is null here.
    previous = {name: old for name, old in data.get("previous_attributes", {}).items() if old is not None}
    previous.pop("metadata", None)
    yield from _compare(previous, schema, set(), f"{at}.previous_attributes")


def _compare_fields(
    value: dict[str, Any], schema: dict[str, Any], expand: set[str], at: str
) -> Iterator[str]:
    fields, resource = schema.get("properties", {}), schema.get("x-resourceId")
    for name in sorted({one.partition(".")[0] for one in expand if one} - fields.keys()):
        if not value.get("deleted") and not schema.get("additionalProperties"):
            yield f"{at}.{name} cannot be expanded"
    for name, item in value.items():
        below = expansions_below(name, expand)
        if not (field := fields.get(name) or schema.get("additionalProperties")):
            yield f"{at}.{name} is no field"
        elif resource and name not in schema["required"] and not (below or (resource, name) in _SENT_UNASKED):
            yield f"{at}.{name} comes only on request"
        else:
            yield from _compare(item, field, below, f"{at}.{name}")


def _compare_library(value: Any) -> Iterator[str]:
    if isinstance(value, list | stripe.ListObject):
        for item in value:
            yield from _compare_library(item)
    elif type(value).__name__ == "CurrencyOptions":  # the library gives this map the class of its values
        yield from (
            f"CurrencyOptions.{name} is not in version {stripe.api_version}"
            for option in value.to_dict().values()
            for name in option.keys() - type(value).__annotations__
        )
    elif isinstance(value, stripe.StripeObject) and type(value) is not stripe.StripeObject:
        for name in value.to_dict():
            if name not in type(value).__annotations__:
                yield f"{type(value).__name__}.{name} is not in version {stripe.api_version}"
            yield from _compare_library(value[name])
