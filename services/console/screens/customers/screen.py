"""The Customers screen, to which this package's modules add their pages."""

from __future__ import annotations

from collections.abc import Callable

from garant.choices import LANGUAGES
from garant.client import quote_path
from garant.client.billing.stripe_sync import GET_STRIPE_SYNC
from services.console.rendering import read_locale
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.web.refusals import ignore_refusal

SCREEN = Screen("customers", position=4, shortcut="c")

LANGUAGE_CHOICES = [(language, read_locale(language, "layout").name) for language in LANGUAGES]
"""The code and native name of each language in which customers can get emails and invoices."""


def address_of(account: str) -> str:
    return f"/customers/{quote_path(account)}"


def comes_from_stripe(request: RequestContext, id: str) -> bool:
    """Whether Stripe is the source of this account or subscription."""
    return id.startswith(("cus_", "sub_")) and request.billing.call(GET_STRIPE_SYNC).state == "following"


def unless_missing[T](call: Callable[[], T]) -> T | None:
    """Returns the result of `call`, or None if the service does not know the customer."""
    with ignore_refusal(404):
        return call()
    return None
