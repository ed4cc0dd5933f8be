"""The tasks that the Today page lists, and a helper for calling endpoints that older services lack."""

from __future__ import annotations

from typing import Any, TypeVar

from msgspec import Struct

from garant.client import ServiceClient
from garant.client.endpoint import Endpoint
from services.console.lookups.batch import IF_OFFERED
from shared.web.refusals import ignore_refusal

_T = TypeVar("_T")


class Task(Struct, frozen=True):
    """A task on the Today page. `icon` is its topic. `at` (ms) is its due time, or when the problem began.
    `id` distinguishes tasks that link to the same page. A ticket can have a second deadline, `resolve_by`
    (ms). A system problem has `advice`, with commands between backticks, and may have a `runbook`."""

    icon: str
    title: str
    url: str
    detail: str = ""
    at: int | None = None
    tone: str = ""
    id: str = ""
    resolve_by: int | None = None
    resolution_tone: str = ""
    advice: str = ""
    runbook: str = ""


def call_if_offered(service: ServiceClient, endpoint: Endpoint[_T], *ids: str, **query: Any) -> _T | None:
    """Calls `endpoint`, but returns None if the service is of an older release that does not have it."""
    with ignore_refusal(*IF_OFFERED):
        return service.call(endpoint, *ids, **query)
    return None
