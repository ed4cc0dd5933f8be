"""Stripe: a credit becomes a negative invoice item, which Stripe puts on the customer's next invoice.

Accounts have the ids of Stripe's customers (`cus_...`), and subscriptions those of its subscriptions
(`sub_...`). What an invoice has no room for, Stripe carries over to the next one as the customer's balance.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, date, datetime, time
from hashlib import sha256
from typing import Any, TypeVar

import stripe
from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from services.billing.connectors.connector import (
    CreditLine,
    CreditWaits,
    PlacedCredit,
    SystemFailed,
    SystemUnreachable,
)
from shared.money import Amount
from shared.settings import Settings

_REFERENCE = "garant_credit"
"""The key under which Stripe keeps our reference."""
_INVOICED = ("open", "paid", "uncollectible")
"""The states of invoices that were issued and are valid."""
_MOST_KEYS = 200
"""How many idempotency keys one change may use up. It is tried every 15 minutes, and a key lasts a day."""

T = TypeVar("T")


class StripeSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_STRIPE_", extra="ignore")

    key: SecretStr = Field(default=SecretStr(""), min_length=1, validate_default=True)
    """A restricted key that may write invoice items and credit notes, and read invoices."""
    url: str = "https://api.stripe.com"
    tax_rates: Mapping[date, str] = Field(default={})
    """The ids of Stripe's tax rates, by the date from which each applies. Without them Stripe taxes credits
    as it taxes the rest of the invoice."""


class StripeConnector:
    """See `Connector`."""

    name = "stripe"

    def __init__(self, settings: StripeSettings) -> None:
        self._tax_rates = sorted(settings.tax_rates.items())
        self._client = stripe.StripeClient(
            settings.key.get_secret_value(),
            base_addresses={"api": settings.url},
            max_network_retries=2,
            http_client=stripe.RequestsClient(timeout=20),
        )

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        return _explain_errors(lambda: [*self._find_items(credit), *self._find_notes(credit)])

    def _find_items(self, credit: CreditLine) -> Iterator[PlacedCredit]:
        items = self._client.v1.invoice_items.list(
            {"customer": credit.account, "limit": 100, "expand": ["data.invoice"]}
        )
        for item in items.auto_paging_iter():
            if _reference_of(item) != credit.reference:
                continue
            invoice: Any = item.invoice
            if invoice is None or invoice.status == "draft":
                yield PlacedCredit(item.id, Amount(-item.amount), has_invoice=invoice is not None)
            elif invoice.status in _INVOICED:
                yield PlacedCredit(item.id, Amount(-item.amount), invoice.number or invoice.id)

    def _find_notes(self, credit: CreditLine) -> Iterator[PlacedCredit]:
        notes = self._client.v1.credit_notes.list({"customer": credit.account, "limit": 100})
        for note in notes.auto_paging_iter():
            if _reference_of(note) == credit.reference and note.status == "issued":
                yield PlacedCredit(note.id, Amount(note.subtotal), note.number)

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        items = self._client.v1.invoice_items
        if placed is None:
            day = int(datetime.combine(credit.service_date, time(12), UTC).timestamp())
            params: Any = {
                "customer": credit.account,
                "amount": -credit.amount,
                "currency": credit.currency.lower(),
                "description": credit.text,
                "period": {"start": day, "end": day},
                "metadata": {_REFERENCE: credit.reference},
                **self._tax_rate(credit.service_date),
            }
            if credit.subscription.startswith("sub_"):
                params["subscription"] = credit.subscription
            _post_once(credit, "item", lambda key: items.create(params, key), lambda: bool(self.find(credit)))
        elif credit.amount:
            change: Any = {"amount": -credit.amount, "description": credit.text}
            _post_once(
                credit,
                f"{placed.id} {credit.revision} {credit.amount}",
                lambda key: items.update(placed.id, change, key),
                lambda: any(one.amount == credit.amount for one in self.find(credit)),
            )
        else:
            _explain_errors(lambda: items.delete(placed.id))

    def issue_credit_note(self, credit: CreditLine) -> None:
        self.credit_invoice(credit, _explain_errors(lambda: self._last_invoice(credit)))

    def credit_invoice(self, credit: CreditLine, invoice: str) -> None:
        """Issues a credit note for the invoice with this id."""
        line = {
            "type": "custom_line_item",
            "description": credit.text,
            "quantity": 1,
            "unit_amount": credit.amount,
            **self._tax_rate(credit.service_date),
        }
        params: Any = {"invoice": invoice, "lines": [line]}
        notes = self._client.v1.credit_notes
        preview = _explain_errors(lambda: notes.preview(params))
        if preview.post_payment_amount:  # what was paid already becomes the customer's balance at Stripe
            params["credit_amount"] = preview.post_payment_amount
        params["metadata"] = {_REFERENCE: credit.reference}
        _post_once(
            credit, "credit note", lambda key: notes.create(params, key), lambda: bool(self.find(credit))
        )

    def _last_invoice(self, credit: CreditLine) -> str:
        """The id of the customer's latest valid invoice in the credit's currency; where the subscription is
        Stripe's, of that."""
        query: Any = {"customer": credit.account, "limit": 100}
        if credit.subscription.startswith("sub_"):
            query["subscription"] = credit.subscription
        for invoice in self._client.v1.invoices.list(query).auto_paging_iter():
            if invoice.status in ("open", "paid") and invoice.currency == credit.currency.lower():
                return str(invoice.id)
        raise CreditWaits(
            f"Stripe has no invoice of {credit.account} that a credit note could be for; pay the credit out, "
            "and settle it with `garant credit settle`"
        )

    def _tax_rate(self, day: date) -> dict[str, list[str]]:
        rates = [id for since, id in self._tax_rates if since <= day]
        return {"tax_rates": rates[-1:]} if rates else {}


def _post_once(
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
            raise
        return response is not None and _is_replayed(response.headers) and not is_done()

    keys = (f"garant-{digest}-{number}" for number in range(_MOST_KEYS))
    if _explain_errors(lambda: all(map(is_used_up, keys))):
        raise CreditWaits(
            f"Stripe only repeats earlier answers about {credit.reference}; that ends within a day"
        )


def _is_replayed(headers: Mapping[str, str] | None) -> bool:
    return any(
        name.lower() == "idempotent-replayed" and value == "true" for name, value in (headers or {}).items()
    )


def _reference_of(found: Any) -> str | None:
    metadata: dict[str, str] = {} if found.metadata is None else found.metadata.to_dict()
    return metadata.get(_REFERENCE)


def _explain_errors(call: Callable[[], T]) -> T:
    """What `call` returns. Raises our errors instead of Stripe's."""
    try:
        return call()
    except (stripe.APIConnectionError, stripe.RateLimitError) as error:
        raise SystemUnreachable(f"Stripe does not answer: {error.user_message or error}") from error
    except (stripe.AuthenticationError, stripe.PermissionError) as error:
        raise SystemUnreachable(
            f"Stripe refuses GARANT_BILLING_STRIPE_KEY: {error.user_message or error}"
        ) from error
    except stripe.APIError as error:
        raise SystemFailed(f"Stripe has a problem: {error.user_message or error}") from error
    except stripe.StripeError as error:
        raise CreditWaits(f"Stripe refuses it: {error.user_message or error}") from error
