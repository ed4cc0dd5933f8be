"""The support service's database tables. Constraints rule out a repeat of what must happen only once.

Times are in ms since the epoch. Only the columns in `PERSONAL` hold personal data. Erasing a person empties
those columns, and leaves ids, times and events unchanged.
"""

from __future__ import annotations

from pathlib import Path

from sqlalchemy import (
    JSON,
    BigInteger,
    Boolean,
    CheckConstraint,
    Column,
    Date,
    ForeignKey,
    Index,
    Integer,
    LargeBinary,
    MetaData,
    String,
    Table,
    Text,
    UniqueConstraint,
    false,
    text,
    true,
)

from garant.client.support.notifications import State
from shared.activity.store import activity_table
from shared.database import DatabaseConfig
from shared.database.address_hashes import hash_key_table
from shared.database.author_column import author_column
from shared.database.consumer_offsets import offsets_table
from shared.database.event_outbox import EventOutbox
from shared.database.leavers import Leavers, leavers_table
from shared.database.recovery import PARTLY_REBUILT, PRIMARY, REBUILT, rebuilt_except
from shared.terms.store import terms_records_table
from shared.topics import TICKET_EVENTS

SUPPORT_DATABASE = DatabaseConfig(
    "support",
    "GARANT_SUPPORT_DATABASE_URL",
    Path(__file__).parent / "migrations",
    "tickets, emails and contacts",
)
"""Support's database. No other database of an installation holds customers' names and texts."""

metadata = MetaData()

_Number = BigInteger().with_variant(Integer, "sqlite")

PERSONAL = {
    "contacts": ("name", "former_addresses"),
    "addresses": ("address",),
    "messages": ("message_id", "sender", "sender_name", "subject", "text"),
    "raw_messages": ("data",),
    "tickets": ("subject",),
    "notes": ("text",),
    "work_entries": ("description",),
    "note_attachments": ("name", "content"),
    "ticket_words": ("words",),
    "outgoing_emails": ("recipient", "data", "packed"),
    "shared_files": ("listed", "data"),
}
"""Every column that holds personal data, by table."""

ERASED = "erased"
"""The value of the column `reason` for an email whose content was erased."""

NEW_REPLY = "is_news AND state IN ('joined', 'released')"
"""The SQL criterion for the replies in `messages` that staff may still have to be notified of. A query must
use exactly this text for the partial index to apply."""


def _partial_index(name: str, criterion: str, *columns: str) -> Index:
    return Index(name, *columns, sqlite_where=text(criterion), postgresql_where=text(criterion))


def _first_ticket_column() -> Column[str]:
    """Creates the column `first_ticket`: the ticket on which a text was written, if a move or merge has taken
    it away from there. It is "" if an earlier release moved texts into the ticket without recording that."""
    return Column("first_ticket", String(200))


def _news_column() -> Column[bool]:
    """Creates the column `is_news`, which is true until `ticket_news.py` has decided whom to notify of the
    row. It is false for rows from earlier releases."""
    return Column("is_news", Boolean, nullable=False, default=True, server_default=false())


counters = Table(
    "counters",
    metadata,
    Column("name", String(100), primary_key=True),
    Column("last", _Number, nullable=False),
    info=PARTLY_REBUILT,
)
"""Named counters, such as the last number given to an email, ticket or event. Numbers have no gaps, because a
counter's row stays locked until the transaction ends. Some rows hold a time instead. Events recorded before
the time in "notifications.begin" cause no notification. The rows whose names begin with "news." say when the
last emails about new tickets and replies were sent."""
HELD_UNTIL, RESTORED_AT = "restore.held_until", "restore.at"
"""The names of two rows in `counters` that exist until staff have reviewed a restore. `HELD_UNTIL` stores the
time of the last restore of any service's database. `RESTORED_AT` stores it for support's own database."""
REREAD_SINCE, REREAD_UNTIL = "reread.since", "reread.until"
"""The names of two rows in `counters`: the start and end of the period in which the last restore may have
lost emails. The rows outlast the review of the restore, which may end before the mailbox is reread."""

contacts = Table(
    "contacts",
    metadata,
    Column("contact", String(200), primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("subscription", String(200)),
    Column("name", Text),
    Column("language", String(2), nullable=False),
    Column("notifications", Boolean, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("removed_at", BigInteger),
    Column("erased_at", BigInteger),
    Column("former_addresses", Text),
    Column("mentioned", Text),
    author_column(),
    Column("incident_emails", Boolean, nullable=False, server_default=true()),
    Column("opt_out_token", String(64)),
    Column("opted_out_at", BigInteger),
    Index("contacts_by_opt_out_token", "opt_out_token", unique=True),
    info=PRIMARY,
)
"""The contact people at customers. `author` is who changed the contact last.
- `subscription`: the subscription that the person's tickets belong to, if the account has several.
- `notifications`: whether the person gets warnings and notices.
- `removed_at`: when the person was removed from the customer.
- `former_addresses`: replaced addresses, separated by spaces. An erasure uses them to find earlier emails.
- `mentioned`: the numbers of the emails that an erasure kept, but that may be by or about the person.
- `opt_out_token`: the secret in the link that turns `incident_emails` off. An erasure invalidates it.
- `opted_out_at`: when `incident_emails` was last turned off, or NULL if a release up to 0.5 did that."""

addresses = Table(
    "addresses",
    metadata,
    Column("address", String(254), primary_key=True),
    Column("contact", ForeignKey("contacts.contact"), nullable=False, index=True),
    Column("place", Integer, nullable=False),
    info=PRIMARY,
)
"""The contacts' email addresses, in lower case. Support writes to the address whose `place` is 0."""

leavers = leavers_table(metadata)
hash_keys = hash_key_table(metadata)
OPT_OUTS = Leavers(leavers, hash_keys)
"""The people who have opted out of emails about incidents, by hashed address and hashed contact id."""
ERASURES = Leavers(leavers, hash_keys, "erased ")
"""Hashes of what was erased, so that imports and restores do not bring it back. The hashed values are a
person's addresses and contact id, "account " plus a customer's id, and an email's content digest."""
REMOVED_STAFF = Leavers(leavers, hash_keys, "staff ")
"""The hashed addresses of staff who were removed. A hash does not count while `staff` has the address."""

customer_domains = Table(
    "customer_domains",
    metadata,
    Column("domain", String(253), primary_key=True),
    Column("account", String(200), primary_key=True, index=True),
    author_column(),
    info=PRIMARY,
)
"""The email domains that staff have added to customers, in lower case."""

sign_in_links = Table(
    "sign_in_links",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("contact", ForeignKey("contacts.contact"), nullable=False, index=True),
    Column("address_digest", String(64), nullable=False),
    Column("created_at", BigInteger, nullable=False, index=True),
    Column("page", Text, nullable=False),
    Column("revoked", Boolean, nullable=False),
    info=PRIMARY,
)
"""The portal's unused sign-in links from the last day, keyed by the SHA-256 of their secrets.
`address_digest` is the SHA-256 of the recipient's address, and `page` is the page that the link opens. A link
is `revoked` if an incoming email quoted it, because staff could read it there."""

portal_sessions = Table(
    "portal_sessions",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("contact", ForeignKey("contacts.contact"), nullable=False, index=True),
    Column("address_digest", String(64), nullable=False),
    Column("created_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The portal's sessions, keyed by the SHA-256 of the secret in the session cookie."""

subscriptions = Table(
    "subscriptions",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("language", String(10), nullable=False),
    Column("starts_on", Date, nullable=False),
    Column("ends_on", Date),
    Column("plan", String(200)),
    Column("successor", String(200)),
    info=REBUILT,
)
"""The subscriptions, from subscription.events. `ends_on` is exclusive, `plan` is the initial plan, and
`successor` is the subscription that the latest cancellation names."""

target_changes = Table(
    "target_changes",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), primary_key=True),
    Column("effective_on", Date, primary_key=True),
    Column("targets", JSON, nullable=False),
    info=REBUILT,
)
"""The subscriptions' targets from their start and from each change on, from subscription.events."""

plan_changes = Table(
    "plan_changes",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), primary_key=True),
    Column("effective_on", Date, primary_key=True),
    Column("plan", String(200)),
    info=REBUILT,
)
"""The changes of subscriptions' plans, from subscription.events. A NULL `plan` means the base terms."""

positions = offsets_table(metadata)
"""The last handled Kafka offset of each "topic/partition". It is committed with the event's effects."""

terms_records = terms_records_table(metadata)
"""A copy of terms.events, see `shared.terms.store`."""

quotas = Table(
    "quotas",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("year_starts_on", Date, primary_key=True),
    Column("account", String(200), nullable=False),
    Column("quota_minutes", Integer, nullable=False),
    Column("used_minutes", Integer, nullable=False),
    Column("warned", String(200), nullable=False),
    info=REBUILT,
)
"""The used support quota of each subscription year, from sla.quota. `warned` lists the warning thresholds (in
percent) that were crossed, such as "75,90"."""

tickets = Table(
    "tickets",
    metadata,
    Column("ticket", String(200), primary_key=True),
    Column("number", _Number, nullable=False, unique=True),
    Column("account", String(200), nullable=False, index=True),
    Column("subscription", String(200)),
    Column("contact", ForeignKey("contacts.contact"), index=True),
    Column("language", String(2), nullable=False),
    Column("subject", Text),
    Column("origin", String(300), nullable=False, index=True),
    Column("severity", String(20), nullable=False),
    Column("kind", String(20), nullable=False),
    Column("status", String(20), nullable=False),
    Column("received_at", BigInteger, nullable=False),
    Column("responded_at", BigInteger),
    Column("other_responses", JSON(none_as_null=True)),
    Column("closed_at", BigInteger),
    Column("covered", Boolean),
    Column("deadline_revision", Integer, nullable=False),
    Column("due_at", BigInteger),
    Column("at_risk_at", BigInteger),
    Column("response", String(20), nullable=False),
    Column("late_by_ms", BigInteger),
    Column("acknowledged", Boolean, nullable=False),
    Column("waiting_for_customer", Boolean, nullable=False),
    Column("assignee", String(200)),
    Column("assigned_at", BigInteger),
    Column("assigned_by", String(200)),
    Column("moved_to", String(200)),
    Column("without_support", Boolean, nullable=False, server_default=false()),
    Column("resolution", String(20)),
    Column("resolution_due_at", BigInteger),
    Column("resolution_at_risk_at", BigInteger),
    Column("severity_is_assumed", Boolean, nullable=False, server_default=false()),
    Column("outage", JSON(none_as_null=True)),
    Column("incident", JSON(none_as_null=True)),
    Column("remind_at", BigInteger),
    Column("last_reply", String(300)),
    Column("reply_problem", String(20)),
    Column("first_contact", String(200)),
    Column("requester_email", BigInteger),
    _news_column(),
    _partial_index("tickets_to_announce", "is_news", "number"),
    _partial_index("tickets_by_reply_problem", "reply_problem IS NOT NULL", "reply_problem"),
    Index("tickets_by_status", "status", "due_at"),
    Index("tickets_by_time", "received_at", "ticket"),
    Index("tickets_by_deadline_revision", "deadline_revision", "covered"),
    Index("tickets_by_kind", "kind"),
    CheckConstraint("status IN ('open', 'closed', 'withdrawn')", name="known_status"),
    CheckConstraint("response IN ('waiting', 'at-risk', 'met', 'missed', 'late')", name="known_response"),
    info=PARTLY_REBUILT,
)
"""The current state of each ticket.
- `number`: a serial number, which is also the ticket's key in `ticket_words`.
- `origin`: where the ticket came from, such as "email/17", "api" or "zammad/4711".
- `first_contact` and `requester_email` are NULL until staff choose another requester. Then the first is the
  `contact` who opened the ticket ("" if none), and the second the number of an email that the present
  requester wrote (0 if none).
- `responded_at` is the time of the earliest response, and `closed_at` is the time of the latest closing.
- `other_responses`: the times of further responses. In a merge, one of them may answer the other ticket.
- `covered`, `deadline_revision` (0 without a deadline), `due_at`, `at_risk_at`, `response`, `late_by_ms`, and
  `resolution` (waiting, at-risk, met, missed, or NULL without a deadline) with its times come from
  sla.deadlines.
- `without_support`: `covered` is false only because the terms promise this ticket no response time.
- `acknowledged`: the automatic acknowledgement with the deadline was queued, or is not needed.
- `waiting_for_customer`: staff wrote last. The ticket still waits for them if it has a `reply_problem`.
- `last_reply`: the email with staff's latest response, or NULL if they gave that response in another way.
- `reply_problem`: `last_reply` has "failed", or is "waiting" for too long (see `undelivered_replies.py`).
- `assignee` is the staff id of the person responsible, and `assigned_by` is who assigned the ticket.
- `moved_to`: the ticket that now has this ticket's emails, notes and work.
- `severity_is_assumed`: the ticket has the default severity because a person's email named none, and staff
  have not yet answered or classified the ticket.
- `outage`, `incident`: the `TicketOutage` and `TicketIncident` at the time when the ticket was received.
- `remind_at`: staff have set the ticket aside until this time (see `reminders.py`)."""

recent_outages = Table(
    "recent_outages",
    metadata,
    Column("row", Integer, primary_key=True, autoincrement=False),
    Column("report", Text, nullable=False),
    info=PARTLY_REBUILT,
)
"""A single row with the latest `RecentOutages` report from the status service, as JSON."""

ticket_words = Table(
    "ticket_words",
    metadata,
    Column("rowid", _Number, key="number", primary_key=True, autoincrement=False),
    Column("words", Text),
    info=PARTLY_REBUILT,
)
"""The words of each ticket, for full-text search (see `full_text.py`). On SQLite this is an FTS5 virtual
table, whose only key is `rowid`. On PostgreSQL the words are indexed if the extension pg_trgm can be used."""

notes = Table(
    "notes",
    metadata,
    Column("note", String(200), primary_key=True),
    Column("ticket", ForeignKey("tickets.ticket"), nullable=False, index=True),
    Column("at", BigInteger, nullable=False),
    Column("text", Text),
    author_column(),
    _first_ticket_column(),
    info=PRIMARY,
)
"""Staff's internal notes on tickets, such as the summary of a phone call. Customers never see them."""

note_attachments = Table(
    "note_attachments",
    metadata,
    Column("note", ForeignKey("notes.note"), primary_key=True),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("name", Text, nullable=False),
    Column("content", LargeBinary, nullable=False),
    info=PRIMARY,
)
"""The files that are attached to notes. `number` is a file's position in its note, starting at 1."""

viewers = Table(
    "viewers",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("person", String(200), primary_key=True),
    Column("seen_at", BigInteger, nullable=False),
    Column("typed_at", BigInteger),
    info=PRIMARY,
)
"""The staff who are viewing each ticket now, and when they last typed in it."""

ticket_events = Table(
    "ticket_events",
    metadata,
    Column("sequence", _Number, primary_key=True, autoincrement=False),
    Column("ticket", ForeignKey("tickets.ticket"), nullable=False, index=True),
    Column("recorded_at", BigInteger, nullable=False),
    Column("idempotency_key", String(200), unique=True),
    Column("event", Text, nullable=False),
    author_column(),
    info=rebuilt_except("idempotency_key"),
)
"""The ticket events as they are published (JSON), ordered by `sequence`, each with its author."""
OUTAGE_RAISE_KEY = "raised-by-outage/"
"""With a ticket's id appended, the idempotency key of the event by which an outage has raised the ticket."""

outbox = Table(
    "outbox",
    metadata,
    Column("sequence", ForeignKey("ticket_events.sequence"), primary_key=True, autoincrement=False),
    Column("sent_at", BigInteger),
    Index("outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""The publishing state of each ticket event. `sent_at` is when Kafka acknowledged it, or NULL until then."""
EVENT_OUTBOX = EventOutbox("support", TICKET_EVENTS, ticket_events)

work_entries = Table(
    "work_entries",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("entry", String(200), primary_key=True),
    Column("minutes", Integer, nullable=False),
    Column("at", BigInteger, nullable=False),
    Column("description", Text),
    _first_ticket_column(),
    info=PARTLY_REBUILT,
)
"""The work logged on each ticket, after corrections. `description` is shown to the customer, and is not part
of any event."""

messages = Table(
    "messages",
    metadata,
    Column("message", _Number, primary_key=True, autoincrement=False),
    Column("mailbox", String(300), nullable=False),
    Column("uidvalidity", BigInteger, nullable=False),
    Column("uid", BigInteger, nullable=False),
    Column("raw_digest", String(64), nullable=False),
    Column("content_digest", String(64), nullable=False, index=True),
    Column("received_at", BigInteger, nullable=False, index=True),
    Column("ingested_at", BigInteger, nullable=False),
    Column("state", String(20), nullable=False),
    Column("reason", Text, nullable=False),
    Column("ticket", ForeignKey("tickets.ticket"), index=True),
    Column("contact", String(200), index=True),
    Column("message_id", Text, index=True),
    Column("sender", String(254)),
    Column("sender_name", Text),
    Column("subject", Text),
    Column("text", Text),
    Column("attachment_count", Integer, nullable=False),
    Column("size", BigInteger, nullable=False),
    Column("automatic", String(20)),
    Column("decided_at", BigInteger),
    Column("decided_by", String(200)),
    Column("is_note", Boolean, nullable=False, server_default=false()),
    Column("adds_copies", Boolean, nullable=False, server_default=false()),
    _news_column(),
    _first_ticket_column(),
    _partial_index("messages_to_announce", NEW_REPLY, "message"),
    UniqueConstraint("mailbox", "uidvalidity", "uid", name="ingested_once"),
    CheckConstraint(
        "state IN ('opened', 'joined', 'staff', 'repeat', 'automatic', 'bounce', 'sent-by-us',"
        " 'quarantined', 'released', 'discarded')",
        name="known_state",
    ),
    Index("messages_by_state", "state", "message"),
    info=PARTLY_REBUILT,
)
"""Every incoming email, and how support handled it.
- `uid`: the IMAP UID. For an email that came by SMTP or LMTP, it equals the number in `message`.
- `automatic`: the kind of automatic email, or NULL if a person wrote the email.
- `contact`: for a bounce, this can also be the status page subscriber to whom the bounced email went.
- `decided_at`, `decided_by`: when staff released or discarded the email, and who did.
- `is_note`: the email is an internal note, which the customer has not received.
- `adds_copies`: whether this email's addresses get copies of replies by default. False if an earlier release
  stored the email, or if it was read again after a restore: staff may have removed or erased some of them."""

participant_choices = Table(
    "participant_choices",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("digest", String(64), primary_key=True),
    Column("gets_replies", Boolean),
    Column("left_after", BigInteger, nullable=False),
    author_column(),
    Column("included_until", BigInteger, nullable=False, server_default="0"),
    info=PRIMARY,
)
"""The decisions about each participant of a ticket, keyed by the SHA-256 of the address. `gets_replies` is
staff's choice, or NULL if they made none. `left_after` is an email's number: emails up to it no longer make
the person a participant. It is set when the ticket moves to another customer or the person is erased.
`included_until` is an email's number too: the person gets the replies to emails up to it, even to those that
left the person out."""

raw_messages = Table(
    "raw_messages",
    metadata,
    Column("message", ForeignKey("messages.message"), primary_key=True),
    Column("data", LargeBinary),
    info=PARTLY_REBUILT,
)
"""Each email as it was received, compressed (zlib)."""

mailbox_positions = Table(
    "mailbox_positions",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, primary_key=True),
    Column("uid", BigInteger, nullable=False),
    info=PARTLY_REBUILT,
)
"""The highest IMAP UID that was ingested from each mailbox. It is committed together with the email."""


WAITING = "waiting"
"""The state in `mailbox_backlog` of an email to be ingested. Any other state is a reason for skipping."""

mailbox_connections = Table(
    "mailbox_connections",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, nullable=False),
    Column("connected_at", BigInteger, nullable=False),
    Column("last_uid", BigInteger, nullable=False),
    info=PRIMARY,
)
"""The first connection to each mailbox. `last_uid` is the highest UID that the folder had when it was first
opened with this UIDVALIDITY. Older releases did not record connections. If such a release had ingested no
email from a folder, the upgrade adds a row with an empty `mailbox`. In that row, `connected_at` is when the
older release first started."""

mailbox_backlog = Table(
    "mailbox_backlog",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, primary_key=True),
    Column("uid", BigInteger, primary_key=True),
    Column("received_at", BigInteger, nullable=False),
    Column("state", String(20), nullable=False),
    Index("mailbox_backlog_by_state", "mailbox", "state", "uid"),
    info=PRIMARY,
)
"""The emails that were not ingested, although the position in `mailbox_positions` has moved past them."""

ticket_message_ids = Table(
    "ticket_message_ids",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("ticket", ForeignKey("tickets.ticket"), nullable=False),
    info=PARTLY_REBUILT,
)
"""Maps the SHA-256 of each received or sent email's Message-ID to its ticket, for matching replies."""

desk_tickets = Table(
    "zammad_tickets",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("updated_at", BigInteger, nullable=False),
    Column("organization", String(200), index=True),
    Column("matched_account", String(200)),
    info=PARTLY_REBUILT,
)
"""The tickets from external help desks. The SQL name says Zammad, but the table serves all help desks.
Updates older than `updated_at` do not change a ticket's severity, kind or state. `matched_account` is the
account that the ticket got through its organization."""

organizations = Table(
    "organizations",
    metadata,
    Column("organization", String(200), primary_key=True),
    Column("name", Text, nullable=False),
    Column("external_id", Text, nullable=False),
    Column("account", String(200)),
    Column("preset", String(200)),
    info=PARTLY_REBUILT,
)
"""The customer organizations in external help desks. `account` is the account that staff chose, and overrides
`preset`, the account from the settings."""

desk_polls = Table(
    "desk_polls",
    metadata,
    Column("desk", String(20), primary_key=True),
    Column("url", Text, nullable=False),
    Column("since", BigInteger, nullable=False),
    Column("cursor", Text),
    Column("retries", JSON, nullable=False),
    Column("listed_at", BigInteger, nullable=False),
    Column("complete_at", BigInteger, nullable=False),
    Column("problem", Text, nullable=False),
    info=PRIMARY,
)
"""The polling state of each help desk (see `PollStatus`). `retries` lists the tickets before `cursor` that
failed and must be read again. `listed_at` is when all organizations were last read, or 0 if never."""

TO_BE_PACKED = (
    "length(data) BETWEEN 1 AND 1500000 AND purpose <> 'sign-in' AND state IN ('accepted', 'cancelled')"
)
"""The SQL criterion for the sent or cancelled emails that are to be compressed ("packed"). Emails over 1.5 MB
would cost much time and memory for little gain. Emails with sign-in links are not kept at all."""


outgoing_emails = Table(
    "outgoing_emails",
    metadata,
    Column("id", String(300), primary_key=True),
    Column("purpose", String(50), nullable=False),
    Column("account", String(200), index=True),
    Column("ticket", ForeignKey("tickets.ticket"), index=True),
    Column("contact", String(200), index=True),
    Column("notification", ForeignKey("notifications.notification"), index=True),
    Column("recipient", String(254)),
    Column("message_id", String(320), nullable=False, unique=True),
    Column("data", LargeBinary),
    Column("state", String(20), nullable=False),
    Column("attempts", Integer, nullable=False),
    Column("next_attempt_at", BigInteger),
    Column("created_at", BigInteger, nullable=False),
    Column("sent_at", BigInteger),
    Column("deferred_at", BigInteger),
    Column("bounced_at", BigInteger),
    Column("reason", Text),
    Column("return_token", String(40), unique=True),
    author_column(),
    Column("base", String(300)),
    Column("series", String(60)),
    Column("packed", LargeBinary),
    Column("incident", String(40)),
    Column("quotes", BigInteger),
    Column("resumed_at", BigInteger),
    Column("files", String(64)),
    CheckConstraint("files IS NULL OR data IS NOT NULL", name="files_erased_too"),
    # Stops code that looks only at `data` from sending a packed email, or erasing only half of it.
    CheckConstraint("packed IS NULL OR (data IS NOT NULL AND state <> 'waiting')", name="unpacked_first"),
    CheckConstraint(
        "state IN ('waiting', 'accepted', 'refused', 'bounced', 'cancelled')", name="known_email_state"
    ),
    Index("outgoing_emails_due", "state", "purpose", "next_attempt_at", "id"),
    Index("outgoing_emails_sent", "sent_at", "purpose"),
    Index("outgoing_emails_by_recipient", "recipient", "created_at"),
    _partial_index("outgoing_emails_by_base", "base IS NOT NULL", "base"),
    _partial_index("outgoing_emails_by_files", "files IS NOT NULL", "files"),
    _partial_index("outgoing_emails_by_quote", "quotes IS NOT NULL", "quotes"),
    _partial_index(
        "outgoing_emails_by_incident", "incident IS NOT NULL", "incident", "created_at", "id", "state"
    ),
    _partial_index("outgoing_emails_bases", "series IS NOT NULL", "series"),
    _partial_index("outgoing_emails_to_be_packed", TO_BE_PACKED, "state", "purpose", "created_at"),
    info=PRIMARY,
)
"""Every outgoing email.
- `data`: the whole email as it is sent to the mail relay. NULL means that the email was erased. The copies of
  a personal reply have the reply's Message-ID in `data`, not their own.
- `deferred_at`: when the relay first asked us to try again later.
- `return_token`: the part of the return address that identifies this email's bounces. It is NULL if the email
  used the shared return address.
- `incident`: set if the email's id has the form "incident/INCIDENT/UPDATE/RECIPIENT".
- `quotes`: the number of the email in `messages` that this reply quotes.
- `resumed_at`: when the paused recipient was resumed. This email's bounce then no longer counts.
- `files`: the row of `shared_files` with the attachments, which `data` then lacks.
- `packed`: the compressed email. Once it is set, `data` is empty, so read the email with `read_emails`.
- `base`: the email that this email was compressed against. A base has its `series` set while more emails can
  be compressed against it."""

shared_files = Table(
    "shared_files",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("listed", JSON, nullable=False),
    Column("data", LargeBinary, nullable=False),
    info=PRIMARY,
)
"""The attachments of a reply, once for all its recipients. `data` holds their MIME parts, and `listed` their
names, types and sizes. A row is deleted when the last email that has it is erased."""

staff_email_tickets = Table(
    "staff_email_tickets",
    metadata,
    Column("email", String(300), primary_key=True),
    Column("ticket", String(200), primary_key=True, index=True),
    Column("severity", String(20), nullable=False),
    Column("subject_digest", String(64), nullable=False, index=True),
    info=PRIMARY,
)
"""The tickets that each email to staff mentions, with their severity at that time. `subject_digest` is the
SHA-256 of the email's subject, and is used to recognise a reply that has no references."""

ticket_email_opt_outs = Table(
    "ticket_email_opt_outs", metadata, Column("digest", String(64), primary_key=True), info=PRIMARY
)
"""The staff who want no emails about new tickets and replies, by the SHA-256 of their address."""

customer_names = Table(
    "customer_names",
    metadata,
    Column("account", String(200), primary_key=True),
    Column("name", Text, nullable=False),
    info=PARTLY_REBUILT,
)
"""Customers' names, for emails to staff. Billing replaces all rows when a name changes or is erased."""

staff = Table(
    "staff",
    metadata,
    Column("person", String(200), primary_key=True),
    Column("name", String(200), nullable=False),
    Column("email", String(254)),
    Column("roles", JSON(none_as_null=True)),
    Column("invited", Boolean, nullable=False, server_default=false()),
    info=PRIMARY,
)
"""The vendor's staff, keyed by the id that events and `author` columns use. `roles` is a list, which is NULL
if the roles are unknown and empty if the person was removed. Only `invited` people can sign in by a link."""

staff_links = Table(
    "staff_links",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("person", String(200), nullable=False),
    Column("browser_digest", String(64)),
    Column("created_at", BigInteger, nullable=False),
    Column("revoked", Boolean, nullable=False),
    info=PRIMARY,
)
"""The sign-in links for the console, like `sign_in_links` for the portal. A link without a `browser_digest`
was not emailed: it works in any browser, and starts a full session."""

staff_sessions = Table(
    "staff_sessions",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("person", String(200), nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("ends_at", BigInteger),
    Column("is_full", Boolean, nullable=False, server_default=false()),
    info=PRIMARY,
)
"""The console's sessions, like `portal_sessions` for the portal. The portal's routes read neither this table
nor `staff_links`. `ends_at` is set only if the person chose to stay signed in. A session `is_full` if it
began with a passkey or with a link that was not emailed."""

staff_passkeys = Table(
    "staff_passkeys",
    metadata,
    Column("passkey", String(64), primary_key=True),
    Column("person", String(200), nullable=False),
    Column("name", String(100), nullable=False),
    Column("host", String(300), nullable=False),
    Column("credential", LargeBinary, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("used_at", BigInteger, nullable=False),
    info=PRIMARY,
)
"""The passkeys of staff, each for one `host` name. `credential` holds the credential's id and public key, and
`passkey` is the SHA-256 of that id. `used_at` is the time of the last challenge that the passkey answered."""

staff_signatures = Table(
    "staff_signatures",
    metadata,
    Column("person", String(200), primary_key=True),
    Column("text", Text, nullable=False),
    info=PRIMARY,
)

reply_templates = Table(
    "reply_templates",
    metadata,
    Column("template", String(200), primary_key=True),
    Column("language", String(2), primary_key=True),
    Column("title", String(100), nullable=False),
    Column("text", Text, nullable=False),
    info=PRIMARY,
)
"""The templates for staff's frequent replies, with a row for each language. A migration adds the defaults."""

terms = Table(
    "terms",
    metadata,
    Column("version", String(200), primary_key=True),
    Column("effective_on", Date, primary_key=True),
    Column("document", Text, nullable=False),
    info=REBUILT,
)
"""The terms of service as they were published (JSON), for the emails that announce them."""

notifications = Table(
    "notifications",
    metadata,
    Column("notification", String(250), primary_key=True),
    Column("kind", String(20), nullable=False),
    Column("account", String(200), nullable=False),
    Column("ticket", String(200), index=True),
    Column("event", Text, nullable=False),
    Column("recorded_at", BigInteger, nullable=False),
    Column("state", String(20), nullable=False),
    Column("next_attempt_at", BigInteger, nullable=False),
    Column("reason", Text, nullable=False),
    CheckConstraint("kind IN ('quota', 'at-risk', 'missed', 'terms')", name="known_kind"),
    CheckConstraint(
        "state IN ('pending', 'no-recipient', 'written', 'cancelled')", name="known_notification_state"
    ),
    Index("notifications_due", "state", "next_attempt_at"),
    info=PARTLY_REBUILT,
)
"""The notifications for customers or staff, each with the event (JSON) that caused it. A notification's
emails are not queued before `next_attempt_at`. `reason` says why it is still waiting or was cancelled."""

PENDING: tuple[State, ...] = ("pending", "no-recipient")
"""The states of notifications whose emails have not been queued yet."""

announced_credits = Table(
    "announced_credits",
    metadata,
    Column("credit", String(500), primary_key=True),
    Column("revision", Integer, nullable=False),
    Column("total", BigInteger),
    Column("must_be_claimed", Boolean, nullable=False),
    info=PRIMARY,
)
"""The revision and total of each credit, as the last email about it announced them. `total` is in hundredths,
or NULL if the email named no amount."""

rejections = Table(
    "rejections",
    metadata,
    Column("rejection", _Number, primary_key=True),
    Column("digest", String(64), nullable=False, unique=True),
    Column("kind", String(20), nullable=False),
    Column("rejected_at", BigInteger, nullable=False),
    Column("reason", Text, nullable=False),
    Column("type", String(200)),
    Column("account", String(200)),
    Column("subscription", String(200)),
    Column("ticket", String(200)),
    Column("target", String(200)),
    Column("version", String(200)),
    Column("topic", String(249)),
    Column("partition", Integer),
    Column("offset", BigInteger),
    Column("resolved_at", BigInteger),
    Column("resolved_by", String(200)),
    CheckConstraint("kind IN ('rejected', 'unreadable')", name="known_rejection_kind"),
    Index("rejections_open", "resolved_at", "rejection"),
    info=PARTLY_REBUILT,
)
"""The events that were rejected or unreadable, with one row for each. `topic`, `partition` and `offset`
locate the original event on Kafka."""

rejection_offsets = Table(
    "rejection_offsets",
    metadata,
    Column("topic", String(249), primary_key=True),
    Column("offset", BigInteger, nullable=False),
    Column("digest", String(64), nullable=False),
    info=REBUILT,
)
"""The offset of the last record that was read from each of the topics `sla.rejected` and `dead.letters`."""

profile = Table(
    "profile",
    metadata,
    Column("field", String(20), primary_key=True),
    Column("value", Text, nullable=False),
    info=PRIMARY,
)
"""The vendor's profile, with a row for each field."""

backup_failures = Table(
    "backup_failures",
    metadata,
    Column("at", BigInteger, primary_key=True, autoincrement=False),
    Column("reason", Text, nullable=False),
    info=PRIMARY,
)
"""The time and reason of the last failed backup, in at most one row. A successful backup deletes the row."""

skipped_steps = Table(
    "skipped_steps",
    metadata,
    Column("step", String(20), primary_key=True),
    Column("skipped_at", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)

refresh_tokens = Table(
    "refresh_tokens",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("encrypted", Text, nullable=False),
    info=PRIMARY,
)
"""The mail provider's newest refresh token, encrypted."""

activity = activity_table(metadata)
