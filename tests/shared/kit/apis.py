"""The HTTP API of each service, on a database that the test gives."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from fastapi import FastAPI
from pydantic import SecretStr
from sqlalchemy import Engine

import services.billing.api
import services.status.api
import services.support.api
from services.billing.settings import BillingSettings
from services.billing.tables import BILLING_DATABASE
from services.status.page.content import config as page_config
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from tests.kit.databases import SetClock

TOKEN = "token-of-the-test"  # noqa: S105
STATUS_CONFIG = Path(services.status.api.__file__).with_name("example.yaml")


def build_billing_api(engine: Engine, token: str = TOKEN) -> FastAPI:
    return services.billing.api.build_api(engine, BillingSettings().rules, token, SetClock(), list, list)


def build_status_api(engine: Engine, token: str = TOKEN) -> FastAPI:
    return services.status.api.build_api(
        engine,
        token,
        SetClock(),
        lambda: page_config.load(STATUS_CONFIG),
        AddressRules(),
        list,
        list,
    )


def build_support_api(engine: Engine, token: str = TOKEN) -> FastAPI:
    settings = SupportSettings(zammad_secret=SecretStr("secret"))
    return services.support.api.build_api(engine, settings, token, SetClock(), list, list)


APIS: dict[str, Callable[..., FastAPI]] = {
    "billing": build_billing_api,
    "status": build_status_api,
    "support": build_support_api,
}
DATABASES = {"billing": BILLING_DATABASE, "status": STATUS_DATABASE, "support": SUPPORT_DATABASE}
