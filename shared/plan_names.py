"""Asks billing which plans a subscription can be given."""

from __future__ import annotations

from shared.api_client import RequestRefused, ServiceClient


def fetch_plans(billing: ServiceClient) -> list[str]:
    """The plans of the terms of today and of later dates. Raises RequestRefused and TokenMissing."""
    try:
        return [one["plan"] for one in billing.get("/plans")]
    except RequestRefused as refusal:
        if refusal.status == 404:  # billing is of a release without plans
            return []
        raise
