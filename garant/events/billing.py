"""The events that billing publishes for other billing systems: a credit was approved, or a credit was
settled."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from garant.events.fields import CreditCause, CreditId, Currency, Id, Int32
from garant.money import Amount


class CreditApproved(Struct, frozen=True, tag=True, tag_field="type"):
    """Invoices may now deduct this credit up to `total`: it waits for no claim and is not on hold.

    `amount` is the difference from the total that was approved before, and can be negative. A revision that
    was on hold gets no event of its own, so the `revision` numbers can have gaps.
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
    """The customer received `amount` of a credit. A negative amount was taken back from the customer.

    `document` is the number of the invoice or credit note, or the reference of a payment. `by` says how the
    credit was settled, and is missing in events of release 0.1.0. `settlement` is the id of the settlement,
    and is set only if that id differs from `document`.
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
