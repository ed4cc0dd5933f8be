"""Hands credits to Stripe as invoice items or credit notes, and reads back what became of them."""

from __future__ import annotations

from collections.abc import Iterator
from copy import copy
from functools import partial
from itertools import islice
from typing import Any, Literal

import stripe

from garant.money import format_amount
from garant.time import Instant
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits, PlacedCredit
from services.billing.transfers.connectors.stripe.amounts import to_stripe
from services.billing.transfers.connectors.stripe.client import (
    NET,
    REFERENCE,
    Json,
    explain_errors,
    metadata_of,
    open_client,
    post_once,
    read_pages,
)
from services.billing.transfers.connectors.stripe.credit_notes import choose_invoice, draft_credit_note
from services.billing.transfers.connectors.stripe.invoices import (
    MAYBE_MOVED,
    find_draft,
    in_currency,
    is_stripes,
    next_invoice_at,
    noon_of,
    read_invoices,
)
from services.billing.transfers.connectors.stripe.placed_credits import (
    WRITTEN,
    Payout,
    has_refund_arrived,
    is_balance_used,
    read_credit_note,
    read_customer,
    read_item,
)
from services.billing.transfers.connectors.stripe.refunds import PLAIN_REFUNDS, add_plain_refunds
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from services.billing.transfers.connectors.stripe.taxes import read_tax

_Kind = Literal["items", "credit notes"]
_PAGE = 100


class StripeConnector:
    """The `Connector` to Stripe. It also implements `RationsReads` and `PaysOut`."""

    name = "stripe"

    def __init__(self, settings: StripeSettings) -> None:
        self._settings, self._client = settings, open_client(settings)
        self._cache: dict[tuple[_Kind, str | None], dict[str, list[Json]] | None] | None = None
        self._most_pages = 0

    def cached(self, accounts: int) -> StripeConnector:
        reader = copy(self)
        reader._cache, reader._most_pages = {}, accounts
        return reader

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        return explain_errors(lambda: self._find(credit))

    def _find(self, credit: CreditLine) -> list[PlacedCredit]:
        local = credit.currency, credit.zone
        try:
            items = [read_item(one, *local) for one in self._search("items", credit)]
            notes = [read_credit_note(one, *local) for one in self._search("credit notes", credit)]
        except stripe.InvalidRequestError as error:
            if error.code != "resource_missing" or error.param != "customer":
                raise
            if "similar object exists" in str(error):
                raise CreditWaits(
                    f"Stripe has {credit.account} in the other mode (test or live) than that of "
                    "GARANT_BILLING_STRIPE_KEY"
                ) from error
            if not credit.amount:  # it was paid out by hand, and there is nothing to take back
                return []
            raise CreditWaits(
                f"Stripe has no customer {credit.account}: the account needs the id of a customer (cus_...). "
                f"If that was deleted, pay the credit out, and settle it. {MAYBE_MOVED}"
            ) from error
        return [one for one in (*items, *notes) if one is not None]

    def _search(self, kind: _Kind, credit: CreditLine) -> list[Json]:
        """Returns the customer's invoice items or credit notes that have the credit's reference."""
        if self._cache is None:
            return _by_reference(self._list(kind, credit.account)).get(credit.reference, [])
        if (kind, None) not in self._cache:
            # One account-wide list is cheaper, unless it has more pages than there are customers.
            most = (self._most_pages - 1) * _PAGE
            whole = list(islice(self._list(kind, None), most + 1)) if most > 0 else None
            self._cache[kind, None] = (
                None if whole is None or len(whole) > most else _by_reference(iter(whole))
            )
        found = self._cache[kind, None]
        if found is None:
            if (kind, credit.account) not in self._cache:
                self._cache[kind, credit.account] = _by_reference(self._list(kind, credit.account))
            found = self._cache[kind, credit.account] or {}
        return [one for one in found.get(credit.reference, []) if one["customer"] == credit.account]

    def _list(self, kind: _Kind, account: str | None) -> Iterator[Json]:
        query: Any = {"limit": _PAGE} if account is None else {"customer": account, "limit": _PAGE}
        if kind == "credit notes":
            return read_pages(self._client.v1.credit_notes.list(query))
        query["expand"] = ["data.invoice"]
        return read_pages(self._client.v1.invoice_items.list(query))

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        items = self._client.v1.invoice_items
        if placed is not None and not credit.amount:
            explain_errors(lambda: items.delete(placed.id))
            return
        params: Any = explain_errors(lambda: self._draft_item(credit, placed))
        if placed is None:
            post_once(credit, "item", lambda key: items.create(params, key), lambda: bool(self.find(credit)))
        else:
            post_once(
                credit,
                f"{placed.id} {credit.revision} {credit.amount}",
                lambda key: items.update(placed.id, params, key),
                lambda: any(one.amount == credit.amount and one.is_certain for one in self.find(credit)),
            )

    def _draft_item(self, credit: CreditLine, placed: PlacedCredit | None) -> Json:
        """Returns the parameters that create the credit's invoice item, or that update the item `placed`."""
        every = read_invoices(self._client, credit)
        invoices = in_currency(every, credit)
        if every and not invoices and placed is None:  # the item would wait for ever
            raise CreditWaits(
                f"Stripe invoices {credit.account} in {every[0]['currency'].upper()}, but the credit is in "
                f"{credit.currency}; pay it out and settle it, and correct the subscription in Garant"
            )
        tax = read_tax(self._client, self._settings, credit, invoices)
        amount = -to_stripe(credit.amount * tax.gross_up, credit.currency)
        params: Json = {
            "amount": amount,
            "description": credit.text,
            "discountable": False,
            "metadata": {
                REFERENCE: credit.reference,
                NET: format_amount(credit.amount),
                WRITTEN: str(amount),
            },
        }
        if tax.rates or placed is not None:
            params["tax_rates"] = list(tax.rates) or ""
        if tax.code:
            params["tax_code"] = tax.code
        if placed is None or not placed.is_certain:  # Stripe lets it be set once
            params["tax_behavior"] = "inclusive" if tax.gross_up > 1 else "exclusive"
        if placed is None:
            day = noon_of(credit.service_date)
            params |= {"customer": credit.account, "currency": credit.currency.lower()}
            params["period"] = {"start": day, "end": day}
            if is_stripes(credit.subscription):
                params["subscription"] = credit.subscription
            if draft := find_draft(invoices, credit):
                params["invoice"] = draft["id"]
        return params

    def next_invoice_at(self, credit: CreditLine, now: Instant) -> Instant | None:
        return explain_errors(lambda: next_invoice_at(self._client, credit, now))

    def issue_credit_note(self, credit: CreditLine) -> None:
        invoices = in_currency(explain_errors(lambda: read_invoices(self._client, credit)), credit)
        # Reading refunds costs requests, so read only the chosen invoice's. They may change the choice.
        while PLAIN_REFUNDS not in (invoice := choose_invoice(invoices, credit)):
            explain_errors(partial(add_plain_refunds, self._client, invoice))
        earlier = [one for one in invoices if one.get("created", 0) < invoice.get("created", 0)]
        params: Any = explain_errors(
            lambda: draft_credit_note(self._client, self._settings, credit, [invoice, *earlier])
        )
        notes = self._client.v1.credit_notes
        post_once(
            credit, "credit note", lambda key: notes.create(params, key), lambda: bool(self.find(credit))
        )

    def is_paid_out(self, credit: CreditLine, placed: PlacedCredit, *, is_ended: bool) -> bool:
        if not isinstance(placed, Payout):
            return True
        if not explain_errors(
            lambda: all(has_refund_arrived(self._client, placed, id) for id in placed.refunds)
        ):
            return False
        if not placed.to_balance:
            return True
        customer = explain_errors(lambda: read_customer(self._client, credit.account))
        return is_balance_used(customer, credit, placed, is_ended=is_ended)


def _by_reference(objects: Iterator[Json]) -> dict[str, list[Json]]:
    found: dict[str, list[Json]] = {}
    for one in objects:
        if reference := metadata_of(one).get(REFERENCE):
            found.setdefault(reference, []).append(one)
    return found
