"""A route of a service, as its clients know it."""

from __future__ import annotations

import re
from typing import Any, Generic, TypeVar
from urllib.parse import quote

from garant.client.reading import read

T_co = TypeVar("T_co", covariant=True)


class Endpoint(Generic[T_co]):
    """A route and the type of its answer, for `ServiceClient.call`. An answer that may be null is declared
    as `Endpoint[Draft | None]("GET", path, Draft)`, and a route without one has `NoneType`."""

    def __init__(self, method: str, path: str, answer: type[T_co]) -> None:
        self.method, self.path, self.answer = method, path, answer

    def path_to(self, *ids: str | int) -> str:
        """The path with an id in each of its placeholders. Raises TypeError for too many or too few."""
        if len(ids) != self.path.count("{"):
            raise TypeError(f"{self.path} takes one positional argument for each placeholder, not {len(ids)}")
        return re.sub(r"{\w+}", "%s", self.path) % tuple(quote(str(one), safe="") for one in ids)

    def read(self, json: Any) -> T_co:
        return read(self.answer, json)
