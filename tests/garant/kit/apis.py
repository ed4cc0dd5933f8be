"""Each service's API, built for the tests of its client."""

from __future__ import annotations

import inspect
import re
from functools import cache
from unittest.mock import MagicMock

from shared.web.api import PORTAL_PREFIX
from tests.shared.kit.apis import APIS
from tests.system.upgrade.surface import PORTAL_ONLY, find_added_routes

SUBSCRIPTION = {
    "account": "A-1",
    "subscription": "S-1",
    "deployment": "cloud",
    "targets": [],
    "price": "1.00",
    "term": "year",
    "starts_on": "2026-01-01",
    "language": "fr",
}
ALSO_FOR_PORTAL = ("account_routes", "account_budget_routes", "credit_review_routes", "statement_routes")


def name_route(method, path):
    return f"{method} {re.sub(r'{[^}]*}', '{}', path)}"


@cache
def build_api(service):
    """With the routes that the service's process adds."""
    api = APIS[service](MagicMock())
    for name, build in find_added_routes(service).items():
        routes = build(*(MagicMock() for _ in inspect.getfullargspec(build).args))
        own = PORTAL_PREFIX if name in PORTAL_ONLY else ""
        for prefix in ("", PORTAL_PREFIX) if name in ALSO_FOR_PORTAL else (own,):
            api.include_router(routes, prefix=prefix)
    return api
