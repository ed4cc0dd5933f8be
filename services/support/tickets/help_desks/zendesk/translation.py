"""Translates a Zendesk ticket and its audits, which are its whole history, into a `DeskTicket`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from services.support.mail.reading.severity import SEVERITIES
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.classification import RANKED_KINDS, choose_value, read_tags
from services.support.tickets.help_desks.desk_ticket import DeskTicket, DeskWork
from services.support.tickets.help_desks.zendesk.authors import TicketAuthors
from services.support.tickets.help_desks.zendesk.payload import (
    Audit,
    AuditEvent,
    ConversationEvent,
    Via,
    ZendeskTicket,
    ZendeskUser,
)

COMMENTS = ("Comment", "VoiceComment", "FacebookComment")
_SECONDS = re.compile(r"[0-9]{1,7}")


class _Message(Struct, frozen=True):
    """A message in a ticket. `side` is "user", "agent", or "note" for an agent's text that is not a response.
    If the author's role is only a guess, `other_side` is the other possible side; otherwise it is empty."""

    at: int
    author: str
    side: str
    other_side: str


def to_ms(moment: datetime) -> int:
    return int(moment.timestamp() * 1_000)


def identify_ticket(ticket: ZendeskTicket) -> DeskTicket:
    """Returns a DeskTicket without history. Its id includes the creation time, since every Zendesk account
    numbers its tickets from 1."""
    return DeskTicket(
        desk="zendesk",
        id=f"{ticket.id}-{to_ms(ticket.created_at)}",
        number=str(ticket.id),
        updated_at=to_ms(ticket.updated_at),
        subject=" ".join((ticket.subject or "").replace("\0", " ").split()),
        is_deleted=ticket.status == "deleted",
    )


def translate_ticket(
    settings: SupportSettings,
    ticket: ZendeskTicket,
    audits: list[Audit],
    conversation: list[ConversationEvent],
    users: Mapping[int | None, ZendeskUser],
    time_field: int | None,
) -> DeskTicket:
    """Builds a DeskTicket, except its organization. `time_field` is the field with the total time (s)."""
    audits = sorted({one.id: one for one in audits}.values(), key=lambda one: (one.created_at, one.id))
    result, created_at = identify_ticket(ticket), to_ms(ticket.created_at)
    escalated_at, ai_agents = _find_escalation(audits)
    bots = {*map(str, settings.zendesk_bot_users), *ai_agents, "-1"}  # -1 is Zendesk itself
    messages = [one for one in _list_messages(ticket, audits, conversation, users) if one.author not in bots]
    if ticket.support_type == "ai_agent":  # no person has been asked yet
        messages = []
    start = max(created_at, escalated_at)
    asked, responses = _split_messages(messages, start)
    # A doubt matters only if the other reading has another time of receipt or of the first response.
    swapped = [replace(one, side=one.other_side or one.side) for one in messages]
    is_uncertain = [one[:1] for one in _split_messages(swapped, start)] != [asked[:1], responses[:1]]
    for at, fields in _list_states(ticket, audits):
        tags = [tag.replace("_", ":", 1) for tag in _split_tags(fields["tags"])]
        severity, severity_is_clear = choose_value(read_tags(tags, "severity"), SEVERITIES)
        kind, kind_is_clear = choose_value(read_tags(tags, "kind"), RANKED_KINDS)
        severity = severity or settings.zendesk_severities.get(fields["priority"], settings.default_severity)
        result.severities.append((at, severity))
        result.kinds.append((at, kind or "unclassified"))
        result.closings.append((at, fields["status"] in ("solved", "closed")))
        result.problems[:] = [] if severity_is_clear and kind_is_clear else ["tags"]
    work, is_readable = _read_work(ticket, audits, time_field)
    requester = users.get(ticket.requester_id)
    return replace(
        result,
        updated_at=result.closings[-1][0],
        received_at=min(asked, default=None),
        email=requester.email if requester else None,
        responses=responses,
        unanswered_at=max(asked) if max(asked, default=0) > max(responses, default=0) else None,
        # A vendor who has no kinds in Zendesk sets them in Garant.
        kinds=result.kinds if any(kind != "unclassified" for _, kind in result.kinds) else [],
        work=work,
        problems=result.problems + ([] if is_readable else ["time"]),
        is_uncertain=is_uncertain,
    )


def _find_escalation(audits: list[Audit]) -> tuple[int, set[str]]:
    """Returns when (ms) an AI agent escalated the ticket to people (0 if never), and the AI agent's user
    ids. An escalation shows as a change of status from open back to new, which nothing else causes."""
    for audit in audits:
        if any((one.previous_value, one.value) == ("open", "new") for one in _changes(audit, "status")):
            before = [one.previous_value for one in _changes(audit, "assignee_id")]
            return to_ms(audit.created_at), {str(one) for one in before if one}
    return 0, set()


def _split_messages(messages: list[_Message], start: int) -> tuple[list[int], list[int]]:
    """Returns two sorted lists of times (ms): the customer's messages, and the agents' responses. `start` is
    when the ticket was created, or escalated by a bot. An earlier customer's message counts as written at
    `start`. An agent's message before the customer's first message is not a response."""
    asked = sorted(max(one.at, start) for one in messages if one.side == "user")
    return asked, sorted(one.at for one in messages if one.side == "agent" and asked and one.at >= asked[0])


def _list_messages(
    ticket: ZendeskTicket,
    audits: list[Audit],
    conversation: list[ConversationEvent],
    users: Mapping[int | None, ZendeskUser],
) -> Iterator[_Message]:
    """Comments and messages, except the comments that rules and merges write in an agent's name."""
    authors = TicketAuthors(ticket, audits, users)
    for audit in audits:
        tags = [_split_tags(one.value) for one in _changes(audit, "tags") if one.type == "Change"]
        is_merge = any("closed_by_merge" in one for one in tags) and any(
            one.value == "closed" for one in _changes(audit, "status")
        )
        for event in audit.events:
            via = event.via or audit.via or Via()
            if event.type not in COMMENTS or is_merge or via.relation == "merge" or via.channel == "rule":
                continue
            side, is_certain = authors.judge(event.author_id, audit.created_at, event)
            as_agent = "agent" if event.public and via.channel != "chat_transcript" else "note"
            side, other = (as_agent, "user") if side == "agent" else ("user", as_agent)
            yield _Message(to_ms(audit.created_at), str(event.author_id), side, "" if is_certain else other)
    for one in conversation:
        kind = one.author.get("type")
        if one.type != "Messaging::ConversationMessage" or kind in ("bot", "system", "business"):
            continue
        side, is_certain = "agent" if kind == "agent" else "user", kind == "agent"
        # Zendesk documents "user", but real accounts are reported to send "end-user".
        if kind in ("user", "end-user"):
            side, is_certain = authors.judge(one.author_id, one.created_at)
        other = "user" if side == "agent" else "agent"
        yield _Message(to_ms(one.created_at), str(one.author_id), side, "" if is_certain else other)


def _list_states(ticket: ZendeskTicket, audits: list[Audit]) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yields the time (ms) of each audit, with the ticket's status, priority and tags after that audit. If
    the ticket was updated after its last audit, its current values follow."""
    now = {"status": ticket.status, "priority": ticket.priority, "tags": ticket.tags}
    changes = [(audit, name, event) for audit in audits for name in now for event in _changes(audit, name)]
    fields = now | {name: event.previous_value for _, name, event in reversed(changes)}
    for audit in audits:
        fields = fields | {name: event.value for name in now for event in _changes(audit, name)}
        yield to_ms(audit.created_at), fields
    if not audits or ticket.updated_at > audits[-1].created_at:
        yield to_ms(ticket.updated_at), now


def _read_work(ticket: ZendeskTicket, audits: list[Audit], field: int | None) -> tuple[list[DeskWork], bool]:
    """Returns the ticket's work entries, and whether all reported times were numbers.

    Zendesk reports only a ticket's total time. Each increase is logged as work, and a decrease is taken off
    the most recent work. Only totals are rounded, so that many short updates add up.
    """
    totals: dict[int, DeskWork] = {}
    inherited, is_readable = 0, True
    for audit in audits:
        for event in _changes(audit, str(field)) if field else []:
            if not _SECONDS.fullmatch(text := str(event.value or 0)):
                is_readable = False
                continue
            if event.type == "Create" and ticket.via and ticket.via.relation == "follow_up":
                inherited = int(text)  # a follow-up begins with a copy of the closed ticket's fields
            elif int(text) < inherited:
                inherited = 0
            total = (int(text) - inherited + 30) // 60
            totals = {id: replace(one, minutes=min(one.minutes, total)) for id, one in totals.items()}
            totals[audit.id] = DeskWork(audit.id, total, to_ms(audit.created_at))
    pairs = zip(totals.values(), [0, *(one.minutes for one in totals.values())], strict=False)
    return [replace(one, minutes=one.minutes - before) for one, before in pairs], is_readable


def _changes(audit: Audit, field: str) -> list[AuditEvent]:
    return [one for one in audit.events if one.type in ("Create", "Change") and str(one.field_name) == field]


def _split_tags(tags: object) -> list[str]:
    return [str(one) for one in tags] if isinstance(tags, list) else str(tags or "").split()
