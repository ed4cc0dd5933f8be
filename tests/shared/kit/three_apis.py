"""The APIs of billing, support and status, where commands and the console find them."""

from contextlib import ExitStack

import pytest

from services.status.alerts.api import alert_routes
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.shared.kit.apis import APIS, DATABASES


@pytest.fixture
def kind():
    return "sqlite"


@pytest.fixture
def engines(kind, tmp_path, clean_environment):
    clean_environment.setenv("LOGNAME", "bruno")
    clean_environment.setenv("GARANT_SUPPORT_STAFF", "staff@vendor.example")
    with ExitStack() as stack:
        found = {}
        for name, build in APIS.items():
            found[name] = stack.enter_context(migrated_database(kind, tmp_path, DATABASES[name]))
            api = build(found[name], TOKEN)
            if name == "status":
                api.include_router(alert_routes(found[name], lambda: "UTC", "", SetClock()))
            stack.enter_context(serve_api(api, name))
        yield found
