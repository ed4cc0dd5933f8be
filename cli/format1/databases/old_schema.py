"""Every table and column of format 1, and what became of it in the schema of release 0.1.0."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct


class OldTable(Struct, frozen=True):
    """How a format 1 table maps to its `successor` table. `kept` names the columns that keep their names.
    `dropped` maps removed columns to the reason. Both separate several column names by spaces."""

    successor: str | None
    kept: str = ""
    renamed: Mapping[str, str] = {}
    dropped: Mapping[str, str] = {}

    @property
    def new_names(self) -> dict[str, str]:
        """Maps each old column name to its name in the successor table. Dropped columns are left out."""
        return {name: name for name in self.kept.split()} | dict(self.renamed)

    @property
    def columns(self) -> set[str]:
        return {*self.new_names, *" ".join(self.dropped).split()}


def _dropped(columns: str, reason: str) -> OldTable:
    return OldTable(None, dropped={columns: reason})


_POSITION = "journal_partition journal_offset journal_index"
_EVENT = {"said_at": "recorded_at", "fact": "event"}
_COUNTERS = OldTable("counters", "name last")
_OUTBOX = OldTable("outbox", "sequence sent_at")
_POSITIONS = OldTable("positions", "offset", {"place": "partition"})
_LETTERS = OldTable(
    "outgoing_emails",
    "id purpose contact recipient message_id data state attempts next_attempt_at created_at sent_at reason "
    "bounced_at deferred_at",
    dropped={"copy_to copy_seen_at doubted_at": "we no longer send ourselves a copy of each email"},
)
_IN_SUPPORT = "support has the same, from the same topics"

_BILLING = {
    "counters": _COUNTERS,
    "subscriptions": OldTable("subscriptions", "subscription account"),
    "subscription_facts": OldTable("subscription_events", "sequence subscription idempotency_key", _EVENT),
    "outbox": _OUTBOX,
    "positions": _POSITIONS,
    "inbox": _dropped(f"{_POSITION} digest taken_at", "each ledger entry has its position, record and time"),
    "invoices": OldTable(
        "invoices",
        "number subscription account term_start term_end issued_on issued_at language currency total "
        "carried_over held",
        {"issue": "edition"},
    ),
    "voids": OldTable("voids", "number voided_at reason"),
    "invoice_lines": OldTable("invoice_lines", "number line kind amount credit cause period"),
    "ledger_entries": OldTable(
        "ledger_entries",
        "sequence kind account subscription credit amount currency booked_at cause period revision total "
        f"{_POSITION} record invoice invoice_line reverses settlement_key note",
    ),
    "cap_checks": OldTable(
        "limit_checks",
        "entry day currency account",
        {
            "held": "hold_reason",
            "cap": "credit_limit",
            "passed_account": "granted_to_account",
            "passed_day": "granted_to_all",
        },
    ),
    "releases": OldTable(
        "releases", "sequence subscription credit through_entry amount release_key author reason released_at"
    ),
    "quarantine": OldTable(
        "quarantine",
        "id digest reason account subscription credit revision amount record origin first_seen_at times_seen "
        "resolved_at resolution",
    ),
    "quota_warnings": OldTable(
        "quota_warnings",
        f"{_POSITION} account subscription year_starts_on kind percent used_minutes quota_minutes",
        {"taken_at": "recorded_at"},
    ),
}

_SUPPORT = {
    "counters": _COUNTERS,
    "contacts": OldTable(
        "contacts",
        "contact account subscription name language created_at",
        {"letters": "notifications", "forgotten_at": "erased_at"},
    ),
    "addresses": OldTable("addresses", "address contact place"),
    "subscriptions": OldTable("subscriptions", "subscription account language starts_on ends_on"),
    "positions": _POSITIONS,
    "quotas": OldTable("quotas", "subscription year_starts_on account quota_minutes used_minutes warned"),
    "tickets": OldTable(
        "tickets",
        "ticket account subscription contact language subject origin severity kind status received_at "
        "responded_at covered due_at at_risk_at response late_by_ms acknowledged",
        {"revision": "deadline_revision"},
    ),
    "ticket_facts": OldTable("ticket_events", "sequence ticket idempotency_key", _EVENT),
    "outbox": _OUTBOX,
    "work_entries": OldTable("work_entries", "ticket entry minutes at"),
    "messages": OldTable(
        "messages",
        "message mailbox uidvalidity uid raw_digest content_digest received_at state reason ticket contact "
        "message_id sender sender_name subject text size",
        {"taken_at": "ingested_at", "attachments": "attachment_count"},
    ),
    "raw_messages": OldTable("raw_messages", "message data"),
    "mailbox_positions": OldTable("mailbox_positions", "mailbox uidvalidity uid"),
    "thread_ids": OldTable("ticket_message_ids", "digest ticket"),
    "zammad_tickets": OldTable("zammad_tickets", "ticket updated_at"),
    "letters": _LETTERS,
}

_NOTIFY = {
    "began": OldTable("counters", "", {"at": "last"}, {"one": "it is always 1"}),
    "positions": OldTable(
        "positions", "offset", {"place": "partition"}, {"step": "it is part of the offset"}
    ),
    "quotas": _dropped("subscription year_starts_on account quota_minutes used_minutes as_of", _IN_SUPPORT),
    "requests": _dropped("ticket account subscription severity due_at response withdrawn", _IN_SUPPORT),
    "subscriptions": _dropped("subscription account language starts_on ends_on", _IN_SUPPORT),
    "terms": _dropped("version effective_on document", "support reads the terms from their topic"),
    "occasions": OldTable(
        "notifications",
        "kind account ticket recorded_at state reason",
        {"occasion": "notification", "next_at": "next_attempt_at"},
        {
            "subscription about journal_offset": "a notification has its whole event",
            "taken_at": "only the time of the event is shown",
        },
    ),
    "letters": _LETTERS,
    "written": OldTable("outgoing_emails", "", {"letter": "id", "occasion": "notification"}),
    "mailbox_positions": _dropped("mailbox uidvalidity uid", "bounces go to support's mailbox now"),
}

_STATUS = {
    "incidents": OldTable("incidents", "incident title impact components opened_at resolved_at"),
    "incident_updates": OldTable(
        "incident_updates", "number id incident at status text idempotency_key", {"said": "request_digest"}
    ),
    "noted": OldTable("announced", "at", {"entry": "key"}),
    "askings": OldTable(
        "subscription_requests",
        "address language components",
        {
            "asking": "request",
            "confirm_digest": "token_digest",
            "asked_at": "requested_at",
            "confirmed_as": "subscriber",
        },
    ),
    "subscribers": OldTable(
        "subscribers", "subscriber address language components confirmed_at unsubscribe_token"
    ),
    "mails": OldTable(
        "notifications",
        "id purpose body due_at",
        {"contact": "recipient"},
        {"refused": "what was refused is never tried again, and leaves the queue"},
    ),
    "hooks": OldTable(
        "webhooks",
        "hook url secret components created_at stopped idempotency_key",
        {"said": "request_digest"},
    ),
    "hook_calls": OldTable(
        "webhook_calls",
        "call hook body created_at state attempts next_attempt_at ended_at reason",
        {"entry": "announcement"},
    ),
}

OLD_TABLES = {"billing": _BILLING, "support": _SUPPORT, "notify": _NOTIFY, "status": _STATUS}
OLD_REVISIONS = {"billing": "0004", "support": "0002", "notify": "0001", "status": "0001"}
