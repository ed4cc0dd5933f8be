"""Converts the databases of support and notify, which are one service today."""

from __future__ import annotations

from collections.abc import Mapping
from typing import get_args

from cli.format1.converted_history import ConvertedHistory
from cli.format1.databases.new_database import NewDatabase, convert_stored_event
from cli.format1.databases.old_database import OldDatabase, Values
from cli.format1.databases.outgoing_emails import convert_notifications, convert_ticket_emails
from cli.format1.databases.positions import merge_positions
from cli.format1.databases.tickets import derive_ticket_values
from services.support.mail.reading.automatic_email import AutomaticKind
from services.support.tables import ERASED
from services.support.tickets.full_text import index_ticket
from shared.topics import TICKET_EVENTS

_COUNTERS = {"ticket.facts": TICKET_EVENTS.name}
_MESSAGE_STATES = {"threaded": "joined", "own": "sent-by-us"}


def convert_support(sources: Mapping[str, OldDatabase], new: NewDatabase, history: ConvertedHistory) -> None:
    old, notify = sources["support"], sources["notify"]
    tickets, positions = derive_ticket_values(old), merge_positions(old, notify)
    counters = {_COUNTERS.get(row["name"], row["name"]): row["last"] for row in old.rows("counters")}
    # Today every ticket uses up a number, even if its id was chosen by the caller.
    counters["tickets"] = max(counters.get("tickets", 0), len(tickets))
    new.insert("counters", ({"name": name, "last": last} for name, last in counters.items()))
    new.copy(notify, "began", lambda _: {"name": "notifications.begin"})
    new.insert("positions", ({"partition": name, "offset": offset} for name, offset in positions.items()))
    for table in ("contacts", "addresses", "subscriptions", "quotas", "mailbox_positions"):
        new.copy(old, table)
    new.copy(old, "tickets", lambda row: tickets[row["ticket"]])
    new.copy(old, "ticket_facts", convert_stored_event)
    new.copy(old, "messages", _convert_message)
    for table in ("outbox", "work_entries", "raw_messages", "thread_ids", "zammad_tickets"):
        new.copy(old, table)
    without_content = old.query("SELECT message FROM messages EXCEPT SELECT message FROM raw_messages")
    new.insert("raw_messages", ({"message": row.message} for row in without_content))
    convert_ticket_emails(old, new)
    convert_notifications(notify, new, history, positions)
    new.migrate()
    for ticket in tickets:
        index_ticket(new.connection, ticket)


def _convert_message(row: Values) -> Values:
    state, reason = row["state"], row["reason"]
    kind = reason.partition(" ")[0] if state == "automatic" else state  # "auto-reply (Auto-Submitted)"
    return {
        "state": _MESSAGE_STATES.get(state, state),
        "reason": ERASED if reason == "forgotten" and row["text"] is None else reason,
        "automatic": kind if kind in get_args(AutomaticKind) else None,
        # Format 1 did not record when. Without a time, the sender would count as verified by our server.
        "decided_at": row["ingested_at"] if state in ("released", "discarded") else None,
    }
