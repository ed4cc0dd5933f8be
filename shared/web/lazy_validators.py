"""Has FastAPI build the validator of a parameter, a body or an answer when a request first needs it."""

from __future__ import annotations

import threading
from functools import cache

from fastapi._compat import ModelField


@cache
def build_validators_lazily() -> None:
    """Applies to all routes that this process declares from now on. FastAPI would build each validator at the
    start, and again for the router that includes the route, although most routes are seldom or never used."""
    build, lock = ModelField.__post_init__, threading.RLock()

    def build_and_read(field: ModelField, name: str) -> object:
        if name == "_type_adapter":
            with lock:  # FastAPI changes the filters for warnings meanwhile, which all threads share
                build(field)
        return object.__getattribute__(field, name)

    ModelField.__getattr__ = build_and_read  # type: ignore[attr-defined]
    ModelField.__post_init__ = lambda _: None  # type: ignore[method-assign,assignment]
