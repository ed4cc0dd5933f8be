"""Support's tables. Constraints make impossible what must not happen twice.

Instants are in ms since the epoch. Only the columns in `PERSONAL` say something about a person: erasing
somebody empties them, and leaves ids, instants and events as they were.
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
"""The only database of an installation that holds customers' names and texts."""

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
}
"""Every column that holds personal data, by table."""

ERASED = "erased"
"""The reason of an email whose content was erased."""

NEW_REPLY = "is_news AND state IN ('joined', 'released')"
"""The emails in `messages` that staff may have to hear of. A query uses their index only with this text."""


def _partial_index(name: str, condition: str, *columns: str) -> Index:
    return Index(name, *columns, sqlite_where=text(condition), postgresql_where=text(condition))


def _news_column() -> Column[bool]:
    """True until `ticket_news.py` has decided who hears of the row. Rows of earlier releases are no news."""
    return Column("is_news", Boolean, nullable=False, default=True, server_default=false())


counters = Table(
    "counters",
    metadata,
    Column("name", String(100), primary_key=True),
    Column("last", _Number, nullable=False),
    info=PARTLY_REBUILT,
)
"""The last number given out for emails, tickets and events, without gaps: a counter's row stays locked until
the transaction that got a number ends. "notifications.begin" is an instant: nobody is notified of what was
recorded before it. The names that begin with "news." are the instants of the last emails about new tickets
and replies."""
HELD_UNTIL, RESTORED_AT = "restore.held_until", "restore.at"
"""The counters of an open review: when any database was last restored, and when support's own was."""
REREAD_SINCE, REREAD_UNTIL = "reread.since", "reread.until"
"""The counters with the period whose emails the last restore may have lost. They outlast the review, which
can be confirmed before the mailbox is read."""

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
"""A person of a customer. `subscription`: the one this person writes about, where the account has several;
`notifications`: whether warnings and notices go to this person; `removed_at`: when this person left;
`former_addresses`: those that were replaced, separated by spaces, by which earlier emails are found when the
person is erased; `mentioned`: the numbers of the emails that were left then and may be by or about the
person. `author` changed the contact last. `opt_out_token` is the secret in the link that turns
`incident_emails` off; it is void once the contact is erased. `opted_out_at` is when they were last turned
off, or NULL if a release up to 0.5 did that."""

addresses = Table(
    "addresses",
    metadata,
    Column("address", String(254), primary_key=True),
    Column("contact", ForeignKey("contacts.contact"), nullable=False, index=True),
    Column("place", Integer, nullable=False),
    info=PRIMARY,
)
"""The addresses that contacts write from, in lower case. We write to the one whose `place` is 0."""

leavers = leavers_table(metadata)
hash_keys = hash_key_table(metadata)
OPT_OUTS = Leavers(leavers, hash_keys)
"""The people who want no emails about incidents: by address and, if they are contacts, by id."""
ERASURES = Leavers(leavers, hash_keys, "erased ")
"""What was erased: people by address and by id, customers as "account ID", and emails by content digest."""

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
"""The unused links to the portal of the last day, by the SHA-256 of their secrets. `address_digest` is that
of the address that one went to, and `page` where it leads. `revoked`: staff could read it in an email."""

portal_sessions = Table(
    "portal_sessions",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("contact", ForeignKey("contacts.contact"), nullable=False, index=True),
    Column("address_digest", String(64), nullable=False),
    Column("created_at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""Who is signed in to the portal, by the SHA-256 of the secret in the cookie."""

subscriptions = Table(
    "subscriptions",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), nullable=False, index=True),
    Column("language", String(10), nullable=False),
    Column("starts_on", Date, nullable=False),
    Column("ends_on", Date),
    Column("plan", String(200)),
    info=REBUILT,
)
"""The subscriptions, from subscription.events; `ends_on` is exclusive, and `plan` the one it started with."""

plan_changes = Table(
    "plan_changes",
    metadata,
    Column("subscription", String(200), primary_key=True),
    Column("account", String(200), primary_key=True),
    Column("effective_on", Date, primary_key=True),
    Column("plan", String(200)),
    info=REBUILT,
)
"""Which plan a subscription has from a date on, from subscription.events; NULL: the base of the terms."""

positions = offsets_table(metadata)
"""The last offset of each "topic/partition" whose event was handled, stored in the same transaction."""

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
"""How much of each year's quota is used, from sla.quota; `warned` are the thresholds that are crossed,
"75,90"."""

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
    _news_column(),
    _partial_index("tickets_to_announce", "is_news", "number"),
    Index("tickets_by_status", "status", "due_at"),
    Index("tickets_by_time", "received_at", "ticket"),
    Index("tickets_by_deadline_revision", "deadline_revision", "covered"),
    Index("tickets_by_kind", "kind"),
    CheckConstraint("status IN ('open', 'closed', 'withdrawn')", name="known_status"),
    CheckConstraint("response IN ('waiting', 'at-risk', 'met', 'missed', 'late')", name="known_response"),
    info=PARTLY_REBUILT,
)
"""The tickets as they are now. `number` counts them, and is their key in `ticket_words`. `origin`: where one
came from ("email/17", "api", "zammad/4711"). `covered`, `deadline_revision` (0: none), `due_at`,
`at_risk_at`, `response` and `late_by_ms` come from sla.deadlines. `responded_at` is the earliest response,
`closed_at` the latest closing. `acknowledged`: the email with the deadline was queued, or none is wanted.
`waiting_for_customer`: whether we wrote last. `assignee` is the staff id of whoever takes care of it;
`assigned_by` is who decided that. `moved_to` is the ticket that has the emails, notes and work now.
`without_support`: `covered` is false only because the terms promise this ticket no response time.
`resolution` (waiting, at-risk, met, missed) and its instants come from sla.deadlines; NULL: no deadline.
`severity_is_assumed`: it is the default, because a person's email named none, and staff have not answered or
classified the ticket. `outage` is a `TicketOutage` and `incident` a `TicketIncident`, as of its receipt.
`remind_at`: staff have put the ticket aside until then; see `reminders.py`."""

recent_outages = Table(
    "recent_outages",
    metadata,
    Column("row", Integer, primary_key=True, autoincrement=False),
    Column("report", Text, nullable=False),
    info=PARTLY_REBUILT,
)
"""The status service's last `RecentOutages` (JSON), in one row."""

ticket_words = Table(
    "ticket_words",
    metadata,
    Column("rowid", _Number, key="number", primary_key=True, autoincrement=False),
    Column("words", Text),
    info=PARTLY_REBUILT,
)
"""Every word of each ticket, see `full_text.py`. On SQLite it is a virtual table (FTS5), which has no other
key than `rowid`; on PostgreSQL it has an index where the extension pg_trgm may be used."""

notes = Table(
    "notes",
    metadata,
    Column("note", String(200), primary_key=True),
    Column("ticket", ForeignKey("tickets.ticket"), nullable=False, index=True),
    Column("at", BigInteger, nullable=False),
    Column("text", Text),
    author_column(),
    info=PRIMARY,
)
"""What staff wrote down about a ticket, such as what was said on the phone. No customer sees it."""

note_attachments = Table(
    "note_attachments",
    metadata,
    Column("note", ForeignKey("notes.note"), primary_key=True),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("name", Text, nullable=False),
    Column("content", LargeBinary, nullable=False),
    info=PRIMARY,
)
"""The files that staff put with a note; `number` counts from 1."""

viewers = Table(
    "viewers",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("person", String(200), primary_key=True),
    Column("seen_at", BigInteger, nullable=False),
    Column("typed_at", BigInteger),
    info=PRIMARY,
)
"""Which of our staff look at a ticket now, and when they last typed there."""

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
"""The events of tickets as they are published (JSON), in the order of `sequence`, and who caused them."""

outbox = Table(
    "outbox",
    metadata,
    Column("sequence", ForeignKey("ticket_events.sequence"), primary_key=True, autoincrement=False),
    Column("sent_at", BigInteger),
    Index("outbox_unsent", "sent_at", "sequence"),
    info=rebuilt_except("sent_at"),
)
"""When Kafka acknowledged each event; NULL: it is still to be published."""
EVENT_OUTBOX = EventOutbox("support", TICKET_EVENTS, ticket_events)

work_entries = Table(
    "work_entries",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("entry", String(200), primary_key=True),
    Column("minutes", Integer, nullable=False),
    Column("at", BigInteger, nullable=False),
    Column("description", Text),
    info=PARTLY_REBUILT,
)
"""The work on each ticket, after corrections. The customer reads the `description`, which no event has."""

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
"""Every email that came in, and what became of it. For an email that came by SMTP or LMTP, `uid` is its own
number. `automatic` is the kind of machine that wrote it, NULL for a person. `contact` is also the subscriber
of the status page to whom a bounced email went. `decided_at` and `decided_by` say when staff released or
discarded it, and who. `is_note`: it is internal, and the customer has not got it. `adds_copies`: the people
whom it names get replies by default. False where an earlier release stored it, or where it was read again
after a restore: nothing says then whom staff had left out or erased."""

participant_choices = Table(
    "participant_choices",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("digest", String(64), primary_key=True),
    Column("gets_replies", Boolean),
    Column("left_after", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""What was decided about somebody in a ticket, by the SHA-256 of the address. `gets_replies` is staff's
choice, NULL without one. Emails up to number `left_after` no longer bring this person in: the ticket went to
another customer since, or the person was erased."""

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
"""The highest UID that was ingested from each mailbox, stored in the same transaction."""


WAITING = "waiting"
"""In `mailbox_backlog`, an email that is to be ingested. Any other state is the reason why it is skipped."""

mailbox_connections = Table(
    "mailbox_connections",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, nullable=False),
    Column("connected_at", BigInteger, nullable=False),
    Column("last_uid", BigInteger, nullable=False),
    info=PRIMARY,
)
"""`last_uid` is the highest UID that the folder had when it was first opened with this UIDVALIDITY.

A row without a `mailbox` is from the upgrade of a version that did not record connections and had ingested
nothing from a folder; `connected_at` is its first start."""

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
"""The emails below a mailbox's position that were not ingested."""

ticket_message_ids = Table(
    "ticket_message_ids",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("ticket", ForeignKey("tickets.ticket"), nullable=False),
    info=PARTLY_REBUILT,
)
"""SHA-256 of the Message-ID of every email about a ticket, received or sent; replies refer to these."""

desk_tickets = zammad_tickets = Table(
    "zammad_tickets",
    metadata,
    Column("ticket", ForeignKey("tickets.ticket"), primary_key=True),
    Column("updated_at", BigInteger, nullable=False),
    Column("organization", String(200), index=True),
    Column("matched_account", String(200)),
    info=PARTLY_REBUILT,
)
"""The tickets of every help desk; the table has its name from the first. A report older than `updated_at`
changes neither severity, kind nor state. `matched_account` is the account that an organization gave it."""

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
"""The companies in help desks. The `account` that staff chose comes before the `preset` of the settings."""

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
"""Where polling each help desk stands; see `PollStatus`. `retries` are the tickets before the `cursor` that
failed. `listed_at` is when all organizations were last read, or 0."""

TO_BE_PACKED = (
    "length(data) BETWEEN 1 AND 1500000 AND purpose <> 'sign-in' AND state IN ('accepted', 'cancelled')"
)
"""Larger emails would take much time and memory, for little gain. Links to sign in are not kept."""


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
    # An earlier release, which knows only `data`, can neither send a packed email nor erase it by half.
    CheckConstraint("packed IS NULL OR (data IS NOT NULL AND state <> 'waiting')", name="unpacked_first"),
    CheckConstraint(
        "state IN ('waiting', 'accepted', 'refused', 'bounced', 'cancelled')", name="known_email_state"
    ),
    Index("outgoing_emails_due", "state", "purpose", "next_attempt_at", "id"),
    Index("outgoing_emails_sent", "sent_at", "purpose"),
    Index("outgoing_emails_by_recipient", "recipient", "created_at"),
    _partial_index("outgoing_emails_by_base", "base IS NOT NULL", "base"),
    _partial_index("outgoing_emails_by_quote", "quotes IS NOT NULL", "quotes"),
    _partial_index(
        "outgoing_emails_by_incident", "incident IS NOT NULL", "incident", "created_at", "id", "state"
    ),
    _partial_index("outgoing_emails_bases", "series IS NOT NULL", "series"),
    _partial_index("outgoing_emails_to_be_packed", TO_BE_PACKED, "state", "purpose", "created_at"),
    info=PRIMARY,
)
"""Every email that we send. `data` is the whole email as it goes to our mail relay. `deferred_at` is when the
relay first asked us to try again later; `return_token` is the part of the return address by which a bounce of
this email is recognised, NULL if it went out with the address that all share. `incident` is
set where the id is "incident/INCIDENT/UPDATE/RECIPIENT". `quotes` is the number of the email in `messages`
that a reply quotes. The copies of a personal reply have the reply's Message-ID in `data`, not their own.
`resumed_at` is when the paused recipient was resumed, so that this email's bounce no longer counts.

Once an email is `packed`, its `data` is empty, and only `read_emails` has it; NULL still means erased. `base`
is the email that it was compressed against, and a base names its `series` while it has room for more."""

staff_email_tickets = Table(
    "staff_email_tickets",
    metadata,
    Column("email", String(300), primary_key=True),
    Column("ticket", String(200), primary_key=True, index=True),
    Column("severity", String(20), nullable=False),
    Column("subject_digest", String(64), nullable=False, index=True),
    info=PRIMARY,
)
"""The tickets that each of the `outgoing_emails` to staff names, with the severity that they had then.
`subject_digest` is the SHA-256 of the email's subject, by which a reply without references is recognised."""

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
"""Billing's names of the customers, for emails to staff. Billing replaces them all when one changes or is
erased."""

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
"""Our own staff, by the id that events and the columns for authors hold. `roles` is a list: NULL where they
are unknown, empty after a removal. Only people who were `invited` can sign in by a link."""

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
"""Like `sign_in_links`, for the console. A link without `browser_digest` works in any browser."""

staff_sessions = Table(
    "staff_sessions",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("person", String(200), nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("ends_at", BigInteger),
    info=PRIMARY,
)
"""Like `portal_sessions`, for the console. The portal's routes read neither of these two tables. Only a
session of somebody who chose to stay signed in has `ends_at`."""

staff_signatures = Table(
    "staff_signatures",
    metadata,
    Column("person", String(200), primary_key=True),
    Column("text", Text, nullable=False),
    info=PRIMARY,
)
"""What each member of staff has written to stand below their replies."""

reply_templates = Table(
    "reply_templates",
    metadata,
    Column("template", String(200), primary_key=True),
    Column("language", String(2), primary_key=True),
    Column("title", String(100), nullable=False),
    Column("text", Text, nullable=False),
    info=PRIMARY,
)
"""What staff often answer, in each language. The migration adds the first ones."""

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
"""What customers or staff have to be told of, with the event (JSON) that caused it. Its emails are written
not before `next_attempt_at`; `reason` says why it still waits, or why it was cancelled."""

PENDING: tuple[State, ...] = ("pending", "no-recipient")
"""The states of notifications whose emails are still to be written."""

announced_credits = Table(
    "announced_credits",
    metadata,
    Column("credit", String(500), primary_key=True),
    Column("revision", Integer, nullable=False),
    Column("total", BigInteger),
    Column("must_be_claimed", Boolean, nullable=False),
    info=PRIMARY,
)
"""What the last email about each credit said. `total` is in hundredths; NULL: it named no amount."""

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
"""Events that had no effect, each once. `topic`, `partition` and `offset` say where the event itself is."""

rejection_offsets = Table(
    "rejection_offsets",
    metadata,
    Column("topic", String(249), primary_key=True),
    Column("offset", BigInteger, nullable=False),
    Column("digest", String(64), nullable=False),
    info=REBUILT,
)
"""The last record that was read of `sla.rejected` and of `dead.letters`."""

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
"""Why the last backup failed. It has one row at most, and none once a backup has succeeded."""

skipped_steps = Table(
    "skipped_steps",
    metadata,
    Column("step", String(20), primary_key=True),
    Column("skipped_at", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""The steps of the setup that staff do not need."""

refresh_tokens = Table(
    "refresh_tokens",
    metadata,
    Column("digest", String(64), primary_key=True),
    Column("encrypted", Text, nullable=False),
    info=PRIMARY,
)
"""The mail provider's newest refresh token, encrypted."""

activity = activity_table(metadata)
