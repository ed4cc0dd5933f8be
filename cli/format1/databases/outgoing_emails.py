"""Moves the emails of the old support and notify services into one outbox, with their notifications.

Emails keep their ids, and notifications get the ids that support would give them, so none is written twice.
"""

from __future__ import annotations

from collections.abc import Iterator

from cli.format1.converted_history import ConvertedHistory
from cli.format1.databases.history import read_events
from cli.format1.databases.new_database import NewDatabase
from cli.format1.databases.old_database import OldDatabase, Values
from cli.format1.databases.positions import is_handled
from garant import events
from garant.events.codec import decode_emitted_event, encode
from services.support.mail.reading.threads import message_id_digest
from services.support.mail.sending.outbox import make_id
from services.support.tables import ERASED, PENDING
from shared.topics import DEADLINES, NOTICES, QUOTA

IN_DOUBT = "interrupted before the upgrade: it may have arrived. Check the relay's log before you resend it"
_NOTIFICATION_STATES = {
    "open": "pending",
    "no address": "no-recipient",
    "written": "written",
    "overtaken": "cancelled",
    "history": "cancelled",
}


def read_threads(support: OldDatabase) -> dict[str, str]:
    """Returns the ticket of each email, by the digest of its Message-ID."""
    return {row["digest"]: row["ticket"] for row in support.rows("thread_ids")}


def convert_ticket_emails(support: OldDatabase, new: NewDatabase) -> None:
    tickets = {row["ticket"]: row for row in support.rows("tickets", "ticket", "account")}
    links = {digest: tickets[ticket] for digest, ticket in read_threads(support).items()}
    emails = (one | links.get(message_id_digest(one["message_id"]), {}) for one in _read_emails(support))
    new.insert("outgoing_emails", emails)


def convert_notifications(
    notify: OldDatabase, new: NewDatabase, history: ConvertedHistory, positions: dict[str, int]
) -> None:
    """Copies notify's notifications and emails. `positions` are where support resumes reading the topics."""
    occasions = {row["occasion"]: notify.rename("occasions", row) for row in notify.rows("occasions")}
    notifications: dict[str, Values] = {}
    new_ids: dict[str, str] = {}
    for topic in (DEADLINES, QUOTA, NOTICES):
        for event in read_events(history, topic, decode_emitted_event):
            if (occasion := _name_occasion(event)) not in occasions:
                continue
            state = _NOTIFICATION_STATES[occasions[occasion]["state"]]
            if state in PENDING and not is_handled(positions, topic, event.journal):
                # Support will record the notification when it reads the event. Only then does it have the
                # figures for the email.
                continue
            # Notify had one occasion for all thresholds that an entry crossed. Its email is about the last.
            id = f"{occasion}/{event.percent}" if isinstance(event, events.QuotaWarned) else occasion
            changes = {"notification": id, "state": state, "event": encode(event).decode()}
            notifications[id], new_ids[occasion] = occasions[occasion] | changes, id
    new.insert("notifications", notifications.values())
    links = {
        letter: {"notification": new_ids.get(occasion), "account": occasions[occasion]["account"]}
        for letter, occasion in notify.query("SELECT letter, occasion FROM written")
    }
    new.insert("outgoing_emails", (one | links.get(one["id"], {}) for one in _read_emails(notify)))


def _name_occasion(event: events.EmittedEvent) -> str:
    """Returns the id that the old `notify` service gave `event`, or "" for a kind that caused no email."""
    match event:
        case events.QuotaWarned() if not isinstance(event, events.QuotaRestored):
            entry = event.journal.partition, event.journal.offset
            return make_id("quota", event.subscription, event.year_starts_on, *entry)
        case events.ResponseAtRisk():
            return make_id("at-risk", event.ticket, event.due_at)
        case events.ResponseMissed():
            return make_id("missed", event.ticket, event.due_at)
        case events.TermsNoticeDue():
            return make_id("terms", event.version, event.account)
    return ""


def _read_emails(old: OldDatabase) -> Iterator[Values]:
    for row in old.rows("letters"):
        if row["purpose"] == "marker":  # an email to our own address, to test the relay
            continue
        email = old.rename("letters", row) | dict.fromkeys(("ticket", "account", "notification"))
        if row["state"] in ("sending", "doubtful", "forgotten"):
            # A refused email is on the work list, where staff send it again or give it up.
            state = "cancelled" if row["data"] is None else "refused"
            email |= {"state": state, "next_attempt_at": None, "reason": IN_DOUBT}
        if row["recipient"] is None:  # notify kept the relay's answer, which may name the address
            email["reason"] = ERASED
        yield email
