"""Billing's tables. Their constraints rule out what must never happen to money.

Amounts are hundredths of the currency's unit, instants ms since the epoch. Triggers refuse UPDATE and DELETE
on the tables in `APPEND_ONLY`.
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
from shared.database.long_lists import MAX_IN_QUERY as MAX_IN_QUERY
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
"""The ids of up to MAX_IN_QUERY subscriptions to which a reading is confined; None: it is of all."""


def is_among(subscription: ColumnElement[str], among: Among) -> ColumnElement[bool]:
    """The condition that the column `subscription` has one of the ids."""
    return true() if among is None else subscription.in_(among)


metadata = MetaData()
BRANDS = BrandStore(metadata)

_Number = BigInteger().with_variant(Integer, "sqlite")


class _WholeNumber(TypeDecorator[Any]):
    """Whole numbers that are read as a type of ours."""

    impl, cache_ok = BigInteger, True

    def __init__(self, type_read: type[int]) -> None:
        super().__init__()
        self.type_read = type_read

    def process_result_value(self, value: Any, _dialect: object) -> Any:
        return None if value is None else self.type_read(value)


_AMOUNT, _INSTANT = _WholeNumber(Amount), _WholeNumber(Instant)


def _partial_index(name: str, column: str, condition: str) -> Index:
    """SQLite uses it only for a query that has this very `condition`, with no parameter in it."""
    return Index(name, column, sqlite_where=text(condition), postgresql_where=text(condition))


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
"""Leaves out the usage fees, which are among the events only to be published."""

outbox = Table(
    "outbox",
    metadata,
    Column("sequence", ForeignKey("subscription_events.sequence"), primary_key=True),
    Column("sent_at", _INSTANT),
    Index("outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""When the broker acknowledged each event; NULL: it is not published yet."""
EVENT_OUTBOX = EventOutbox("billing", SUBSCRIPTION_EVENTS, subscription_events)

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
"""`edition` counts the invoices of one term: 2 is the replacement of a voided first one. `held` is the credit
that was held when the invoice was issued, so that it could not be deducted. `document` is what the customer
reads, as JSON (see `document.py`); like `due_on` it is NULL where there was no seller's file. The
term of a final invoice is empty (see `final_invoices.py`)."""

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
"""Credit notes for voided invoices that nothing replaces (`invoice`), and for credit that is left when a
subscription has ended. Their numbers are in one series with those of invoices."""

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
"""The emails with invoices and credit notes. `sent_at` is when the support service had the email; then
`recipient` is NULL. `problem` is why there is no email: no-address, no-pdf (a character cannot be
printed), forgotten (the customer was), `refused: ...` with what support does not accept, or what support
reports later: bounced, undeliverable, cancelled. Where all three are NULL, the customer was forgotten, and
support still has to erase the email. `resent_at` is when somebody last asked for it to be sent again."""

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
"""The billing details of accounts as JSON, and the name in them. They are personal data
and on no topic."""


leavers = leavers_table(metadata)
hash_keys = hash_key_table(metadata)
ERASURES = Leavers(leavers, hash_keys)
"""The erased email addresses, which no import or restore brings back into billing details."""
FORGOTTEN_CUSTOMERS = Leavers(leavers, hash_keys, "account ")
"""The accounts whose billing details were deleted, which no restore brings back."""

sellers = Table(
    "sellers",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("details", Text, nullable=False),
    Column("changed_at", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""Each version of the seller as JSON. Earlier ones stay: they say who changed a bank account, and when."""

issuers = Table(
    "issuers",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("invoiced_here", Boolean, nullable=False),
    info=PRIMARY,
)
"""Each choice of who issues the invoices. The last one counts."""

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
"""The history of the seller's IBANs, stored or in the file, and which alerts are still to be sent."""

invoice_starts = Table(
    "invoice_starts",
    metadata,
    Column("sequence", _Number, primary_key=True),
    Column("subscription", ForeignKey("subscriptions.subscription"), nullable=False, index=True),
    Column("invoice_from", Date),
    Column("set_at", _INSTANT, nullable=False),
    info=PRIMARY,
)
"""For subscriptions that another system invoiced before: the date from which on terms are invoiced here. The
last row of a subscription counts. NULL: the subscription was restored from Kafka, which does not have that
date, and is not invoiced until somebody sets it."""

product_names = Table(
    "product_names",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("product", Text, nullable=False),
    info=PRIMARY,
)
"""The names by which customers know their subscriptions. They are on no topic."""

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
"""The `UsageCharged` that applies to each month, whoever has published it."""

column_mappings = Table(
    "column_mappings",
    metadata,
    Column("layout", String(64), primary_key=True),
    Column("mapping", Text, nullable=False),
    info=PRIMARY,
)
"""What people have chosen for the columns of imported sheets, as JSON. `layout` is a hash of the headers."""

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
"""One row while subscriptions are read from Stripe. Until it `is_following`, that is only for the preview."""

stripe_products = Table(
    "stripe_products",
    metadata,
    Column("product", Text, primary_key=True),
    Column("name", Text, nullable=False),
    Column("sla", Text),
    info=PRIMARY,
)
"""`sla` is a `ProductSla`; NULL until a person decides."""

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
"""Our copy of each subscription at Stripe. From `pending_since` it has yet to be applied, which a `problem`
holds up."""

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
"""Subscriptions that had begun when they were imported without `invoice_from`. Their terms that began by
`imported_on` are not invoiced until `invoice_starts` has a date. `decision` is NULL where somebody gave that
date by hand."""

contact_handovers = Table(
    "contact_handovers",
    metadata,
    Column("handover", String(40), primary_key=True),
    Column("contacts", Text, nullable=False),
    Column("queued_at", _INSTANT, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""The contacts of imported rows as JSON, until support has them."""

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
"""The months that the SLA service has closed, with their latest figures. `met`: whether the promise in
`terms` was kept; NULL, like the uptime, where nothing was measured, and in a quarter or year that is
judged as a whole, whose last month has its figures in `quarter` or `year`, as JSON. `measured_ms` is without
`excluded_ms` and `unmeasured_ms`, which earlier releases did not store. A month's credits are booked once
billing has read `credits_partition` up to `credits_offset`."""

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
"""`after_end`: the subscription had been cancelled, so that the invoice's term no longer began. If it runs on
after all, the term is invoiced again."""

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
    Index(  # with all that a balance needs, so that sums over the ledger read no records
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
"""For each credit revision in the ledger: which daily limit holds it, if any, and the running totals of what
was granted on that day without being held, to its account and to all accounts."""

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
"""What `credit_reviews` said of an entry before each change, so that a past day's holds can be read. `reason`
is NULL where the entry needed no review."""

unconfirmed_credits = Table(
    "unconfirmed_credits",
    metadata,
    Column("credit", String(500), primary_key=True),
    Column("revision", BigInteger, primary_key=True),
    info=PARTLY_REBUILT,
)
"""The revisions that may rest on an outage which only a monitor has reported. A row is written before its
revision is booked, and deleted once the status service has cleared that revision."""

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

credit_conditions = Table(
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
"""The credit revisions in the ledger that must be claimed (`claim_until` NULL: at any time), or that are
forfeited when the subscription ends. `is_renewed`: the time to claim runs from a decision of staff."""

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
"""When customers asked for credits. A claim that came before its credit is not `accepted`. Where it counts
for a credit later, an accepted copy follows, with the id that it was `made_for`."""

claim_holds = Table(
    "claim_holds",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    info=PARTLY_REBUILT,
)
"""The revisions at which a claim began to wait for approval. Only a release ends the wait."""

write_offs = Table(
    "write_offs",
    metadata,
    Column("entry", ForeignKey("ledger_entries.sequence"), primary_key=True),
    info=PARTLY_REBUILT,
)
"""The settlements in the ledger that write a forfeited credit off, or reverse that."""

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
"""What other billing systems learn about credits, as JSON. `author` is who caused the event, if anybody."""

credit_outbox = Table(
    "credit_outbox",
    metadata,
    Column("sequence", ForeignKey("credit_events.sequence"), primary_key=True),
    Column("sent_at", _INSTANT),
    Index("credit_outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""When the broker acknowledged each event; NULL: it is not published yet."""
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
    Index("credit_transfers_due", "next_attempt_at"),
    _partial_index("credit_transfers_hindered", "number", "problem IS NOT NULL"),
    CheckConstraint("amount >= 0", name="transfer_gives"),
    info=PARTLY_REBUILT,
)
"""Credits that another billing system is to deduct, each under a `reference` of its own.

`amount` is what it should deduct, and `written` what it last accepted. `unanswered` is what it was asked for
since then without an answer ("deduct" or "credit-note"), so that nobody knows whether it has done it.
`problem` says why that did not work, or what it waits for. Once the invoice is issued, `document` is its
number. `next_attempt_at` is NULL when nothing is left to do. `system` is the connector that has it, "api"
where none has, and NULL where release 0.1.0 did not record that. `checked_at` is when the other system was
last asked.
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
"""The credits of batches, each with a frozen `amount` and the `number` of its credit note. `state` is open,
settled or cancelled. The first line of a batch has the `options` of its last download, as JSON."""

country_taxes = Table(
    "country_taxes",
    metadata,
    Column("country", String(2), primary_key=True),
    Column("tax", Text, nullable=False),
    info=PRIMARY,
)
"""For the files of batches: what the other billing system calls the tax rate of each customer's country."""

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
"""Links to the pages that explain credits to customers, until somebody switches them off."""


unbooked_events = Table(
    "unbooked_events",
    metadata,
    Column("sequence", ForeignKey(credit_events.c.sequence), primary_key=True),
    Column("subscription", String(200), nullable=False),
    Column("credit", String(500), nullable=False, index=True),
    Column("settled_by", String(20)),
    info=PARTLY_REBUILT,
)
"""Restored events that the ledger does not have yet. `settled_by` is the event's `by`, or what it must have
been where release 0.1.0 wrote the event; NULL where that cannot be told."""

unconfirmed_restores = Table(
    "unconfirmed_restores", metadata, Column("restored_at", BigInteger, primary_key=True), info=PRIMARY
)
"""When billing found by itself that documents may be lost, until a person says which number was the last."""

restores = Table(
    "restores",
    metadata,
    Column("restored_at", _INSTANT, primary_key=True),
    Column("intact_until", _INSTANT, nullable=False),
    info=PRIMARY,
)
"""When the database was restored, and up to when it had its own records. Later bookings may differ since."""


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
"""A kind without a row is off. Nothing is queued for months that ended by `done_until`."""

statement_queue = Table(
    "statement_queue",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("month", Date, primary_key=True),
    Column("due_at", BigInteger, nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The statements that support does not have yet. `due_at` is when the month should be closed."""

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
both as JSON. A statement is compared again when billing's own data no longer has the hash `basis`, or at
`recheck_at`. `outdated_at` is NULL unless there are changes that staff have not dismissed. `requested_at` is
when staff asked to send the correction, and `problem` is why it could not be sent."""

statement_checks = Table(
    "statement_checks",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("asks_support", Boolean),
    Column("due_at", BigInteger, nullable=False, index=True),
    Column("next_attempt_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The queue of accounts whose sent statements are to be compared or corrected. With `asks_support`, support's
outbox may have statements that `sent_statements` lacks."""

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
"""A row for each change of a credit that support has not heard of; `approved_before` is in hundredths."""

quarantine = Table(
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
"""The subscriptions of the last 50,000 changes, in the order of their commits; see `change_cache.py`. Only
triggers write it. The random `nonce` tells a row from one that gets the same number after a restore."""


def values_of(source: object, table: Table) -> dict[str, Any]:
    """The fields of an event, or of another struct, for which `table` has columns of the same name."""
    return {one.name: getattr(source, one.name) for one in table.c if hasattr(source, one.name)}


activity = activity_table(metadata)
