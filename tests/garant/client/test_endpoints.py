"""The contracts agree with the services' routes, and with the way in which the product calls them."""

import ast
import subprocess
import sys
from collections.abc import Sequence
from functools import cache
from importlib import import_module
from types import NoneType
from typing import get_args

import pytest
from fastapi.routing import iter_route_contexts

from garant.client.endpoint import Endpoint
from garant.client.reading import find_reader
from tests.garant.kit.apis import build_api, name_route
from tests.kit.source_files import ROOT, module, read_product, sources
from tests.shared.kit.apis import APIS
from tests.system.upgrade.surface import api_routes, gather

pytestmark = pytest.mark.slow  # `make check` runs these, too

FOR_OUTSIDERS = {"POST /zammad"}
IN_EVERY_SERVICE = ("garant/client/activity.py", "garant/client/batch.py")


@cache
def find_endpoints(service):
    features = ["garant/client/features.py"] if service in ("billing", "support") else []
    return {
        f"{module(path)}.{name}": value
        for path in sources(f"garant/client/{service}", *IN_EVERY_SERVICE, *features)
        for name, value in vars(import_module(module(path))).items()
        if isinstance(value, Endpoint)
    }


@pytest.mark.parametrize("service", APIS)
def test_each_json_route_has_an_endpoint_with_its_answer(service):
    answers = {
        name_route(method, route.path): route.response_model or NoneType
        for route in iter_route_contexts(build_api(service).routes)
        if route.include_in_schema and route.path not in ("/live", "/ready", "/conditions")
        for method in route.methods
    }
    declared = {name_route(one.method, one.path): one.answer for one in find_endpoints(service).values()}
    assert {name for name, kind in answers.items() if kind is not NoneType} - FOR_OUTSIDERS <= declared.keys()
    for name, kind in declared.items():
        assert answers[name] in (kind, kind | None, *(Sequence[one] for one in get_args(kind))), name
        find_reader(kind)  # raises for a type that a client would misread


@pytest.mark.parametrize("service", APIS)
def test_calls_name_only_the_ids_parameters_and_fields_that_their_route_takes(service):
    offered = gather(api_routes(service, build_api(service).openapi()))
    calls = [
        (f"{source.path}:{node.lineno}", node, endpoint)
        for source in read_product()
        for node in source.nodes(ast.Call)
        if getattr(node.func, "attr", "") in ("call", "read_all", "read_pages") and node.args
        if (endpoint := find_endpoints(service).get(source.full_name(node.args[0])))
    ]
    assert calls
    for place, node, endpoint in calls:
        route = f"route {service} {name_route(endpoint.method, endpoint.path)}"
        if not any(isinstance(one, ast.Starred) for one in node.args):
            assert len(node.args) - 1 == endpoint.path.count("{"), place
        for one in node.keywords:
            if one.arg == "body" and isinstance(one.value, ast.Dict):
                fields = {key.value for key in one.value.keys if isinstance(key, ast.Constant)}
                assert fields <= offered.get(f"{route} body", set()), place
            elif one.arg not in (None, "body", "key", "timeout_s", "unless"):
                assert f"query:{one.arg}" in offered[route], place


def test_answers_and_endpoints_are_imported_without_pydantic_or_a_service():
    modules = {name.rpartition(".")[0] for service in APIS for name in find_endpoints(service)}
    program = f"import sys, {', '.join(modules)}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True, cwd=ROOT).split()
    assert not {"pydantic", "fastapi", "sqlalchemy", "services"} & set(loaded)
