"""Small steps in a running installation's console."""

from __future__ import annotations

from typing import Any

from playwright.sync_api import expect

from garant.client import SUPPORT


def press(page, name):
    with page.expect_response("**/terms/new"):
        page.get_by_role("button", name=name, exact=True).click()
    expect(page.locator(".htmx-request")).to_have_count(0)


def read_emails(purpose: str) -> list[dict[str, Any]]:
    """The emails for this purpose that support has sent or will send."""
    found = [one for one in SUPPORT.get("/outbox") if one["purpose"] == purpose]
    return [SUPPORT.get(f"/outbox/{one['id']}") for one in found]
