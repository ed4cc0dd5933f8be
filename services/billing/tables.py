"""Billing's database tables. Their constraints prevent errors with money, such as booking a credit twice.

Amounts are in hundredths of the currency's unit, and instants in ms since the epoch. Triggers refuse UPDATE
and DELETE on the tables in `APPEND_ONLY`.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from sqlalchemy import (
    BigInteger,
    Boolean,
    CheckConstraint,
    Column,
    ColumnElement,
    Date,
    ForeignKey,
    ForeignKeyConstraint,
    Index,
    Integer,
    MetaData,
    String,
    Table,
    Text,
    TypeDecorator,
    UniqueConstraint,
    text,
    true,
)

from garant.events.codec import decode_billing_event
from garant.money import Amount
from garant.time import Instant
from shared.activity.store import activity_table
from shared.database import PUBLISHING_CREDITS, DatabaseConfig
from shared.database.address_hashes import hash_key_table
from shared.database.author_column import author_column
from shared.database.consumer_offsets import offsets_table
from shared.database.event_outbox import EventOutbox
from shared.database.leavers import Leavers, leavers_table
from shared.database.recovery import PARTLY_REBUILT, PRIMARY, REBUILT, rebuilt_except
from shared.profile.brand_store import BrandStore
from shared.terms.store import terms_records_table
from shared.topics import BILLING_CREDITS, SUBSCRIPTION_EVENTS

BILLING_DATABASE = DatabaseConfig(
    "billing",
    "GARANT_BILLING_DATABASE_URL",
    Path(__file__).parent / "migrations",
    "subscriptions, credits and invoices",
)

Among = Sequence[str] | None
"""The ids of up to MAX_IN_QUERY subscriptions to which a query is limited. None means all subscriptions."""


def is_among(subscription: ColumnElement[str], among: Among) -> ColumnElement[bool]:
    """Returns the SQL criterion that the column `subscription` is in `among`. None matches every row."""
    return true() if among is None else subscription.in_(among)


metadata = MetaData()
BRANDS = BrandStore(metadata)

_Number = BigInteger().with_variant(Integer, "sqlite")


class _WholeNumber(TypeDecorator[Any]):
    """A BIGINT column whose values are read as a subclass of int, such as `Amount` or `Instant`."""

    impl, cache_ok = BigInteger, True

    def __init__(self, type_read: type[int]) -> None:
        super().__init__()
        self.type_read = type_read

    def process_result_value(self, value: Any, _dialect: object) -> Any:
        return None if value is None else self.type_read(value)


_AMOUNT, _INSTANT = _WholeNumber(Amount), _WholeNumber(Instant)


def _partial_index(name: str, column: str, criterion: str) -> Index:
    """Builds a partial index. SQLite uses it only if a query has exactly `criterion`, without parameters."""
    return Index(name, column, sqlite_where=text(criterion), postgresql_where=text(criterion))


APPEND_ONLY = (
    "subscriptions",
    "subscription_events",
    "credit_events",
    "invoices",
    "voids",
    "invoice_lines",
    "ledger_entries",
    "quota_warnings",
    "limit_checks",
    "releases",
    "invoice_starts",
    "credit_notes",
    "credit_conditions",
    "claims",
    "write_offs",
    "claim_holds",
)

counters = Table(
    "counters",
    metadata,
    Column("name", String(100), primary_key=True),
    Column("last", _Number, nullable=False),
    info=PARTLY_REBUILT,
)
"""The last number of each counter, see `shared.database.next_number`."""

subscriptions = Table(
    "subscriptions",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    info=REBUILT,
)

subscription_events = Table(
    "subscription_events",
    metadata,
    Column("sequence", _Number, primary_key=True, autoincrement=False),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False, index=True),
    Column("recorded_at", _INSTANT, nullable=False),
    Column("idempotency_key", String(200)),
    Column("event", Text, nullable=False),
    author_column(),
    UniqueConstraint("subscription", "idempotency_key", name="one_event_per_key"),
    info=rebuilt_except("idempotency_key"),
)
"""The events of all subscriptions as JSON. They are published in the order of `sequence`."""
IS_NOT_USAGE = ~subscription_events.c.event.startswith('{"type":"UsageCharged"')
"""The SQL criterion that excludes usage fees, which are in `subscription_events` only to be published."""

outbox = Table(
    "outbox",
    metadata,
    Column("sequence", ForeignKey("subscription_events.sequence"), primary_key=True),
    Column("sent_at", _INSTANT),
    Index("outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""When the broker acknowledged each subscription event. `sent_at` is NULL until the event is published."""
EVENT_OUTBOX = EventOutbox("billing", SUBSCRIPTION_EVENTS, subscription_events)

published_histories = Table(
    "published_histories",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("events", Text, nullable=False),
    info=PARTLY_REBUILT,
)
"""The events on subscription.events, as JSON, of each subscription for which billing has ignored another
producer's event. Billing reads them from Kafka again at each start."""

positions = offsets_table(metadata)
"""How far each topic has been read, see `shared.database.consumer_offsets`."""

terms_records = terms_records_table(metadata)
"""A copy of terms.events, see `shared.terms.store`."""

invoices = Table(
    "invoices",
    metadata,
    Column("number", String(20), primary_key=True),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False),
    Column("account", String(200), nullable=False, index=True),
    Column("term_start", Date, nullable=False),
    Column("term_end", Date, nullable=False),
    Column("edition", Integer, nullable=False),
    Column("issued_on", Date, nullable=False),
    Column("issued_at", _INSTANT, nullable=False),
    Column("due_on", Date),
    Column("language", String(10), nullable=False),
    Column("currency", String(3), nullable=False),
    Column("total", _AMOUNT, nullable=False),
    Column("carried_over", _AMOUNT, nullable=False),
    Column("held", _AMOUNT, nullable=False),
    Column("document", Text),
    author_column(),
    CheckConstraint("held >= 0", name="held_is_credit"),
    CheckConstraint("total >= 0", name="never_below_zero"),
    CheckConstraint("carried_over >= 0", name="carried_over_is_credit"),
    UniqueConstraint("subscription", "term_start", "edition", name="one_invoice_per_edition"),
    Index("invoices_by_end", "term_end", "term_start", "subscription"),
    Index("invoices_by_time", "issued_at"),
    info=PRIMARY,
)
"""The issued invoices. `edition` counts the invoices of one billing period: edition 2 replaces a voided first
invoice. `held` is the credit that could not be deducted because it was on hold. `document` is the content for
the customer, as JSON (see `document.py`). `document` and `due_on` are NULL if an earlier release issued the
invoice without a seller. A final invoice has an empty billing period (see `final_invoices.py`)."""

credit_notes = Table(
    "credit_notes",
    metadata,
    Column("number", String(20), primary_key=True),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False, index=True),
    Column("account", String(200), nullable=False, index=True),
    Column("invoice", ForeignKey("invoices.number"), unique=True),
    Column("issued_on", Date, nullable=False),
    Column("issued_at", _INSTANT, nullable=False),
    Column("currency", String(3), nullable=False),
    Column("total", _AMOUNT, nullable=False),
    Column("document", Text, nullable=False),
    author_column(),
    CheckConstraint("total >= 0", name="credit_note_gives"),
    info=PRIMARY,
)
"""Credit notes, either for a voided `invoice` that is not replaced, or for credit that is left when a
subscription has ended. Credit notes and invoices share one series of numbers."""

invoice_emails = Table(
    "invoice_emails",
    metadata,
    Column("number", String(20), primary_key=True),
    Column("recipient", String(254)),
    Column("queued_at", _INSTANT, nullable=False),
    Column("sent_at", _INSTANT),
    Column("problem", Text),
    Column("resent_at", _INSTANT),
    Column("resent_by", String(200)),
    _partial_index("invoice_emails_waiting", "number", "sent_at IS NULL AND problem IS NULL"),
    _partial_index("invoice_emails_failed", "number", "problem <> 'no-address'"),
    info=PRIMARY,
)
"""The emails that deliver invoices and credit notes. `sent_at` is when the mail relay accepted the email.
`recipient` is cleared once support has the email. `resent_at` is when somebody last asked to send it again.

`problem` is why the email was not delivered. Billing sets no-address, no-pdf (an unprintable character) or
forgotten (an erased customer). Support answers `refused: REASON`, or takes the email, which is then waiting.
It may become bounced, undeliverable, cancelled or lost (in a restore of support). An erased customer's email
that support has yet to erase has no `recipient`, `sent_at` or `problem`.
"""

customers = Table(
    "customers",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("name", Text, nullable=False),
    Column("details", Text, nullable=False),
    Column("changed_at", _INSTANT, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""Each account's billing details as JSON, with a copy of the name. They are personal data, and are never
published on Kafka."""


leavers = leavers_table(metadata)
hash_keys = hash_key_table(metadata)
ERASURES = Leavers(leavers, hash_keys)
"""The erased email addresses, which no import or restore brings back into billing details."""
FORGOTTEN_CUSTOMERS = Leavers(leavers, hash_keys, "account ")
"""The accounts whose billing details were deleted. They are listed so that a restore cannot undo that."""

sellers = Table(
    "sellers",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("details", Text, nullable=False),
    Column("changed_at", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""Each version of the seller's details as JSON. Old versions show who changed a bank account, and when."""

issuers = Table(
    "issuers",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("invoiced_here", Boolean, nullable=False),
    info=PRIMARY,
)
"""The history of the choice whether Garant or another system issues the invoices. The last row applies."""

issuer_times = Table(
    "issuer_times",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("since", BigInteger, nullable=False),
    Column("credits_only", Boolean, nullable=False),
    info=PRIMARY,
)
"""Since when Garant or another system (`credits_only`) has issued the invoices, by choice or by a setting."""

iban_changes = Table(
    "iban_changes",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("at", BigInteger, nullable=False),
    Column("author", String(200)),
    Column("source", String(20), nullable=False),
    Column("currency", String(3), nullable=False),
    Column("old", Text),
    Column("new", Text),
    Column("email_due", Boolean, nullable=False),
    Column("chat_due", Boolean, nullable=False),
    info=PRIMARY,
)
"""Each change of the seller's IBANs, whether made in the database or in the seller's file. `email_due` and
`chat_due` say which alerts about the change are still to be sent."""

invoice_starts = Table(
    "invoice_starts",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False, index=True),
    Column("invoice_from", Date),
    Column("set_at", _INSTANT, nullable=False),
    info=PRIMARY,
)
"""The date from which Garant invoices a subscription that another system invoiced before. A subscription's
last row applies. `invoice_from` is NULL if the subscription was restored from Kafka, which lacks that date.
The subscription is then not invoiced until somebody sets the date."""

product_names = Table(
    "product_names",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("product", Text, nullable=False),
    info=PRIMARY,
)
"""The names by which customers know their subscriptions. They are not published on Kafka."""

usage_fees = Table(
    "usage_fees",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("amount", _AMOUNT, nullable=False),
    Column("at", _INSTANT, nullable=False),
    Column("recorded_at", _INSTANT, nullable=False),
    info=rebuilt_except("recorded_at"),
)
"""Each subscription's usage fee by month. A fee comes from a `UsageCharged` event of any producer."""

column_mappings = Table(
    "column_mappings",
    metadata,
    Column("layout", String(64), primary_key=True),
    Column("mapping", Text, nullable=False),
    info=PRIMARY,
)
"""How users have mapped the columns of imported sheets, as JSON. `layout` is a hash of the headers."""

last_imports = Table(
    "last_imports",
    metadata,
    Column("owner", String(220), primary_key=True),
    Column("cells", Text, nullable=False),
    info=PRIMARY,
)
"""What the last import said of each field of a subscription or an account, as JSON with keyed digests."""

stripe_sync = Table(
    "stripe_sync",
    metadata,
    Column("began_at", BigInteger, primary_key=True, autoincrement=False),
    Column("is_following", Boolean, nullable=False),
    Column("read_at", BigInteger),
    Column("compared_at", BigInteger),
    Column("next_read_at", BigInteger, nullable=False),
    Column("next_compare_at", BigInteger, nullable=False),
    Column("problem", Text),
    info=PRIMARY,
)
"""The state of the sync with Stripe, in at most one row. Until `is_following` is set, the sync only previews
the changes that Stripe's subscriptions would cause, and applies none."""

stripe_products = Table(
    "stripe_products",
    metadata,
    Column("product", Text, primary_key=True),
    Column("name", Text, nullable=False),
    Column("sla", Text),
    info=PRIMARY,
)
"""The products at Stripe. `sla` is the product's `ProductSla`, or NULL until a person has chosen one."""

stripe_subscriptions = Table(
    "stripe_subscriptions",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), nullable=False),
    Column("history", Text, nullable=False),
    Column("has_ended", Boolean, nullable=False),
    Column("pending_since", Date, index=True),
    Column("problem", String(20)),
    info=PARTLY_REBUILT,
)
"""Billing's copy of each Stripe subscription. `pending_since` is the date from which changes are still to be
applied, or NULL if there are none. `problem` is why they cannot be applied."""

import_holds = Table(
    "import_holds",
    metadata,
    Column("subscription", ForeignKey("subscriptions.subscription"), primary_key=True),
    Column("imported_on", Date, nullable=False),
    Column("decision", String(20)),
    Column("decided_by", String(200)),
    CheckConstraint("decision IN ('released', 'invoiced-elsewhere')", name="known_decision"),
    info=PRIMARY,
)
"""Subscriptions that were already running when they were imported, without a date to invoice from. Billing
periods that began on or before `imported_on` are not invoiced until the subscription has a row in
`invoice_starts`. `decision` is NULL if somebody entered the date to invoice from by hand."""

contact_handovers = Table(
    "contact_handovers",
    metadata,
    Column("handover", String(40), primary_key=True),
    Column("contacts", Text, nullable=False),
    Column("queued_at", _INSTANT, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""The contacts from an import or from Stripe, as JSON. They wait here until support has them."""

closed_months = Table(
    "closed_months",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("revision", Integer, nullable=False),
    Column("measured_ms", BigInteger, nullable=False),
    Column("down_ms", BigInteger, nullable=False),
    Column("uptime_percent", String(10)),
    Column("met", Boolean),
    Column("terms", String(200), nullable=False),
    Column("credits_partition", String(300), nullable=False),
    Column("credits_offset", BigInteger, nullable=False),
    Column("excluded_ms", BigInteger),
    Column("quarter", Text),
    Column("unmeasured_ms", BigInteger),
    Column("year", Text),
    info=REBUILT,
)
"""The months that the SLA service has closed, with their latest figures. A month's credits are booked once
billing has read `credits_partition` up to `credits_offset`.

`met` is whether the promise in `terms` was kept. `met` and the uptime are NULL if nothing was measured, or if
uptime is judged by quarter or year. The figures of a quarter or year are in its last month's row, as JSON in
`quarter` or `year`. `measured_ms` includes neither excluded nor unmeasured time. Earlier releases left
`excluded_ms` and `unmeasured_ms` NULL.
"""

voids = Table(
    "voids",
    metadata,
    Column("number", ForeignKey("invoices.number"), primary_key=True),
    Column("voided_at", _INSTANT, nullable=False),
    Column("reason", Text, nullable=False),
    Column("after_end", Boolean, nullable=False),
    author_column(),
    info=PARTLY_REBUILT,
)
"""The voided invoices. `after_end` means that the subscription was cancelled before the invoice's billing
period began. If the subscription continues after all, that period is invoiced again."""

invoice_lines = Table(
    "invoice_lines",
    metadata,
    Column("number", ForeignKey("invoices.number"), primary_key=True),
    Column("line", Integer, primary_key=True, autoincrement=False),
    Column("kind", String(20), nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("credit", String(500)),
    Column("cause", String(20)),
    Column("period", String(200)),
    Column("vat_percent", String(10)),
    Column("predecessor", String(200)),
    _partial_index("lines_of_predecessors", "predecessor", "predecessor IS NOT NULL"),
    UniqueConstraint("number", "credit", name="one_line_per_credit"),
    CheckConstraint("(kind IN ('deduction', 'taken-back')) = (credit IS NOT NULL)", name="line_of_a_credit"),
    CheckConstraint(
        "(kind = 'fee' AND amount >= 0) OR (kind = 'deduction' AND amount < 0)"
        " OR (kind = 'taken-back' AND amount > 0) OR (kind = 'rounding' AND amount BETWEEN -50 AND 50)"
        " OR (kind = 'price-settlement' AND amount <> 0 AND period IS NOT NULL)",
        name="line_has_its_sign",
    ),
    info=PRIMARY,
)

item_settlements = Table(
    "item_settlements",
    metadata,
    Column("number", _Number, primary_key=True),
    Column("item", String(300), nullable=False),
    Column("kind", String(20), nullable=False),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False, index=True),
    Column("amount", _AMOUNT, nullable=False),
    Column("currency", String(3), nullable=False),
    Column("document", String(20)),
    Column("outcome", String(20), nullable=False),
    Column("reason", Text, nullable=False),
    Column("request_key", String(200), nullable=False),
    Column("author", String(200), nullable=False),
    Column("recorded_at", _INSTANT, nullable=False),
    Column("undone_by", String(200)),
    Column("undone_at", _INSTANT),
    UniqueConstraint("request_key", "item", name="one_item_settlement_per_key"),
    info=PRIMARY,
)
"""The records that staff have dealt with open items (see `open_items/`). `outcome` is "done" if the `amount`
was refunded (positive) or charged (negative), and "waived" if no money moved."""

IS_GOODWILL = "cause = 'goodwill'"
ledger_entries = Table(
    "ledger_entries",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("kind", String(20), nullable=False),
    Column("account", String(200), nullable=False, index=True),
    Column("subscription", String(200), nullable=False, index=True),
    Column("credit", String(500), nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("currency", String(3), nullable=False),
    Column("booked_at", _INSTANT, nullable=False),
    Column("cause", String(20), nullable=False),
    Column("period", String(200), nullable=False),
    Column("revision", Integer),
    Column("total", _AMOUNT),
    Column("journal_partition", Integer),
    Column("journal_offset", BigInteger),
    Column("journal_index", Integer),
    Column("record", Text),
    Column("invoice", String(20)),
    Column("invoice_line", Integer),
    Column("reverses", ForeignKey("ledger_entries.sequence"), unique=True),
    Column("settlement_key", String(600)),
    Column("note", Text),
    Column("document", String(200)),
    author_column(),
    Column("purpose", String(20)),
    Column("credit_note", Text),
    Column("declined_revision", Integer),
    Column("document_date", Date),
    UniqueConstraint("journal_partition", "journal_offset", "journal_index", name="one_entry_per_record"),
    UniqueConstraint("credit", "revision", name="one_entry_per_revision"),
    UniqueConstraint("subscription", "settlement_key", name="one_settlement_per_key"),
    _partial_index("only_goodwill", "credit", IS_GOODWILL),
    Index("one_deduction_per_line", "invoice", "invoice_line", "kind", unique=True),
    Index(  # a covering index, so that sums over the ledger need not read the table
        "entries_by_credit",
        *("subscription", "credit", "sequence", "cause", "amount", "revision", "total", "currency"),
    ),
    ForeignKeyConstraint(
        ["invoice", "invoice_line"], ["invoice_lines.number", "invoice_lines.line"], name="entry_of_a_line"
    ),
    CheckConstraint(
        "(kind = 'credit') = (revision IS NOT NULL"
        " AND total IS NOT NULL AND journal_offset IS NOT NULL AND record IS NOT NULL)",
        name="credit_is_complete",
    ),
    CheckConstraint("(kind IN ('deduction', 'reversal')) = (invoice IS NOT NULL)", name="use_has_invoice"),
    CheckConstraint("(kind = 'reversal') = (reverses IS NOT NULL)", name="reversal_has_entry"),
    CheckConstraint(
        "(kind = 'settlement') = (note IS NOT NULL AND settlement_key IS NOT NULL)",
        name="settlement_is_signed",
    ),
    CheckConstraint("kind IN ('credit', 'deduction', 'reversal', 'settlement')", name="known_kind"),
    info=PARTLY_REBUILT,
)

limit_checks = Table(
    "limit_checks",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    Column("day", Date, nullable=False),
    Column("currency", String(3), nullable=False),
    Column("account", String(200), nullable=False),
    Column("hold_reason", String(20)),
    Column("credit_limit", _AMOUNT),
    Column("granted_to_account", _AMOUNT, nullable=False),
    Column("granted_to_all", _AMOUNT, nullable=False),
    Index("granted_by_account", "day", "currency", "account", "entry"),
    Index("granted_by_day", "day", "currency", "entry"),
    _partial_index("limit_checks_held", "entry", "hold_reason IS NOT NULL"),
    CheckConstraint("hold_reason IN ('account-day', 'day', 'held-credit')", name="known_hold"),
    CheckConstraint(
        "(credit_limit IS NOT NULL) = (hold_reason IS NOT NULL AND hold_reason <> 'held-credit')",
        name="hold_names_its_limit",
    ),
    info=PARTLY_REBUILT,
)
"""The result of checking each credit revision against the daily limits. `hold_reason` is why the revision was
put on hold, if it was. The `granted_to_` columns are the day's running totals for the account and for all
accounts, without held credits."""

credit_reviews = Table(
    "credit_reviews",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    Column("reason", String(20), nullable=False),
    info=PARTLY_REBUILT,
)
"""The credit revisions that a person must review, and why. Only a credit's last revision counts. A row is
deleted when its reason no longer applies."""

earlier_reviews = Table(
    "earlier_reviews",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("entry", ForeignKey("ledger_entries.sequence"), nullable=False, index=True),
    Column("reason", String(20)),
    Column("until", _INSTANT, nullable=False),
    info=PRIMARY,
)
"""The history of `credit_reviews`, which shows what was on hold on a past day. A row says that its entry
needed a review for `reason` up to the time `until`. A NULL `reason` means that no review was needed."""

unconfirmed_credits = Table(
    "unconfirmed_credits",
    metadata,
    Column("credit", String(500), primary_key=True),
    Column("revision", BigInteger, primary_key=True),
    info=PARTLY_REBUILT,
)
"""The credit revisions that may depend on an outage that only an external monitor has reported. A row is
written before its revision is booked, and deleted once the status service finds no such dependence."""

imported_credits = Table(
    "imported_credits",
    metadata,
    Column("credit", String(500), primary_key=True),
    Column("imported_on", Date, nullable=False),
    Column("owed", _AMOUNT),
    Column("release_key", String(200)),
    info=PARTLY_REBUILT,
)
"""The credits that rest on imported history, as a header of their Kafka records has said. `owed` is the total
that staff confirmed with the request `release_key`, if the credit had to wait for something else as well."""

releases = Table(
    "releases",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False),
    Column("through_entry", ForeignKey("limit_checks.entry"), nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("release_key", String(200), nullable=False),
    Column("author", String(200), nullable=False),
    Column("reason", Text, nullable=False),
    Column("released_at", _INSTANT, nullable=False),
    UniqueConstraint("subscription", "release_key", name="one_release_per_key"),
    UniqueConstraint("subscription", "credit", "through_entry", name="one_release_per_hold"),
    CheckConstraint("amount > 0", name="release_gives"),
    info=PARTLY_REBUILT,
)
"""Held credits that somebody released. A release covers the credit's revisions up to the ledger entry
`through_entry`."""

credit_restrictions = Table(
    "credit_conditions",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    Column("needs_claim", Boolean, nullable=False),
    Column("claim_until", Date),
    Column("forfeits", Boolean, nullable=False),
    Column("is_renewed", Boolean),
    CheckConstraint("needs_claim OR claim_until IS NULL", name="last_day_is_of_a_claim"),
    info=PARTLY_REBUILT,
)
"""Whether a credit revision must be claimed, and whether it is forfeited when the subscription ends. No row
means neither. A NULL `claim_until` means no deadline. `is_renewed` means that the claim period began anew.
The new period runs from a decision of staff. The table's stored name has the older word for restrictions."""

claims = Table(
    "claims",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False),
    Column("asked_on", Date, nullable=False),
    Column("reference", String(200)),
    Column("reason", Text),
    Column("accepted", Boolean, nullable=False),
    Column("made_for", String(500)),
    Column("claim_key", String(200)),
    Column("author", String(200), nullable=False),
    Column("recorded_at", _INSTANT, nullable=False),
    UniqueConstraint("subscription", "claim_key", name="one_claim_per_key"),
    Index("claims_by_credit", "subscription", "credit"),
    info=PARTLY_REBUILT,
)
"""Customers' claims for credits. A claim that is made before its credit exists is stored with `accepted`
false. When a claim turns out to cover a credit, a second row is added for that credit, with `accepted` true.
In that row, `made_for` is the credit id that the customer originally claimed."""

claim_holds = Table(
    "claim_holds",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    info=PARTLY_REBUILT,
)
"""The credit revisions that were held until staff approve a claim. Only a row in `releases` ends the hold."""

write_offs = Table(
    "write_offs",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    info=PARTLY_REBUILT,
)
"""Marks the settlements in the ledger that are write-offs, or reversals of write-offs."""

credit_events = Table(
    "credit_events",
    metadata,
    Column("sequence", _Number, primary_key=True, autoincrement=False),
    Column("subscription", String(200), nullable=False, index=True),
    Column("recorded_at", _INSTANT, nullable=False),
    Column("idempotency_key", String(200)),
    Column("event", Text, nullable=False),
    Column("author", String(200)),
    info=rebuilt_except("idempotency_key"),
)
"""The events for the topic billing.credits, as JSON. `author` is the person who caused the event, if any."""

credit_outbox = Table(
    "credit_outbox",
    metadata,
    Column("sequence", ForeignKey("credit_events.sequence"), primary_key=True),
    Column("sent_at", _INSTANT),
    Index("credit_outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""When the broker acknowledged each credit event. `sent_at` is NULL until the event is published."""
CREDIT_OUTBOX = EventOutbox(
    "billing", BILLING_CREDITS, credit_events, "credit_outbox", PUBLISHING_CREDITS, decode_billing_event
)

credit_transfers = Table(
    "credit_transfers",
    metadata,
    Column("number", _Number, primary_key=True),
    Column("reference", String(600), nullable=False, unique=True),
    Column("account", String(200), nullable=False),
    Column("subscription", String(200), nullable=False, index=True),
    Column("credit", String(500), nullable=False),
    Column("currency", String(3), nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("written", _AMOUNT),
    Column("unanswered", String(20)),
    Column("document", String(200)),
    Column("problem", Text),
    Column("next_attempt_at", _INSTANT),
    Column("changed_at", _INSTANT, nullable=False),
    Column("system", String(20)),
    Column("checked_at", _INSTANT),
    Column("first_call", String(20)),
    Index("credit_transfers_due", "next_attempt_at"),
    _partial_index("credit_transfers_hindered", "number", "problem IS NOT NULL"),
    CheckConstraint("amount >= 0", name="transfer_gives"),
    info=PARTLY_REBUILT,
)
"""Credits that an external billing system is to deduct, each under a unique `reference`.

- `amount` is what the system should deduct, and `written` is the amount that it last accepted.
- `unanswered` is a later request ("deduct" or "credit-note") that got no response, and may have arrived.
- `first_call` is the kind of request that created the line. It is NULL if release 0.6.0 or earlier made that
  request, or a restore has lost it.
- `problem` is why the transfer failed or is waiting. `document` is the invoice's number, once it is issued.
- `next_attempt_at` is NULL when nothing is left to do. `checked_at` is when the system was last asked.
- `system` names the connector in charge. It is "api" without a connector, and NULL in release 0.1.0's rows.
"""

_IS_OPEN = text("state = 'open'")
batch_lines = Table(
    "batch_lines",
    metadata,
    Column("number", String(30), primary_key=True),
    Column("batch", String(30), nullable=False, index=True),
    Column("batch_key", String(200)),
    Column("account", String(200), nullable=False),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False),
    Column("currency", String(3), nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("text", Text, nullable=False),
    Column("state", String(20), nullable=False),
    Column("options", Text),
    author_column(),
    Column("made_at", _INSTANT, nullable=False),
    Index("batch_lines_open", "credit", unique=True, sqlite_where=_IS_OPEN, postgresql_where=_IS_OPEN),
    info=PARTLY_REBUILT,
)
"""The credits in export batches, one per row. `number` is the credit note's, and `amount` never changes.
`state` is open, settled or cancelled. A batch's first row stores the last download's `options`, as JSON."""

country_taxes = Table(
    "country_taxes",
    metadata,
    Column("country", String(2), primary_key=True),
    Column("tax", Text, nullable=False),
    info=PRIMARY,
)
"""By customer country, the external billing system's name for the tax rate. Batch files use these names."""

credit_links = Table(
    "credit_links",
    metadata,
    Column("number", _Number, primary_key=True),
    Column("credit", String(500), nullable=False, index=True),
    author_column(),
    Column("created_at", _INSTANT, nullable=False),
    Column("ended_at", _INSTANT),
    Column("ended_by", String(200)),
    info=PRIMARY,
)
"""Links to the pages that explain credits to customers. `ended_at` is set when a link is revoked."""


unbooked_events = Table(
    "unbooked_events",
    metadata,
    Column("sequence", ForeignKey(credit_events.c.sequence), primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False, index=True),
    Column("settled_by", String(20)),
    info=PARTLY_REBUILT,
)
"""Credit events that a restore has recovered, but that are not booked in the ledger yet. `settled_by` says
how the credit was settled, such as "invoice". Events from release 0.1.0 do not say that, so billing infers
it, and stores NULL if it cannot."""

unconfirmed_restores = Table(
    "unconfirmed_restores", metadata, Column("restored_at", BigInteger, primary_key=True), info=PRIMARY
)
"""The restores that billing has detected, which may have lost invoices or credit notes. A row stays until a
person confirms the last document number."""

restores = Table(
    "restores",
    metadata,
    Column("restored_at", _INSTANT, primary_key=True),
    Column("intact_until", _INSTANT, nullable=False),
    info=PRIMARY,
)
"""When the database was restored, and up to when its records were intact. Bookings between these two times
were rebuilt, and may differ from the originals."""


email_switches = Table(
    "email_switches",
    metadata,
    Column("kind", String(20), primary_key=True),
    Column("is_on", Boolean, nullable=False),
    Column("changed_at", BigInteger, nullable=False),
    author_column(),
    Column("done_until", BigInteger, nullable=False),
    info=PRIMARY,
)
"""Which kinds of customer emails are switched on. A kind without a row is off. No emails are queued for
months that ended by `done_until`."""

statement_queue = Table(
    "statement_queue",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("due_at", BigInteger, nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The monthly statements that wait to be handed to support. `due_at` is when the month should be closed."""

sent_statements = Table(
    "sent_statements",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("sent_at", BigInteger, nullable=False),
    Column("summary", Text),
    Column("basis", String(64)),
    Column("recheck_at", BigInteger),
    Column("changes", Text),
    Column("outdated_at", BigInteger, index=True),
    Column("requested_at", BigInteger),
    Column("problem", String(20)),
    info=PARTLY_REBUILT,
)
"""The statements that were emailed. `summary` is what the last email said and `changes` what differs now,
both as JSON. `basis` is a hash of billing's data for the statement. The statement is checked again when that
hash changes, or at `recheck_at`. `outdated_at` is NULL unless there are changes that staff have not
dismissed. `requested_at` is when staff asked to send the correction, and `problem` is why it could not be
sent."""

statement_checks = Table(
    "statement_checks",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("asks_support", Boolean),
    Column("due_at", BigInteger, nullable=False, index=True),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The queue of accounts whose sent statements are to be checked or corrected. With `asks_support`, the check
first searches support's outbox for statements that are missing from `sent_statements`."""

credit_queue = Table(
    "credit_queue",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("credit", String(500), nullable=False),
    Column("approved_before", BigInteger, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
    sqlite_autoincrement=True,
)
"""Credit changes that wait to be emailed to customers through support. `approved_before` is the credit's
approved total before the change, in hundredths."""

conflicting_credits = Table(
    "quarantine",
    metadata,
    Column("id", _Number, primary_key=True),
    Column("digest", String(64), nullable=False, unique=True),
    Column("reason", Text, nullable=False),
    Column("account", String(200), nullable=False),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False),
    Column("revision", Integer, nullable=False),
    Column("amount", _AMOUNT, nullable=False),
    Column("record", Text, nullable=False),
    Column("origin", String(300), nullable=False),
    Column("first_seen_at", _INSTANT, nullable=False),
    Column("times_seen", Integer, nullable=False),
    Column("resolved_at", _INSTANT),
    Column("resolution", Text),
    info=PARTLY_REBUILT,
)
"""Credits that contradict the ledger. They are neither booked nor dropped; somebody must decide."""

quota_warnings = Table(
    "quota_warnings",
    metadata,
    Column("journal_partition", Integer, primary_key=True, autoincrement=False),
    Column("journal_offset", BigInteger, primary_key=True, autoincrement=False),
    Column("journal_index", Integer, primary_key=True, autoincrement=False),
    Column("account", String(200), nullable=False),
    Column("subscription", String(200), nullable=False, index=True),
    Column("year_starts_on", Date, nullable=False),
    Column("kind", String(20), nullable=False),
    Column("percent", Integer, nullable=False),
    Column("used_minutes", Integer, nullable=False),
    Column("quota_minutes", Integer, nullable=False),
    Column("recorded_at", _INSTANT, nullable=False),
    CheckConstraint("kind IN ('warned', 'restored')", name="known_warning"),
    info=rebuilt_except("recorded_at"),
)
"""When the use of a support quota crossed a threshold (warned), and when it fell below it again
(restored)."""

change_log = Table(
    "change_log",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("nonce", BigInteger, nullable=False),
    info=PRIMARY,
)
"""Which subscription each of the last 50,000 changes affected, in commit order (see `change_cache.py`). Only
triggers write this table. The random `nonce` distinguishes rows that get the same number after a restore."""


def values_of(source: object, table: Table) -> dict[str, Any]:
    """The fields of an event, or of another struct, for which `table` has columns of the same name."""
    return {one.name: getattr(source, one.name) for one in table.c if hasattr(source, one.name)}


activity = activity_table(metadata)
