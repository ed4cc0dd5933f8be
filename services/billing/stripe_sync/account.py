"""The requests with which the sync reads a Stripe account."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Any

import stripe

from services.billing.transfers.connectors.stripe.client import Json, explain_errors, open_client
from services.billing.transfers.connectors.stripe.settings import StripeSettings

Get = Callable[[str, Json], Json]
"""A function that sends a GET request to Stripe. It returns {} if Stripe has no such object."""

PAGE = 100
_EVENT_TYPES = [
    *(f"customer.subscription.{one}" for one in ("created", "updated", "deleted", "paused", "resumed")),
    *(f"customer.discount.{one}" for one in ("created", "updated", "deleted")),
    "customer.updated",
    "customer.deleted",
]
_EXPANDED = (
    "customer",
    "discounts",
    "items.data.discounts",
    "latest_invoice.total_discount_amounts.discount",
)
_WAITS_S = (1, 2, 4)
"""The waits before retrying after an HTTP 429, so that a brief rate limit does not abort a long read."""


def connect(settings: StripeSettings) -> Get:
    """Returns a function that reads from Stripe. The function raises the errors of `explain_errors`."""
    client = open_client(settings)

    def get(path: str, query: Json) -> Json:
        waits = list(_WAITS_S)
        while True:
            try:
                return dict(client.raw_request("get", path, **query).data)
            except stripe.RateLimitError:
                if not waits:
                    raise
                time.sleep(waits.pop(0))
            except stripe.InvalidRequestError as error:
                if error.code != "resource_missing":
                    raise
                return {}

    return lambda path, query: explain_errors(partial(get, path, query))


class Account:
    """Reads a Stripe account during one round of the sync. `beat` is a heartbeat callback, called before each
    request. `reads` counts all requests, and `pages` counts the pages of lists."""

    def __init__(self, get: Get, beat: Callable[[], None] = lambda: None) -> None:
        self._get, self._beat = get, beat
        self.pages = self.reads = 0
        self.retrieve = cache(self._retrieve)

    def _retrieve(self, path: str, *expand: str) -> Json:
        return self._read(path, {"expand": list(expand)})

    def _read(self, path: str, query: Json) -> Json:
        self._beat()
        self.reads += 1
        return self._get(f"/v1/{path}", query)

    def list_all(self, path: str, **query: Any) -> Iterator[Json]:
        while True:
            page = self._read(path, {"limit": PAGE, **query})
            self.pages += 1
            yield from page["data"]
            if not page["has_more"]:
                return
            query["starting_after"] = page["data"][-1]["id"]

    def list_subscriptions(self) -> Iterator[Json]:
        """Lists all subscriptions at Stripe, including those that have ended."""
        expand = [f"data.{one}" for one in _EXPANDED]
        return map(self._complete, self.list_all("subscriptions", status="all", expand=expand))

    def find_subscription(self, id: str) -> Json:
        found = self._retrieve(f"subscriptions/{id}", *_EXPANDED)
        return found and self._complete(found)

    def _complete(self, found: Json) -> Json:
        if found["items"].get("has_more"):
            items = self.list_all("subscription_items", subscription=found["id"], expand=["data.discounts"])
            return found | {"items": {"data": list(items)}}
        return found

    def find_first_charge(self, subscription: str, before: int) -> int | None:
        """Returns when the subscription was first charged, or None if it had no charge earlier than `before`.
        Its opening invoice does not count, because it may have a setup fee even in a trial."""
        query = {"subscription": subscription, "created": {"lt": before}, "limit": PAGE}
        later = (
            one
            for one in self._read("invoices", query)["data"]
            if one["billing_reason"] != "subscription_create"
        )
        return min((one["created"] for one in later if one["subtotal"] > 0), default=None)

    def list_events(self, since: int) -> dict[str, list[Json]]:
        """Returns Stripe's events since `since` (Unix seconds), oldest first. They are grouped by the id of
        their subscription, or of their customer if they concern no subscription."""
        events = list(self.list_all("events", types=_EVENT_TYPES, created={"gte": since}))
        events.reverse()
        by_subject = defaultdict(list)
        for event in sorted(events, key=lambda one: one["created"]):
            about = event["data"]["object"]
            is_discount = about["object"] == "discount"
            if id := (about.get("subscription") or about.get("customer")) if is_discount else about["id"]:
                by_subject[id].append(event)
        return dict(by_subject)
