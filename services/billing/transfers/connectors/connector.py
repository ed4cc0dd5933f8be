"""The interface to another billing system, which deducts a credit from its next invoice or issues a credit
note, and reports the credit's state.

A connector keeps no state. It always finds a credit by its reference, whatever happened before.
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
"""The kind of call made to another system: `put_on_next_invoice` or `issue_credit_note`."""


class CreditLine(Struct, frozen=True):
    """A credit as it should appear in the external billing system.

    `amount` is in hundredths, net of VAT, and never negative. An amount of 0 removes the line. `account` and
    `subscription` are that system's ids. `service_date` decides the VAT rate, and `price` is what a billing
    period cost on that date. `revision` is the credit's latest revision, and `waiting_since` is when the
    credit got this amount. `written` is the amount that the system last accepted, if any. If a call since
    then got no answer, `unanswered` is its kind. That call may or may not have taken effect.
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
    """A stable version of `text`, which stays the same until the credit's next revision. It quotes the
    figures of the last revision, and omits the product's name, which staff can change."""
    decisions: int = 0
    """How many declines and undone settlements the credit has had. These can bring back an earlier amount
    without a new revision. With this count, sending that amount again does not look like a duplicate."""
    needs_credit_note: bool = False
    """Whether there is an amount that no invoice will deduct, because the subscription has ended."""
    call_id: str = ""
    """A unique id for the request that sends this line, set if the receiver must not drop it as a repeat."""
    zone: str = "UTC"
    """The vendor's time zone, for a system that dates its documents with an instant."""
    document_dates: tuple[date, date] = (date.min, date.max)
    """The first and the last plausible date of a document, for a system in which people type that date."""


class _Dated(Struct, frozen=True, kw_only=True):
    """Makes `document_date` keyword-only, so that `PlacedCredit`'s subclasses keep their field order."""

    document_date: date | None = None


class PlacedCredit(_Dated, frozen=True):
    """A credit as the other system has it: the `id` of its line or credit note, and the `amount` deducted.

    - `document` is the number of the invoice or credit note once issued. Until then the line can be changed.
    - `has_invoice` is False if the line's invoice does not exist yet. If the subscription ends first, a
      credit note replaces the line.
    - `is_certain` is False if the system may have another amount, so that billing sends it again.
    - `problem` says what a person must do before the document is issued.
    - `needs_payout` is True if the document owes the customer money instead of lowering a debt (see
      `PaysOut`).
    - `issued_at` and `document_date` are the document's time of issue and its date in the books, if known.
    """

    id: str
    amount: Amount
    document: str | None = None
    has_invoice: bool = True
    is_certain: bool = True
    problem: str | None = None
    needs_payout: bool = False
    issued_at: Instant | None = None


class CreditWaits(OperatorError):
    """The other system cannot accept this credit yet, or refuses it. The message says why, and what to do."""


class PayoutNeeded(CreditWaits):
    """A document is issued, but the customer gets its money only if a person pays it out."""


class SystemFailed(OperatorError):
    """The other system had an error, perhaps only for this credit. The call may still have taken effect."""


class SystemUnreachable(OperatorError):
    """The other system does not answer, so that no credit can be transferred at present."""


class Connector(Protocol):
    """The interface to another billing system. Every method may raise CreditWaits, SystemFailed or
    SystemUnreachable.

    A connector may have a `name`: the value of GARANT_BILLING_INVOICED_BY that selects it. Billing records
    that name with each credit sent. Optional protocols are `WatchesInvoices`, `RationsReads` and `PaysOut`.
    """

    def find(self, credit: CreditLine) -> Sequence[PlacedCredit]:
        """Returns the lines and credit notes that have the credit's reference, except voided or deleted ones.
        There is at most one, unless somebody copied it."""

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        """Deducts the credit from the customer's next invoice. If `placed` is given, that existing line gets
        the new amount. If there is no next invoice yet, it does nothing, and billing calls it again later."""

    def issue_credit_note(self, credit: CreditLine) -> None:
        """Issues a credit note for a credit that no future invoice will deduct."""


@runtime_checkable
class WatchesInvoices(Protocol):
    """A connector that billing polls in each round, as its invoices may be drafts for only minutes."""

    def list_changed(self, accounts: Collection[str]) -> Collection[str]:
        """Returns the `accounts` that have a new or changed invoice since the last call."""


@runtime_checkable
class RationsReads(Protocol):
    """A connector to a system with a read quota. Billing polls it rarely while no invoice is expected."""

    def next_invoice_at(self, credit: CreditLine, now: Instant) -> Instant | None:
        """Returns when the invoice for this credit is or was due, or None if that is unknown. Raises
        CreditWaits if the invoice is long overdue."""

    def cached(self, accounts: int) -> Connector:
        """Returns a connector that caches its reads. `accounts` is how many accounts will be looked up."""


@runtime_checkable
class PaysOut(Protocol):
    """A connector whose system may add a credit to the customer's balance, which must then be paid out."""

    def is_paid_out(self, credit: CreditLine, placed: PlacedCredit, *, is_ended: bool) -> bool:
        """Whether the customer has received the money that `placed` owes them. A pending payment gives False.
        `is_ended` means that the subscription has ended. Raises PayoutNeeded if staff must pay by hand."""
