"""Reads and stores the current seller, which comes from the settings file, or else from the database."""

from __future__ import annotations

from functools import lru_cache
from typing import Any

from msgspec import json, structs
from pydantic import ValidationError
from sqlalchemy import Connection, insert, select

from garant.client.author import current_author
from garant.client.billing.seller import SWISS_RATES, RateFrom, Seller
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, find_seller, iso_country
from services.billing.customers.seller.ibans import record_ibans
from services.billing.tables import invoices, issuers, sellers
from shared.clock import Clock

LATEST = select(sellers).order_by(sellers.c.sequence.desc()).limit(1)


def with_chosen_issuer(connection: Connection, rules: InvoicingRules) -> InvoicingRules:
    """Returns `rules` with the stored choice of who issues the invoices, unless `is_issuer_fixed` is set."""
    last = select(issuers.c.invoiced_here).order_by(issuers.c.sequence.desc()).limit(1)
    chosen = None if rules.is_issuer_fixed else connection.scalar(last)
    return rules if chosen is None else structs.replace(rules, credits_only=not chosen)


def store_seller(connection: Connection, seller: Seller, clock: Clock) -> None:
    """Stores `seller` as the seller of all future invoices, and records any changed IBANs."""
    # Omit the defaults, so that a later release's VAT rates apply to a seller who has not set its own.
    details = seller.model_dump_json(exclude_defaults=True)
    latest = connection.execute(LATEST).one_or_none()
    if latest is None or latest.details != details:
        connection.execute(insert(sellers).values(details=details, changed_at=clock()))
        record_ibans(connection, seller, clock(), in_file=False, author=current_author())


def has_seller(connection: Connection, rules: InvoicingRules) -> bool:
    """Whether a seller is configured, in a file or in the database, even if its details are invalid."""
    return rules.seller_file is not None or connection.execute(LATEST).first() is not None


def current_seller(connection: Connection, rules: InvoicingRules) -> Seller | None:
    """Returns the current seller, or None if none has been entered. Raises InvoiceBlocked if the seller's
    details are invalid."""
    seller = _find_entered(connection, rules)
    if seller is None or seller.has_swiss_vat or seller.vat_rates or seller.charges_no_tax:
        return seller
    documents = select(invoices.c.document).where(invoices.c.document.is_not(None))
    last = json.decode(connection.scalar(documents.order_by(invoices.c.number.desc()).limit(1)) or "{}")
    is_same = last and last["seller"]["address"]["country"] == iso_country(seller.country)
    if is_same and last.get("has_swiss_vat", True):
        rates = tuple(map(RateFrom.model_validate, SWISS_RATES))
        return _SwissTaxedSeller.model_construct(**dict[str, Any](seller, vat_rates=rates))
    return seller


class _SwissTaxedSeller(Seller):
    """A seller abroad whose invoices had Swiss VAT under an earlier release. That VAT continues to apply
    until the seller enters its own rates."""

    @property
    def has_swiss_vat(self) -> bool:
        return True


def _find_entered(connection: Connection, rules: InvoicingRules) -> Seller | None:
    if rules.proposed_seller is not None:
        return rules.proposed_seller
    if rules.seller_file is not None:
        return find_seller(rules)
    latest = connection.execute(LATEST).one_or_none()
    return None if latest is None else _decode(latest.details)


@lru_cache(maxsize=4)
def _decode(details: str) -> Seller:
    try:
        return Seller.model_validate_json(details)
    except ValidationError as error:
        fields = ", ".join(str(one["loc"][0]) for one in error.errors())
        raise InvoiceBlocked(
            f"the seller's {fields} cannot be on an invoice; correct that with `garant seller set`",
            code="seller",
        ) from None
