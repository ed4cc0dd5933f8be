"""Released names of the console that Garant itself no longer uses."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast

from garant.client import ServiceClient
from garant.client.billing.portal import GET_OWN_ACCOUNT, LIST_OWN_CREDITS, LIST_OWN_INVOICES
from garant.client.endpoint import Endpoint
from services.console.lookups.budgets import Shape, fetch_budgets
from services.console.portal.customer_request import CustomerContext
from services.console.portal.pages.lists import read_list, read_with_account
from services.console.screens.terms.controls import CONTROLS
from services.console.staff.task import call_if_offered

Row = Mapping[str, Any]


def list_used_options(fields: Mapping[str, str]) -> set[str]:
    """The names of the terms' form fields that have a value, and "credits" if any of that section has."""
    used = {name.partition("-")[0] for name, value in fields.items() if value.strip()}
    return used | {"credits"} if CONTROLS["credits"].is_used(fields) else used


def get_if_offered(service: ServiceClient, path: str, **query: Any) -> Any:
    """`call_if_offered` for a path, with the answer as JSON."""
    return call_if_offered(service, _untyped(path), **query)


def ask_billing(request: CustomerContext, *path: str, **query: Any) -> tuple[Any, Any]:
    """`read_with_account` for a path below the account, with the answer as JSON."""
    return read_with_account(request, _untyped(GET_OWN_ACCOUNT.path + "/{id}" * len(path)), *path, **query)


def read_page(request: CustomerContext, name: str, after: int | str) -> dict[str, Any]:
    """`read_list` for "credits" or "invoices", with the rows under that `name`."""
    endpoint: Any = {"credits": LIST_OWN_CREDITS, "invoices": LIST_OWN_INVOICES}[name]
    values = read_list(request, endpoint, after)
    return {name: values.pop("rows"), **values}


def _untyped(path: str) -> Endpoint[Any]:
    return Endpoint("GET", path.replace("%", "%%"), cast(Any, Any))


def read_budgets(status: ServiceClient, shape: type[Shape], path: str, **query: Any) -> list[Shape] | None:
    """Like `fetch_budgets`, for the budgets or causes at `path`."""
    rows = fetch_budgets(status, Endpoint("GET", path.replace("%", "%%"), list[Any]), **query)
    return None if rows is None else [shape.model_validate(row) for row in rows]
