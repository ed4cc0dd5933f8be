"""What billing asks of another billing system: to deduct a credit from its next invoice, or to issue a credit
note, and to say what became of it.

A connector keeps nothing. Whatever happened before, it finds a credit by its reference.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import date
from typing import Literal, Protocol, runtime_checkable

from msgspec import Struct

from garant.errors import OperatorError
from garant.money import Amount
from garant.time import Instant

Call = Literal["deduct", "credit-note"]
"""What another system was asked for: `put_on_next_invoice` or `issue_credit_note`."""


class CreditLine(Struct, frozen=True):
    """A credit as the other system should have it, net of VAT. `amount` (hundredths) is never below zero; 0
    removes the line.

    Accounts and subscriptions have the ids that the other system gave them. `service_date` is the date whose
    rate of VAT applies, and `revision` the credit's last one. `written` is the amount that the other system
    last accepted, if any, and `unanswered` a call since then of which nobody knows whether it arrived.
    `waiting_since` is when the credit got this amount, and `price` what a term of the subscription cost on
    the service date.
    """

    reference: str
    account: str
    subscription: str
    credit: str
    text: str
    amount: Amount
    currency: str
    service_date: date
    written: Amount | None = None
    unanswered: Call | None = None
    revision: int = 1
    waiting_since: Instant | None = None
    price: Amount | None = None
    granted_text: str = ""
    """`text` with the figures of the last revision, and without the product's name. No later correction or
    renaming changes it."""
    decisions: int = 0
    """How often a decline or an undone settlement has changed the credit. Unlike other changes, these can
    bring back an earlier amount within one revision."""
    needs_credit_note: bool = False
    """Whether there is an amount that no invoice will deduct, because the subscription has ended."""
    call_id: str = ""
    """Set if the system must not take this call for a repeat of an earlier one with the same content."""
    zone: str = "UTC"
    """The vendor's time zone, for a system that dates its documents with an instant."""
    document_dates: tuple[date, date] = (date.min, date.max)
    """The first and the last plausible date of a document, for a system in which people type that date."""


class _Dated(Struct, frozen=True, kw_only=True):
    """A keyword-only field comes last, so the fields of `PlacedCredit`'s subclasses keep their positions."""

    document_date: date | None = None


class PlacedCredit(_Dated, frozen=True):
    """What the other system has under a reference: the `id` of its line or credit note, and how much it
    deducts. `document` is the number of the invoice or credit note once that is issued; before, the line can
    still be changed. `has_invoice` is False where the line waits for an invoice that does not exist yet: once
    the subscription has ended, a credit note takes its place. `is_certain` is False where the system may have
    another amount, so that it is told again. `problem` says what a person must do before the document is
    issued. `needs_payout` is True where the document owes the customer money, rather than lowering what they
    owe: see `PaysOut`. `issued_at` is when that was issued, and `document_date` the date that is printed on
    the document, where the system says so."""

    id: str
    amount: Amount
    document: str | None = None
    has_invoice: bool = True
    is_certain: bool = True
    problem: str | None = None
    needs_payout: bool = False
    issued_at: Instant | None = None


class CreditWaits(OperatorError):
    """The other system cannot have this credit yet, or refuses it. The message says why, and what to do."""


class PayoutNeeded(CreditWaits):
    """A document is issued, but the customer gets its money only if a person pays it out."""


class SystemFailed(OperatorError):
    """The other system had an error, maybe with this credit only. It may have done what it was asked for."""


class SystemUnreachable(OperatorError):
    """The other system does not answer, so that no credit can be transferred at present."""


class Connector(Protocol):
    """Another billing system. Every method raises CreditWaits, SystemFailed and SystemUnreachable.

    With an attribute `name`, its value of GARANT_BILLING_INVOICED_BY, billing records which credits it has.
    It may also have the methods of the protocols below.
    """

    def find(self, credit: CreditLine) -> Sequence[PlacedCredit]:
        """What the other system has under the credit's reference: one at most, unless somebody copied it.
        What was voided or deleted there does not count."""

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        """Deducts the credit from the customer's next invoice. `placed` is the line that is there already: it
        gets the new amount. Does nothing while there is no next invoice: billing asks again."""

    def issue_credit_note(self, credit: CreditLine) -> None:
        """Issues a credit note, because no invoice follows."""


@runtime_checkable
class WatchesInvoices(Protocol):
    """A system whose invoices may be drafts for a few minutes only. Billing asks it in each round."""

    def list_changed(self, accounts: Collection[str]) -> Collection[str]:
        """Those of the accounts that have a new or changed invoice since the last call."""


@runtime_checkable
class RationsReads(Protocol):
    """A system that allows few reads. Billing asks it seldom until the next invoice is due."""

    def next_invoice_at(self, credit: CreditLine, now: Instant) -> Instant | None:
        """When the invoice for this credit is or was due; None where nobody knows. Raises CreditWaits where
        it should have come long ago."""

    def cached(self, accounts: int) -> Connector:
        """A connector for looking up the credits of so many accounts, which reads nothing twice."""


@runtime_checkable
class PaysOut(Protocol):
    """A system in which an issued document may leave the customer with a balance instead of the money."""

    def is_paid_out(self, credit: CreditLine, placed: PlacedCredit, *, is_ended: bool) -> bool:
        """Whether the customer has got what `placed` owes them; False while it is on its way. `is_ended` is
        whether the subscription has ended. Raises PayoutNeeded."""
