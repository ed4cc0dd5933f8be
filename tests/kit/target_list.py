"""A status service that only lists and removes targets, for tests of subscriptions."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated

from fastapi import FastAPI, Query

from tests.cli.kit.commands import serve_api


def listed(target: str, *, source: str | None = "console", is_public: bool = False) -> dict:
    """A row of the list of targets. A `source` of None means that the target was removed."""
    name, components = f"The {target}", [target] if is_public else []
    return {
        "target": target,
        "name": name,
        "source": source,
        "components": components,
        "state": "up",
        "days": [],
    }


@contextmanager
def serve_targets(targets: list[dict]) -> Iterator[None]:
    """Serves `targets`, and the measured target "own", whose states another system publishes."""
    status = FastAPI()
    status.get("/measuring")(lambda: {"own": "measured"})
    status.get("/removed-targets")(lambda: {})

    @status.get("/targets")
    def list_targets(target: Annotated[list[str] | None, Query()] = None):
        return [one for one in targets if target is None or one["target"] in target]

    @status.get("/targets/{target}")
    def show(target: str):
        return next(one for one in targets if one["target"] == target)

    @status.delete("/targets/{target}")
    def remove(target: str):
        show(target)["source"] = None

    with serve_api(status, "status"):
        yield
