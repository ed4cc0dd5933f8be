"""The work list of staff: what is due next, what is left of each quota, and what waits for a person."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, case, func, or_, select

from garant.client.support.outbox import ListedEmail
from garant.client.support.ticket_groups import group_tickets
from garant.client.support.tickets import Ticket
from garant.client.support.worklist import OpenTickets, TicketGroup, UnclassifiedWork, Worklist
from services.support.mail.sending.outbox import UNDELIVERED
from services.support.tables import messages, outgoing_emails, subscriptions, tickets, work_entries
from services.support.tickets.participants.recipient import BY_CUSTOMER, find_recipient
from services.support.tickets.reminders import is_set_aside
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.plans import is_always_promised
from services.support.tickets.subscriptions.remaining_quota import list_remaining_quotas, read_quota_promises
from services.support.tickets.subscriptions.successors import read_successors
from services.support.tickets.ticket_events import is_from_help_desk
from services.support.tickets.ticket_queries import TicketRow, ticket_at
from services.support.tickets.undelivered_replies import WAITS_FOR_CUSTOMER, is_stuck
from services.support.tickets.viewers import list_viewers
from shared.calendar import local_date

LIST_LENGTH = 200
"""The maximum length of each list in the work list. The counts beside the lists include everything."""

_UNANSWERED = (tickets.c.status == "open") & tickets.c.responded_at.is_(None)
_ANSWERED = (tickets.c.status == "open") & tickets.c.responded_at.is_not(None)
_WITHOUT_DEADLINE = (
    (tickets.c.deadline_revision == 0) & tickets.c.covered.is_(None) & (tickets.c.status != "withdrawn")
)
_UNDELIVERED = outgoing_emails.c.state.in_(UNDELIVERED) & outgoing_emails.c.account.is_not(None)


def read_open_tickets(connection: Connection, now: int) -> OpenTickets:
    """The open tickets at `now` (ms), except those that are set aside. Unanswered and answered tickets are
    listed separately. Each list begins with the tickets that are overdue or at risk. The other unanswered
    tickets follow in the order of their deadlines."""
    (waiting, answered), in_view = _read_open_rows(connection, now), ~is_set_aside(now)
    return OpenTickets(
        now=now,
        waiting=[ticket_at(row, now) for row in waiting],
        waiting_count=_count(connection, tickets.c.received_at, _UNANSWERED & in_view)[0],
        answered=[ticket_at(row, now) for row in answered],
        answered_count=_count(connection, tickets.c.received_at, _ANSWERED & in_view)[0],
    )


def read_ticket_groups(
    connection: Connection, now: int, person: str | None, limit: int
) -> dict[str, TicketGroup]:
    """The count and the first `limit` open tickets of each group that `group_tickets` forms."""
    return {
        name: TicketGroup(first=[ticket_at(one.row, now) for one in group[:limit]], count=len(group))
        for name, group in _group_open_rows(connection, now, person).items()
    }


def find_next_ticket(connection: Connection, now: int, person: str | None, after: str) -> Ticket | None:
    """The most pressing ticket, other than `after`, that needs a reply from `person`. It skips tickets that a
    colleague is assigned to or is looking at, so that two people are not sent to the same ticket."""
    for group in _group_open_rows(connection, now, person).values():
        for row in (one.row for one in group if one.assignee in (None, person)):
            if row.ticket == after or is_from_help_desk(row.origin) or not _needs_reply(connection, row):
                continue
            is_free = all(one.person == person for one in list_viewers(connection, row.ticket, now))
            # A ticket without a recipient cannot be answered, so it would come up again and again.
            if is_free and find_recipient(connection, row):
                return ticket_at(row, now)
    return None


def _needs_reply(connection: Connection, ticket: Row[Any]) -> bool:
    """Whether the customer wrote last, or our reply failed. A ticket that staff only keep open for more work
    needs no reply."""
    if ticket.reply_problem == "failed":
        return True
    if ticket.responded_at is None or ticket.waiting_for_customer:
        return ticket.responded_at is None
    m, c = messages.c, outgoing_emails.c
    received = select(func.max(func.coalesce(m.decided_at, m.ingested_at)))
    received = received.where(m.ticket == ticket.ticket, ~m.is_note)
    replied = select(func.max(c.created_at)).where(c.ticket == ticket.ticket, c.purpose == "reply")
    queries = (received.where(m.state.in_(BY_CUSTOMER)), received.where(m.state == "staff"), replied)
    by_customer, *by_staff = (connection.scalar(query) or 0 for query in queries)
    return bool(by_customer > max(ticket.responded_at, *by_staff))


def _group_open_rows(connection: Connection, now: int, person: str | None) -> dict[str, list[TicketRow]]:
    waiting, answered = ([TicketRow(row, now) for row in rows] for rows in _read_open_rows(connection, now))
    return group_tickets(waiting, answered, person)


def _read_open_rows(connection: Connection, now: int) -> tuple[Sequence[Row[Any]], Sequence[Row[Any]]]:
    """The rows of the open tickets in two lists, most urgent first: the unanswered and the answered."""
    at_risk = or_(
        tickets.c.response.in_(("at-risk", "missed")), tickets.c.at_risk_at <= now, tickets.c.due_at < now
    )
    resolution_urgent = case((tickets.c.resolution_at_risk_at <= now, 0), else_=1)
    resolution_due = tickets.c.resolution_due_at.nulls_last()
    urgent_first = case((tickets.c.due_at.is_not(None) & at_risk, 0), else_=resolution_urgent)
    due_first = (urgent_first, tickets.c.due_at.is_(None), tickets.c.due_at, resolution_due)
    answered_first = (resolution_urgent, WAITS_FOR_CUSTOMER, resolution_due)
    in_view = ~is_set_aside(now)
    waiting = _list(connection, _UNANSWERED & in_view, *due_first)
    return waiting, _list(connection, _ANSWERED & in_view, *answered_first)


def _is_undelivered(now: int) -> ColumnElement[bool]:
    """The SQL criterion for emails that were not delivered, and for replies that are stuck in the outbox. A
    reply counts as a response once it is written, so staff must learn if it is stuck."""
    return _UNDELIVERED | is_stuck(now)


def read_undelivered(connection: Connection, now: int = 0) -> list[ListedEmail]:
    """Our undelivered emails, and replies that are stuck at `now` (ms), the newest first. Emails without an
    account, such as those to subscribers of the status page, are left out: staff need not act on them."""
    query = select(*(outgoing_emails.c[name] for name in ListedEmail.model_fields)).where(
        _is_undelivered(now)
    )
    rows = connection.execute(query.order_by(outgoing_emails.c.created_at.desc()).limit(LIST_LENGTH))
    return [ListedEmail.model_validate(row, from_attributes=True) for row in rows]


def read_worklist(connection: Connection, now: int) -> Worklist:
    """Return the staff's work list as of `now` (ms)."""
    unclassified = _unclassified_work(connection)
    in_quarantine = messages.c.state == "quarantined"
    from_machines = in_quarantine & messages.c.automatic.is_not(None)
    quarantined, quarantined_since = _count(connection, messages.c.received_at, in_quarantine)
    without_deadline, without_deadline_since = _count(connection, tickets.c.received_at, _WITHOUT_DEADLINE)
    return Worklist(
        **dict(read_open_tickets(connection, now)),
        quotas=list_remaining_quotas(connection, now, limit=LIST_LENGTH),
        unclassified=[
            UnclassifiedWork.model_validate(row, from_attributes=True) for row in unclassified[:LIST_LENGTH]
        ],
        unclassified_count=len(unclassified),
        unclassified_minutes=sum(one.minutes for one in unclassified),
        quarantined=quarantined,
        quarantined_automatic=_count(connection, messages.c.received_at, from_machines)[0],
        quarantined_since=quarantined_since,
        without_deadline=without_deadline,
        without_deadline_since=without_deadline_since,
        emails=read_undelivered(connection, now),
        emails_count=_count(connection, outgoing_emails.c.created_at, _is_undelivered(now))[0],
    )


def _list(
    connection: Connection, criterion: ColumnElement[bool], *order: ColumnElement[Any]
) -> Sequence[Row[Any]]:
    query = select(tickets).where(criterion).order_by(*order, tickets.c.received_at, tickets.c.ticket)
    return connection.execute(query.limit(LIST_LENGTH)).all()


def _count(
    connection: Connection, since: ColumnElement[int], criterion: ColumnElement[bool]
) -> tuple[int, int | None]:
    """The number of rows that match `criterion`, and their earliest `since` (ms) or None."""
    count, oldest = connection.execute(select(func.count(), func.min(since)).where(criterion)).one()
    return int(count), None if oldest is None else int(oldest)


def _unclassified_work(connection: Connection) -> Sequence[Any]:
    """Tickets of kind "unclassified" with logged work, most minutes first, if a support quota applies."""
    minutes = func.sum(work_entries.c.minutes).label("minutes")
    columns = tickets.c["ticket", "account", "subject", "status", "subscription"]
    first, last = func.min(work_entries.c.at).label("first"), func.max(work_entries.c.at).label("last")
    rows = connection.execute(
        select(*columns, minutes, first, last)
        .join(work_entries, work_entries.c.ticket == tickets.c.ticket)
        .where(tickets.c.kind == "unclassified")
        .group_by(*columns)
        .having(minutes > 0)
        .order_by(minutes.desc(), tickets.c.ticket)
    ).all()
    versions = accepted_terms(connection)
    if is_always_promised(versions, "quota"):
        return rows
    theirs = subscriptions.c.account.in_(select(tickets.c.account).where(tickets.c.kind == "unclassified"))
    follow, has_quota = read_successors(connection, theirs), read_quota_promises(connection, theirs)
    return [
        row
        for row in rows
        if any(
            has_quota(follow(row.subscription, day), day)
            for day in (local_date(at, versions.zone) for at in (row.first, row.last))
        )
    ]
