"""Derives today's columns of the `tickets` table from the events and emails of format 1."""

from __future__ import annotations

from collections import Counter

import msgspec

from cli.format1.databases.old_database import OldDatabase, Values
from cli.format1.databases.outgoing_emails import read_threads
from garant.time import parse_instant
from services.support.mail.reading.threads import message_id_digest
from services.support.tickets.ticket_events import email_origin

_MOVED, _EMAIL = "assigned/", "mail/"


def derive_ticket_values(old: OldDatabase) -> dict[str, Values]:
    """Returns, by ticket id, the values of the columns that were added or changed since format 1."""
    rows = {row["ticket"]: row for row in old.rows("tickets", "ticket", "origin")}
    answered_at, asked_at = _read_last_emails(old)
    first_event: dict[str, int] = {}
    closed_at: dict[str, int] = {}
    for row in old.rows("ticket_facts"):
        ticket, event = row["ticket"], msgspec.json.decode(row["fact"])
        first_event.setdefault(ticket, row["sequence"])
        if event["type"] == "RequestClosed":
            closed_at[ticket] = parse_instant(event["at"])
        elif event["type"] == "RequestReopened":
            asked_at[ticket] = max(asked_at[ticket], row["said_at"])
        elif event["type"] == "FirstResponseSent":
            answered_at[ticket] = max(answered_at[ticket], parse_instant(event["at"]))
    values = {}
    for number, ticket in enumerate(sorted(rows, key=lambda one: first_event.get(one, 0)), start=1):
        origin = rows[ticket]["origin"]
        moved_to = origin.removeprefix(_MOVED) if origin.startswith(_MOVED) else None
        while origin.startswith(_MOVED):  # the new ticket took over the origin
            origin = rows[origin.removeprefix(_MOVED)]["origin"]
        # What a customer wrote in Zammad was not recorded, so such a ticket may well wait for us.
        wrote_last = answered_at[ticket] > asked_at[ticket] and not origin.startswith("zammad/")
        values[ticket] = {
            "number": number,
            "origin": email_origin(int(origin.removeprefix(_EMAIL))) if origin.startswith(_EMAIL) else origin,
            "moved_to": moved_to,
            "closed_at": closed_at.get(ticket),
            "waiting_for_customer": wrote_last,
        }
    return values


def _read_last_emails(old: OldDatabase) -> tuple[Counter[str], Counter[str]]:
    """Returns two times (ms) by ticket id: when staff last answered, and when the customer last wrote."""
    answered_at, asked_at, threads = Counter[str](), Counter[str](), read_threads(old)
    for row in old.rows("messages", "ticket", "state", "reason", "taken_at"):
        reason = row["reason"].removeprefix("released: ")
        if row["state"] in ("staff", "released") and reason.startswith("an answer"):
            answered_at[row["ticket"]] = row["taken_at"]
        elif row["state"] in ("threaded", "released") and not reason.startswith("a note"):
            asked_at[row["ticket"]] = row["taken_at"]
    for row in old.rows("letters", "purpose", "message_id", "created_at"):
        if row["purpose"] == "reply" and (ticket := threads.get(message_id_digest(row["message_id"]))):
            answered_at[ticket] = max(answered_at[ticket], row["created_at"])
    return answered_at, asked_at
