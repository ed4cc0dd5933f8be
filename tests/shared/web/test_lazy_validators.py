"""An API builds only the validators that its requests need."""

from __future__ import annotations

import subprocess
import sys

# In a process of its own, because the tests' plugins change how FastAPI builds routes.
_COUNT_BUILT = """
from fastapi.testclient import TestClient
from pydantic import GetPydanticSchema
from typing import Annotated
from shared.web.api import new_api

built = []
def counted(name):
    return Annotated[int, GetPydanticSchema(lambda kind, build: built.append(name) or build(kind))]

api = new_api("test")
@api.get("/used")
def used(number: counted("used")): ...
@api.get("/unused")
def unused(number: counted("unused")): ...

client = TestClient(api)
print(*[client.get(f"/used?number={number}").status_code for number in ("1", "one")], *built)
"""


def test_a_validator_is_built_once_and_only_for_a_route_that_is_called():
    assert subprocess.check_output([sys.executable, "-c", _COUNT_BUILT], text=True) == "200 422 used\n"
