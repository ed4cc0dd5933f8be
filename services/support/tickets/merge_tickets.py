"""Merge two tickets about the same matter into one request, and preview a merge or a withdrawal.

One ticket stays, with its deadline. The other is withdrawn, and its emails, notes and work move over.
"""

from __future__ import annotations

from collections.abc import Collection
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, select, update

from garant import events
from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.tickets import LiftedMiss, WithdrawalPreview
from garant.errors import Conflict, InvalidRequest
from garant.time import Instant
from services.support.mail.reading.severity import SEVERITIES
from services.support.settings import SupportSettings
from services.support.tables import messages, outgoing_emails
from services.support.tickets.move_ticket import ASSIGNMENT, LAST_REPLY, move_texts, move_work
from services.support.tickets.participants.participant_choices import copy_choices, include_people
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.participants.recipient import find_recipient, find_requester_email
from services.support.tickets.participants.reply_recipients import address_reply
from services.support.tickets.ticket_commands import list_work
from services.support.tickets.ticket_events import follow_move, lock_ticket, record_event, update_ticket
from shared.clock import Clock

_NEVER = 2**63


def decide_merge(one: Row[Any], other: Row[Any], responses: Collection[int], now: int) -> WithdrawalPreview:
    """Decide which of two rows of `tickets` stays, with which response, and which misses are taken away.
    `responses` are the times (ms) of all responses to both tickets.

    A response counts only for a ticket that had arrived by then. If both tickets waited at once, the earlier
    deadline holds. If the first was answered before the second arrived, the second wait is a promise of its
    own, so the second ticket stays unless it has met all its deadlines. A ticket without coverage never
    replaces a covered one, whose work would stop counting.
    """
    first, second = both = sorted((one, other), key=lambda row: (row.received_at, row.number))
    answered = {
        row.ticket: min((at for at in responses if at >= row.received_at), default=_NEVER) for row in both
    }
    if _is_uncovered(first) != _is_uncovered(second):
        stays = min(both, key=_is_uncovered)
    elif answered[first.ticket] < second.received_at:
        resolved_at = second.closed_at if second.status == "closed" else _NEVER
        promises = (second.due_at, answered[second.ticket]), (second.resolution_due_at, resolved_at)
        stays = second if any(due_at and done_at > due_at for due_at, done_at in promises) else first
    else:
        stays = min(both, key=_urgency)
    goes, responded_at = first if stays is second else second, answered[stays.ticket]
    misses = _find_misses(goes, now)
    is_void = all(over_at >= stays.received_at for _, over_at in misses)
    lifted = [miss for miss, _ in misses] if is_void else []
    result, is_late = None, min(responded_at, now) > (stays.due_at or _NEVER)
    if stays.due_at:
        result = (
            ("missed" if is_late else "waiting") if responded_at == _NEVER else "late" if is_late else "met"
        )
    if stays.due_at and responded_at < (stays.responded_at or now) > stays.due_at:
        lifted.append(_lift(stays, "delay" if is_late else "response"))
    return _make_preview(
        withdrawn=goes.ticket,
        is_void=is_void,
        lifted=lifted,
        stays=stays.ticket,
        due_at=stays.due_at,
        responded_at=None if responded_at == _NEVER else responded_at,
        response=result,
    )


def preview_withdrawal(ticket: Row[Any], now: int, *, is_spam: bool) -> WithdrawalPreview | None:
    """What withdrawing a row of `tickets` does at `now` (ms), or None if it was withdrawn before."""
    if ticket.status == "withdrawn":
        return None
    lifted = [miss for miss, _ in _find_misses(ticket, now) if is_spam]
    return _make_preview(withdrawn=ticket.ticket, is_void=is_spam, lifted=lifted)


def _make_preview(**outcome: object) -> WithdrawalPreview:
    digest = sha256(WithdrawalPreview.model_validate(outcome).model_dump_json().encode()).hexdigest()[:24]
    return WithdrawalPreview.model_validate(outcome | {"digest": digest})


def _find_misses(ticket: Row[Any], now: int) -> list[tuple[LiftedMiss, int]]:
    """The deadlines that a row of `tickets` has missed by `now`, each with the end of its delay (ms)."""
    ends = {
        "response": (ticket.due_at, ticket.responded_at or now),
        "resolution": (ticket.resolution_due_at, ticket.closed_at if ticket.status == "closed" else now),
    }
    return [
        (_lift(ticket, deadline), over_at)
        for deadline, (due_at, over_at) in ends.items()
        if due_at and over_at > due_at
    ]


def _lift(ticket: Row[Any], deadline: str) -> LiftedMiss:
    credit = None if deadline == "resolution" else f"{ticket.subscription}/response/{ticket.ticket}"
    return LiftedMiss.model_validate({"ticket": ticket.ticket, "deadline": deadline, "credit": credit})


def _is_uncovered(row: Row[Any]) -> bool:
    return row.covered is False and not row.without_support


def _urgency(row: Row[Any]) -> tuple[int, int]:
    return row.due_at or _NEVER, (row.status == "open" and row.resolution_due_at) or _NEVER


def check_previewed(preview: WithdrawalPreview | None, previewed: str | None) -> None:
    """Raises Conflict if `previewed` is the digest of an earlier preview with another outcome."""
    if preview is not None and previewed not in (None, preview.digest):
        raise Conflict("the outcome has changed since your preview: look at it again")


def preview_merge(connection: Connection, ticket: str, other: str, now: int) -> WithdrawalPreview | None:
    """Lock both tickets, and return what merging them does at `now` (ms), or None if they are one already.
    Raises InvalidRequest if they cannot be merged, and Conflict if a deadline has not been calculated yet."""
    if ticket == other:
        raise InvalidRequest(f"ticket {ticket} cannot be merged with itself")
    first, second = rows = [lock_ticket(connection, one) for one in sorted((ticket, other))]
    if follow_move(connection, ticket) == follow_move(connection, other):
        return None
    for row in rows:
        if row.status == "withdrawn":
            now_in = f", and is now {follow_move(connection, row.ticket)}" if row.moved_to else ""
            raise InvalidRequest(f"ticket {row.ticket} was withdrawn{now_in}")
        if row.responded_at is None and row.covered is None:
            raise Conflict(
                f"the deadline of ticket {row.ticket} has not been calculated yet: try again in a moment"
            )
    if first.account != second.account:
        raise InvalidRequest(
            f"ticket {second.ticket} belongs to account {second.account}, not to {first.account}: move it "
            "there first"
        )
    if first.account == NO_CUSTOMER:
        raise InvalidRequest(
            f"tickets {first.ticket} and {second.ticket} may belong to different customers: assign "
            "them to one first"
        )
    _find_common_kind(connection, first, second)  # the preview must refuse what the merge would refuse
    return decide_merge(first, second, _list_responses(connection, first, second), now)


def _list_responses(connection: Connection, *rows: Row[Any]) -> set[int]:
    """The times (ms) of all responses to the tickets. Emails are read too, because releases up to 0.6 stored
    the time of the first response only."""
    m, o, ids = messages.c, outgoing_emails.c, [row.ticket for row in rows]
    return {
        *(at for row in rows for at in (row.responded_at, *(row.other_responses or ())) if at),
        *connection.scalars(select(m.received_at).where(m.ticket.in_(ids), m.state == "staff", ~m.is_note)),
        *connection.scalars(select(o.created_at).where(o.ticket.in_(ids), o.purpose == "reply")),
    }


def merge_tickets(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    other: str,
    clock: Clock,
    previewed: str | None = None,
) -> tuple[str, bool]:
    """Merge two tickets of one customer. Returns the id of the ticket that stays, and False if they were
    merged before. Raises the errors of `preview_merge` and `check_previewed`."""
    now = clock()
    if (merge := preview_merge(connection, ticket, other, now)) is None:
        return follow_move(connection, ticket), False
    check_previewed(merge, previewed)
    goes = lock_ticket(connection, merge.withdrawn)
    stays = lock_ticket(connection, other if goes.ticket == ticket else ticket)
    ids, kind = (stays.account, stays.ticket), _find_common_kind(connection, stays, goes)
    # Classify first, so that the work never stops counting towards the quota and no warning is repeated.
    record_event(connection, events.TicketClassified(*ids, kind, now), clock)
    if goes.status == "open":
        record_event(connection, events.TicketReopened(*ids, now), clock)
    if merge.responded_at is not None:
        record_event(connection, events.FirstResponseSent(*ids, Instant(merge.responded_at)), clock)
    withdrawal = events.TicketWithdrawn(goes.account, goes.ticket, now, stays.ticket, merge.is_void)
    record_event(connection, withdrawal, clock)
    # While only the remaining ticket waits for a response, the other's severity must not shorten that wait.
    is_same_wait = merge.responded_at is not None or goes.responded_at is None
    if (
        goes.status == "open"
        and is_same_wait
        and SEVERITIES.index(goes.severity) < SEVERITIES.index(stays.severity)
    ):
        record_event(connection, events.SeverityChanged(*ids, goes.severity, now), clock)
    # Work from before a change of subscription counts in the other ticket only after the withdrawal.
    move_work(connection, goes, stays.ticket, clock)
    join_threads(connection, settings, stays, goes)
    return stays.ticket, True


def join_threads(connection: Connection, settings: SupportSettings, stays: Row[Any], goes: Row[Any]) -> None:
    """Do the parts of a merge that events do not record: move the texts and people of `goes` to `stays`."""
    has_recipient = find_recipient(connection, stays) is not None
    waiting: list[str] = []
    for row in (stays, goes):  # the people of both requests wait for the next reply
        people = address_reply(connection, row, read_participants(connection, settings, row))
        first = [people.recipient.address] if people.recipient else []
        waiting += [*first, *people.copies]
    c = messages.c
    its_own = (c.ticket == goes.ticket) & c.state.in_(("opened", "released"))
    # The opening email becomes a reply, so that it can be split off again. Staff have already heard of it.
    connection.execute(update(messages).where(its_own).values(state="joined", is_news=False))
    move_texts(connection, goes, stays.ticket)
    copy_choices(connection, goes.ticket, stays.ticket)
    include_people(connection, stays.ticket, waiting)
    waits_for_us = any(one.status == "open" and not one.waiting_for_customer for one in (stays, goes))
    values: dict[str, Any] = {"waiting_for_customer": not waits_for_us, "remind_at": None}
    values["other_responses"] = sorted(_list_responses(connection, stays, goes))  # for the next merge
    followed = goes if goes.reply_problem or not stays.last_reply else stays
    values |= {column: getattr(followed, column) for column in LAST_REPLY}
    if not has_recipient:
        email = find_requester_email(connection, goes)
        opener = (stays.contact or "") if stays.first_contact is None else stays.first_contact
        values |= {"contact": goes.contact, "requester_email": email.message if email else 0}
        values |= {"first_contact": opener, "language": goes.language}
    if stays.assignee is None:
        values |= {column: getattr(goes, column) for column in ASSIGNMENT}
    update_ticket(connection, stays.ticket, **values)


def _find_common_kind(connection: Connection, stays: Row[Any], goes: Row[Any]) -> events.TicketKind:
    """The kind for the merged ticket. A ticket with logged work decides, because the kind determines whether
    work uses the quota. Raises InvalidRequest if both tickets have work and are classified differently."""
    classified = [row for row in (stays, goes) if row.kind != "unclassified"]
    worked = [
        row for row in classified if any(one.minutes for one in list_work(connection, row.ticket).values())
    ]
    if len({row.kind for row in worked}) > 1:
        raise InvalidRequest(
            f"both tickets have work, and {stays.ticket} is {stays.kind}, {goes.ticket} {goes.kind}: give "
            "them the same kind first"
        )
    kind: events.TicketKind = next((row.kind for row in (*worked, *classified)), "unclassified")
    return kind
