"""What customers are to get on invoices, and what they got; published by billing for other billing
systems."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from garant.events.fields import CreditCause, CreditId, Currency, Id, Int32
from garant.money import Amount


class CreditApproved(Struct, frozen=True, tag=True, tag_field="type"):
    """An invoice may deduct the credit up to `total`, because no daily limit holds it, or somebody released
    it.

    `amount` is the difference to what was approved before, which can be negative. Revisions that were held
    have no event of their own, so their numbers are left out.
    """

    account: Id
    subscription: Id
    credit: CreditId
    revision: Int32
    amount: Amount
    total: Amount
    currency: Currency
    cause: CreditCause
    period: Id


SettledBy = Literal["invoice", "void", "credit-note", "other-system", "hand"]


class CreditSettled(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The customer got `amount` of the credit, or gave it back (below zero). `document` is the number of the
    invoice or credit note, or the reference of a payment.

    `by` says which of these it is; release 0.1.0 left it out. `settlement` is the id of the settlement, where
    that is not `document`.
    """

    account: Id
    subscription: Id
    credit: CreditId
    amount: Amount
    currency: Currency
    document: Annotated[str, Meta(max_length=600)]
    by: SettledBy | None = None
    settlement: Annotated[str, Meta(max_length=600)] | None = None


BillingEvent = CreditApproved | CreditSettled
