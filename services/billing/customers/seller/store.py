"""Who sends the invoices now: the seller in the settings file, or else the one who was stored last."""

from __future__ import annotations

from functools import lru_cache

from pydantic import ValidationError
from sqlalchemy import Connection, insert, select

from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, find_seller
from services.billing.customers.seller.ibans import record_ibans
from services.billing.tables import sellers
from shared.clock import Clock
from shared.contracts.billing.seller import Seller
from shared.web.author import current_author

NO_SELLER = "there is no seller yet; enter one in the console, or with `garant seller set`"


LATEST = select(sellers).order_by(sellers.c.sequence.desc()).limit(1)


def store_seller(connection: Connection, seller: Seller, clock: Clock) -> None:
    """Makes `seller` the one of the invoices that are issued from now on."""
    # Without defaults, so that a later release's VAT rates apply to whoever has not chosen their own.
    details = seller.model_dump_json(exclude_defaults=True)
    latest = connection.execute(LATEST).one_or_none()
    if latest is None or latest.details != details:
        connection.execute(insert(sellers).values(details=details, changed_at=clock()))
        record_ibans(connection, seller, clock(), in_file=False, author=current_author())


def has_seller(connection: Connection, rules: InvoicingRules) -> bool:
    """Whether invoices have a seller, be it one with a mistake."""
    return rules.seller_file is not None or connection.execute(LATEST).first() is not None


def current_seller(connection: Connection, rules: InvoicingRules) -> Seller | None:
    """The seller; None where invoices go without one. Raises InvoiceBlocked where it has a mistake, or is
    required and missing."""
    if rules.proposed_seller is not None:
        return rules.proposed_seller
    if rules.seller_file is not None:
        return find_seller(rules)
    latest = connection.execute(LATEST).one_or_none()
    if latest is not None:
        return _decode(latest.details)
    if rules.requires_seller and not rules.credits_only:
        raise InvoiceBlocked(NO_SELLER)
    return None


@lru_cache(maxsize=4)
def _decode(details: str) -> Seller:
    try:
        return Seller.model_validate_json(details)
    except ValidationError as error:
        fields = ", ".join(str(one["loc"][0]) for one in error.errors())
        raise InvoiceBlocked(
            f"the seller's {fields} cannot be on an invoice; correct that with `garant seller set`"
        ) from None
