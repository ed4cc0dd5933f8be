"""Random requests to an HTTP API, and a check that each response is one that the API's document describes."""

from __future__ import annotations

import json
import re
from datetime import date
from typing import Any
from urllib.parse import urlencode

import httpx2 as httpx
import jsonschema
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

METHODS = ("get", "post", "put", "delete")
KNOWN = ("T-1", "A-1", "S-1", "C-1", "1", "2", "E-1", "2026-000001", "12.50", "CHF", "S-2/uptime/2025-11")
"""Ids and values that exist, so that requests find something."""
JUNK: st.SearchStrategy[Any] = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(), inner, max_size=3),
    max_leaves=6,
)
EXTREMES = st.sampled_from(
    [
        "9223372036854775808",
        "-1",
        "1e400",
        "\u0661\u0662",
        "\0",
        "\ud800",
        "x" * 600,
        "9999-12-31",
        "0001-01-01",
        "",
    ]
)
"""Values that a number, a date, a text or a database cannot hold."""

RARELY = st.integers(0, 9).map(lambda drawn: drawn == 9)


def values(schema: dict[str, Any], known: dict[str, Any]) -> st.SearchStrategy[Any]:
    """Values that the schema allows, among them ids that exist."""
    if "$ref" in schema:
        return values(known[schema["$ref"].rsplit("/", 1)[1]], known)
    if "anyOf" in schema:
        return st.one_of(*(values(one, known) for one in schema["anyOf"]))
    if "enum" in schema or "const" in schema:
        return st.sampled_from(schema.get("enum", [schema.get("const")]))
    match schema.get("type"):
        case "object":
            fields = {name: values(one, known) for name, one in schema.get("properties", {}).items()}
            required = schema.get("required", [])
            return st.fixed_dictionaries(
                {name: one for name, one in fields.items() if name in required},
                optional={name: one for name, one in fields.items() if name not in required},
            )
        case "array":
            return st.lists(values(schema.get("items", {}), known), max_size=3)
        case "integer":
            return st.integers(schema.get("minimum"), schema.get("maximum")) | st.integers(0, 3)
        case "boolean":
            return st.booleans()
        case "null":
            return st.none()
        case "string" if schema.get("format") == "date":
            return st.dates().map(str) | st.dates(date(2025, 1, 1), date(2026, 12, 31)).map(str)
        case "string" if schema.get("format") == "date-time":
            return st.datetimes().map(lambda at: at.isoformat(timespec="milliseconds") + "Z")
        case "string" if "pattern" in schema:
            fitting = [one for one in KNOWN if re.search(schema["pattern"], one)]
            made = st.from_regex(schema["pattern"], fullmatch=True)
            return st.sampled_from(fitting) | made if fitting else made
        case "string":
            return st.text(max_size=50) | st.sampled_from(KNOWN)
    return JUNK


def send_random_requests(http: httpx.Client, examples: int) -> set[int]:
    """Sends random requests to all routes. Fails where a response is a server error, or has a status or body
    that /openapi.json does not describe. Returns the statuses of all responses."""
    description = http.get("/openapi.json").json()
    schemas = description["components"]["schemas"]
    routes = sorted(
        (path, method)
        for path, methods in description["paths"].items()
        for method in methods
        if method in METHODS
    )
    seen: set[int] = set()

    @settings(max_examples=examples, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.data())
    def send(data: st.DataObject) -> None:
        path, method = data.draw(st.sampled_from(routes))
        route = description["paths"][path][method]
        query: dict[str, str] = {}
        for parameter in route.get("parameters", []):
            name, place = parameter["name"], parameter["in"]
            value = str(data.draw(values(parameter["schema"], schemas) | EXTREMES))
            if place == "path":
                value = value.replace("/", "-") or "-"  # else it is the path of another route
                quoted = "".join(f"%{byte:02X}" for byte in value.encode("utf-8", "replace"))
                path = path.replace(f"{{{name}}}", quoted)
            elif place == "query" and (parameter.get("required") or data.draw(st.booleans())):
                query[name] = value.encode("utf-8", "replace").decode()
        body = None
        if "requestBody" in route:
            schema = route["requestBody"]["content"]["application/json"]["schema"]
            wanted = data.draw(values(schema, schemas))
            if isinstance(wanted, dict) and wanted and data.draw(st.booleans()):
                wanted[data.draw(st.sampled_from(sorted(wanted)))] = data.draw(JUNK | EXTREMES)
            body = json.dumps(data.draw(JUNK) if data.draw(RARELY) else wanted).encode()
        headers = {"Content-Type": "application/json"}
        if key := data.draw(st.none() | st.sampled_from(["K-1", "K-2"])):
            headers["Idempotency-Key"] = key
        if data.draw(RARELY):
            headers["Authorization"] = "Bearer another"
        target = f"{path}?{urlencode(query)}" if query else path
        response = http.request(method, target, content=body, headers=headers)
        assert response.status_code < 500, (method, target, body, response.text)
        check_response(response, route, schemas)
        seen.add(response.status_code)

    send()
    return seen


def check_response(response: httpx.Response, route: dict[str, Any], schemas: dict[str, Any]) -> None:
    """Fails unless the document's `route` describes the status, type and content of the response."""
    request = (response.request.method, str(response.request.url))
    assert str(response.status_code) in route["responses"], (request, response.status_code, response.text)
    content = route["responses"][str(response.status_code)].get("content", {})
    kind = response.headers.get("content-type", "").partition(";")[0]
    assert kind in content or not (content or response.content), (request, kind, content)
    if kind == "application/json" and content:  # FastAPI names that type for an empty response too
        whole = {**content[kind]["schema"], "components": {"schemas": schemas}}
        jsonschema.validate(response.json(), whole, cls=jsonschema.Draft202012Validator)
