"""The events that billing publishes for other billing systems. They say which amounts to deduct from
invoices, and when a credit was approved or settled."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Final, Literal

from msgspec import Meta, Struct

from garant.events.fields import CreditCause, CreditId, Currency, Id, Int32, Text
from garant.events.sla import CreditGranted
from garant.money import Amount
from garant.time import Instant

GOODWILL: Final = "goodwill"
"""The `cause` of a credit that staff gave as goodwill, and the `kind` of the `CreditDecision` to give it."""


class GoodwillRevision(CreditGranted, frozen=True):
    """A revision of a goodwill credit. It is stored only in billing's ledger, and is not published on Kafka.
    `period` is the time at which the credit was given, and `calculation` has the `reason` and any
    `withdrawal_reason`. `terms` and `journal` are placeholders."""

    cause: Literal["goodwill"]  # type: ignore[assignment]


class CreditDecision(Struct, frozen=True):
    """What a person decided about a credit. The customer reads `reason`, and only staff see `author`.

    `kind` is `decline`, `goodwill`, `claim`, `owed`, `settlement` or `batch`. Later releases may add kinds.
    `amount` is the part of the credit that the decision covers from now on, or 0 if the decision was undone.
    The kind `claim` is a customer's claim that awaits approval. Its `at` is the start of the claim's day.
    The kind `owed` says that a credit from imported history was not paid before Garant. It approves nothing.
    """

    kind: Id
    amount: Amount
    reason: Text
    author: Text
    at: Instant


class CreditApproved(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """Invoices may now deduct this credit up to `total`. The credit is not on hold or waiting for a claim.

    `amount` is the difference from the total that was approved before, and can be negative. A revision that
    was on hold gets no event of its own, so the `revision` numbers can have gaps.

    `decision` is set if a person's decision caused the event. The same `revision` can then appear again, and
    `amount` can be 0. A consumer that only tracks `total` may ignore `decision`.
    """

    account: Id
    subscription: Id
    credit: CreditId
    revision: Int32
    amount: Amount
    total: Amount
    currency: Currency
    cause: Literal[CreditCause, "goodwill"]
    period: Id
    decision: CreditDecision | None = None


SettledBy = Literal["invoice", "void", "credit-note", "other-system", "hand"]


class CreditSettled(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The customer received `amount` of a credit. A negative amount was taken back from the customer.

    `document` is the number of the invoice or credit note, or the reference of a payment. `by` says how the
    credit was settled. It is missing where billing has offset two credits, and in events of release 0.1.0.
    `settlement` is the id of the settlement, and is set only if that id differs from `document`. `decision`
    is set if staff undid a settlement. `document_date` is the date on another billing system's document, if
    billing was told. An event with the amount 0 only corrects that date.
    """

    account: Id
    subscription: Id
    credit: CreditId
    amount: Amount
    currency: Currency
    document: Annotated[str, Meta(max_length=600)]
    by: SettledBy | None = None
    settlement: Annotated[str, Meta(max_length=600)] | None = None
    decision: CreditDecision | None = None
    document_date: date | None = None


BillingEvent = CreditApproved | CreditSettled


class DeductionChanged(Struct, frozen=True, tag=True, tag_field="type"):
    """Tells another billing system to deduct `amount`, without VAT, on the invoice line `reference`.

    The amount 0 removes the line. Ignore the event if the line is invoiced already. Use the VAT rate that
    applied on `service_date`. If `needs_credit_note` is true, the subscription has ended, so the line belongs
    on a credit note.
    """

    reference: Annotated[str, Meta(max_length=600)]
    account: Id
    subscription: Id
    credit: CreditId
    text: str
    amount: Amount
    currency: Currency
    service_date: date
    needs_credit_note: bool
