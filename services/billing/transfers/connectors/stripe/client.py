"""Calls to Stripe: what they read, how they write once, and what their errors mean.

The library sends the version of the API that it was made for, so the account's own version does not matter.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from hashlib import sha256
from typing import Any, TypeVar

import stripe

from services.billing.transfers.connectors.connector import (
    CreditLine,
    CreditWaits,
    SystemFailed,
    SystemUnreachable,
)
from services.billing.transfers.connectors.stripe.settings import StripeSettings

Json = dict[str, Any]
T = TypeVar("T")

REFERENCE = "garant_credit"
"""The key of the metadata under which Stripe keeps our reference."""
NET = "garant_amount"
"""The key of what an item or credit note is worth in our ledger: before rounding, and without tax."""
REFUSES_KEY = "Stripe refuses GARANT_BILLING_STRIPE_KEY"
_MOST_KEYS = 200
"""How many idempotency keys one change may use up. It is tried every 15 minutes at most, and a key lasts a
day."""
_KEY = re.compile(r"\b[prs]k_(?:live|test|org)_[\w*]+")


def open_client(settings: StripeSettings, *, timeout_s: float = 20, retries: int = 2) -> stripe.StripeClient:
    """A client for the account."""
    return stripe.StripeClient(
        settings.key.get_secret_value().strip(),  # a Secret made from a file ends with a line break
        base_addresses={"api": settings.url.rstrip("/")},
        max_network_retries=retries,
        http_client=stripe.RequestsClient(timeout=timeout_s),
    )


def read_pages(first: stripe.ListObject[Any]) -> Iterator[Json]:
    """The objects of a list. Each further page is read when it is needed."""
    return (one.to_dict() for one in first.auto_paging_iter())


def metadata_of(found: Json) -> dict[str, str]:
    """The metadata of an object, which may have none."""
    return found.get("metadata") or {}


def post_once(
    credit: CreditLine,
    change: str,
    post: Callable[[stripe.RequestOptions], stripe.StripeObject],
    is_done: Callable[[], bool],
) -> None:
    """Posts a `change` under an idempotency key that follows from the credit, so that Stripe makes it once
    even if two instances ask at the same time. The key of a new item or credit note leaves out the amount,
    about which they may disagree.

    For a day Stripe answers a key as it did the first time, even if the item was deleted or the reason for a
    refusal removed since. Such a key is used up, and every instance takes the same next one. After an error
    of Stripe's own the key stays, because the call may still take effect.
    """
    digest = sha256(f"{credit.account}\n{credit.reference}\n{change}".encode()).hexdigest()

    def is_used_up(key: str) -> bool:
        try:
            response = post({"idempotency_key": key}).last_response
        except stripe.IdempotencyError:  # it was used with other parameters
            return not is_done()
        except (stripe.InvalidRequestError, stripe.PermissionError) as error:
            if _is_replayed(error.headers):
                return True
            if isinstance(error, stripe.PermissionError):  # credits that need other calls may still go
                raise CreditWaits(f"{REFUSES_KEY}: {_message(error)}") from error
            raise
        return response is not None and _is_replayed(response.headers) and not is_done()

    keys = (f"garant-{digest}-{number}" for number in range(_MOST_KEYS))
    if explain_errors(lambda: all(map(is_used_up, keys))):
        raise CreditWaits(
            f"Stripe only repeats earlier answers about {credit.reference}; that ends within a day"
        )


def _is_replayed(headers: Mapping[str, str] | None) -> bool:
    return any(
        name.lower() == "idempotent-replayed" and value == "true" for name, value in (headers or {}).items()
    )


def explain_errors(call: Callable[[], T]) -> T:
    """What `call` returns. Raises our errors instead of Stripe's."""
    try:
        return call()
    except stripe.RateLimitError as error:
        raise SystemUnreachable(f"Stripe accepts no more calls for now: {_message(error)}") from error
    except stripe.APIConnectionError as error:
        raise SystemUnreachable(f"Stripe does not answer: {_message(error)}") from error
    except (stripe.AuthenticationError, stripe.PermissionError) as error:
        raise SystemUnreachable(f"{REFUSES_KEY}: {_message(error)}") from error
    except stripe.APIError as error:
        raise SystemFailed(f"Stripe has a problem: {_message(error)}") from error
    except stripe.StripeError as error:
        raise CreditWaits(f"Stripe refuses it: {_message(error)}") from error


def _message(error: stripe.StripeError) -> str:
    """Stripe's words in one line. Staff read them, so they must not quote the key."""
    return _KEY.sub("...", " ".join(str(error.user_message or error).split()))
