"""After a database restore, books the events that were recovered from the topic billing.credits.

The restored database may also lack an event's credit, until the credit arrives again from sla.credits. Such
an event waits, and is then booked in the same transaction as its credit. The other events are booked at
startup, before the instance serves requests. So the instance never shows a paid credit as open, or a released
credit as held. This module publishes no events.
"""

from __future__ import annotations

from datetime import date
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select, delete, func, insert, select, true

from garant.client.billing.credits import RESTORED_REASON
from garant.events import CreditApproved, CreditDecision, CreditSettled
from garant.events.billing import SettledBy
from garant.events.codec import decode_billing_event
from garant.time import Instant
from services.billing.credits.balances import DECLINE, OWED, PRICE
from services.billing.credits.claims.coverage import hold_revision
from services.billing.credits.holds.owed import OwedCredit, mark_owed
from services.billing.credits.purposes import CREDIT_NOTE, OFFSET_NOTE, RESTORED, Purpose
from services.billing.credits.restated import is_restated
from services.billing.credits.write_offs.declines import book_decline, end_increase_hold, end_review
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import (
    claim_holds,
    claims,
    credit_events,
    credit_restrictions,
    credit_reviews,
    credit_transfers,
    ledger_entries,
    limit_checks,
    releases,
    unbooked_events,
)
from shared.calendar import local_date
from shared.database import insert_missing
from shared.terms.credit_periods import split_credit_id

_OFFSET = "offset/"
_DOCUMENT_LENGTH = 200

_reversals = ledger_entries.alias("reversals")
STANDING_DEDUCTIONS: Select[Any] = (
    select(ledger_entries)
    .outerjoin(_reversals, _reversals.c.reverses == ledger_entries.c.sequence)
    .where(ledger_entries.c.kind == "deduction", _reversals.c.sequence.is_(None))
)
"""The query for the ledger's deductions that have not been reversed."""


def book_restored_events(
    connection: Connection, subscription: str, credit: str, until: int | None = None
) -> bool:
    """Books the recovered events of one credit into the ledger. An event keeps waiting if the ledger still
    lacks its credit or revision, or if it was recorded after `until` (ms).

    Returns whether the events approve the credit's last revision. The caller must hold the lock of the
    subscription.
    """
    c = unbooked_events.c
    waiting = connection.execute(
        select(c.sequence, c.settled_by, *credit_events.c["recorded_at", "event", "author"])
        .join_from(unbooked_events, credit_events)
        .where(c.subscription == subscription, c.credit == credit)
        .where(true() if until is None else credit_events.c.recorded_at <= until)
        .order_by(c.sequence)
    ).all()
    if not waiting:
        return False
    entry = ledger_entries.c
    last_revision = select(func.max(entry.revision)).where(*_of_credit(subscription, credit))
    revision = connection.execute(last_revision).scalar() or 0
    if not revision and split_credit(credit)[0] != PRICE:
        return False
    events = [decode_billing_event(row.event.encode()) for row in waiting]
    for row, event in zip(waiting, events, strict=True):
        restore_decline(connection, event, row.sequence)
    is_ahead = any(isinstance(one, CreditApproved) and one.revision > revision for one in events)
    if is_ahead and is_restated(connection, credit):
        return False  # the database has lost a revision that staff booked, and only staff can book it again
    is_approved = False
    for row, event in zip(waiting, events, strict=True):
        if isinstance(event, CreditApproved):
            author = None if event.decision else row.author  # a decision is neither a release nor a claim
            if event.amount > 0:  # a decrease is published even while the credit is held
                _release(connection, event, row.sequence, row.recorded_at, author)
                is_approved = is_approved or event.revision >= revision
            if event.revision > revision:
                continue  # a limit may hold the revisions that are still to come
            if event.decision and event.decision.kind == "claim":
                hold_revision(connection, credit, event.revision)
                _claim(connection, event, row.recorded_at, event.decision.author, event.decision)
            elif event.decision and event.decision.kind == OWED:
                _confirm_owed(connection, event, event.decision)
            elif event.amount:  # otherwise the event only records a decision
                _claim(connection, event, row.recorded_at, author)
        else:
            _settle(connection, event, row.settled_by, row.sequence, row.recorded_at, row.author)
        connection.execute(delete(unbooked_events).where(c.sequence == row.sequence))
    return is_approved


def restore_decline(connection: Connection, event: CreditApproved | CreditSettled, sequence: int) -> None:
    """If a recovered `event` declines a credit that the ledger has, books the decline. This need not wait for
    the revision that was declined: until it arrives, the credit counts as incomplete, and is not paid."""
    if isinstance(event, CreditApproved) and event.decision and event.decision.kind == DECLINE:
        last = select(func.max(ledger_entries.c.revision)).filter_by(credit=event.credit)
        if revision := connection.scalar(last):
            book_decline(connection, event, event.decision, sequence)
            if event.decision.author and event.revision >= revision:
                end_increase_hold(connection, event.credit)


def split_credit(credit: str) -> tuple[str, str]:
    """Returns the cause and the period (or ticket) from a credit's id: "S-1/uptime/2026-11" gives ("uptime",
    "2026-11")."""
    return split_credit_id(credit)[1:]


def find_voided_deduction(connection: Connection, event: CreditSettled) -> Row[Any] | None:
    """Returns the ledger's deduction that `event` reverses because its invoice was voided. Returns None if
    the ledger has no such deduction, for example because the database has lost the invoice."""
    c = ledger_entries.c
    of_invoice = c.invoice == event.document, c.amount == event.amount
    query = STANDING_DEDUCTIONS.where(*_of_credit(event.subscription, event.credit), *of_invoice)
    return connection.execute(query).one_or_none()


def _of_credit(subscription: str, credit: str) -> tuple[ColumnElement[bool], ...]:
    return ledger_entries.c.subscription == subscription, ledger_entries.c.credit == credit


def _release(
    connection: Connection, event: CreditApproved, sequence: int, at: Instant, author: str | None
) -> None:
    """Recreates a release that the restored database has lost: releases the credit's held revisions, up to
    the revision that `event` approved."""
    c, release = ledger_entries.c, releases.c
    of_credit = release.subscription == event.subscription, release.credit == event.credit
    released = connection.execute(select(func.max(release.through_entry)).where(*of_credit)).scalar() or 0
    is_reviewed = credit_reviews.c.reason.is_not(None) & (c.revision == event.revision)
    is_reviewed |= c.sequence.in_(select(claim_holds.c.entry))
    through, amount, reviews = connection.execute(
        select(func.max(c.sequence), func.sum(c.amount), func.count().filter(is_reviewed))
        .join_from(ledger_entries, limit_checks, limit_checks.c.entry == c.sequence)
        .outerjoin(credit_reviews, credit_reviews.c.entry == c.sequence)
        .where(*_of_credit(event.subscription, event.credit))
        .where(limit_checks.c.hold_reason.is_not(None) | is_reviewed)
        .where(c.sequence > released, c.revision <= event.revision)
    ).one()
    amount = event.total if reviews else amount
    if through is not None and amount > 0:
        if _find_unclaimed(connection, event):
            author = None  # the event names whoever acted last, who may have recorded the claim instead
        connection.execute(
            insert(releases).values(
                subscription=event.subscription,
                credit=event.credit,
                through_entry=through,
                amount=amount,
                release_key=f"{RESTORED}{sequence}/{through}",
                author=author or "restore",
                reason=RESTORED_REASON,
                released_at=at,
            )
        )


def _confirm_owed(connection: Connection, event: CreditApproved, answer: CreditDecision) -> None:
    unclaimed = _find_unclaimed(connection, event, is_waiting=True)
    until = unclaimed.claim_until if unclaimed else None
    mark_owed(connection, [OwedCredit(event.subscription, event.credit, answer.amount, until)], answer)
    end_review(connection, event.credit, "imported", answer.at)


def _find_unclaimed(
    connection: Connection, event: CreditApproved, is_waiting: bool = False
) -> Row[Any] | None:
    """Detects a customer's claim that the restore lost: `event` implies a claim, but the database has no
    accepted one. Returns a row with the deadline `claim_until`, or None if nothing was lost. An event implies
    a claim if it approves a revision that needs one, or records a claim awaiting approval (`is_waiting`)."""
    c, claim = ledger_entries.c, claims.c
    is_approval = (c.total == event.total) | (event.amount > 0)  # a declined part is not in the event's total
    accepted = select(claim.sequence).filter_by(subscription=event.subscription, credit=event.credit)
    query = select(credit_restrictions.c.claim_until).outerjoin_from(ledger_entries, credit_restrictions)
    query = query.where(*_of_credit(event.subscription, event.credit), c.revision == event.revision)
    query = query if is_waiting else query.where(credit_restrictions.c.needs_claim, is_approval)
    return connection.execute(query.where(~accepted.where(claim.accepted).exists())).first()


def _claim(
    connection: Connection,
    event: CreditApproved,
    at: Instant,
    author: str | None,
    waiting: CreditDecision | None = None,
) -> None:
    """Recreates a claim that the restored database has lost. If `event` approved a revision that needs a
    claim, the customer must have made one.

    A claim that was `waiting` for approval keeps its date. Any other claim's date is estimated as the day of
    the approval. If staff caused the approval, the day the credit was booked is used instead, so that the
    time on hold does not count as the customer's delay and make the credit lapse. The estimate is capped at
    the claim deadline, because a claim that was made in time may have been recorded after the deadline.
    """
    if (unclaimed := _find_unclaimed(connection, event, waiting is not None)) is None:
        return
    released = select(releases).filter_by(subscription=event.subscription, credit=event.credit)
    was_released = released.filter_by(released_at=at).exists() | (event.decision is not None)
    booked = select(func.min(ledger_entries.c.booked_at)).where(*_of_credit(event.subscription, event.credit))
    booked_at = None if waiting else connection.scalar(booked.where(was_released))
    if booked_at and author != "customer":
        author = None  # the event may name whoever released the credit instead
    asked_on = local_date(waiting.at if waiting else booked_at or at, accepted_terms(connection).zone)
    connection.execute(
        insert(claims).values(
            subscription=event.subscription,
            credit=event.credit,
            asked_on=asked_on if waiting else min(asked_on, unclaimed.claim_until or date.max),
            reason=None if waiting else RESTORED_REASON,
            accepted=True,
            author=author or "restore",
            recorded_at=at,
        )
    )


def _settle(
    connection: Connection,
    event: CreditSettled,
    by: SettledBy | None,
    sequence: int,
    at: Instant,
    author: str | None,
) -> None:
    entry: dict[str, Any] = {"author": author}  # the event's author, not the user of the current request
    if (deduction := find_voided_deduction(connection, event) if by == "void" else None) is not None:
        of_line = {"invoice": deduction.invoice, "invoice_line": deduction.invoice_line}
        entry |= {"kind": "reversal", "reverses": deduction.sequence, **of_line}
    else:
        key, note, document, purpose = _describe(event, by)
        c = ledger_entries.c
        with_key = select(c.sequence).where(c.subscription == event.subscription, c.settlement_key == key)
        if key is None or connection.execute(with_key).first() is not None:
            key = f"{RESTORED}{sequence}"
        entry |= {"kind": "settlement", "settlement_key": key, "note": note, "document": document}
        entry |= {"purpose": purpose, "document_date": event.document_date}
        entry["credit_note"] = event.document if purpose == "credit-note" else None
        if event.decision:
            entry |= {"note": event.decision.reason, "author": event.decision.author}
    booked = select(*ledger_entries.c["cause", "period"]).where(*_of_credit(event.subscription, event.credit))
    cause, period = connection.execute(booked).first() or split_credit(event.credit)
    same = {name: getattr(event, name) for name in ("account", "subscription", "credit", "currency")}
    connection.execute(
        insert(ledger_entries).values(
            booked_at=at, amount=-event.amount, cause=cause, period=period, **same, **entry
        )
    )
    if by == "other-system" and (event.settlement or "").startswith(f"{event.credit}#"):
        _close_transfer(connection, event, at)


def _describe(event: CreditSettled, by: SettledBy | None) -> tuple[str | None, str, str | None, Purpose]:
    """Returns the key, note, document and purpose for the ledger entry of a recovered settlement. The note is
    a standard text, because events do not contain the reason that staff gave. A key of None means that the
    caller must make up a key."""
    document = event.document
    match by:
        case "invoice":
            return None, f"on invoice {document}, which the database has lost", document, "payment"
        case "void":
            return None, f"invoice {document}, which the database has lost, was voided", document, "payment"
        case "credit-note":
            return event.settlement, CREDIT_NOTE + document, None, "credit-note"
        case "other-system":
            return event.settlement or document, f"deducted by {document}", document, "payment"
        case _ if document.startswith(f"{_OFFSET}{event.credit}/"):
            # The offset's key contains a ledger entry's number, which the restored database will reuse.
            return None, OFFSET_NOTE, None, "offset"
        case "hand":
            return document, "settled by hand before the database was restored", None, "payment"
        case _:  # a key, or another system's document
            number = document if len(document) <= _DOCUMENT_LENGTH else None
            return document, "settled before the database was restored", number, "payment"


def _close_transfer(connection: Connection, event: CreditSettled, at: Instant) -> None:
    """Marks a credit's transfer to an external billing system as done, because the recovered `event` shows
    that the system has deducted the credit. The transfer's reference is then not used again."""
    done = {"document": event.document, "next_attempt_at": None, "problem": None, "changed_at": at}
    same = {name: getattr(event, name) for name in ("account", "subscription", "credit", "currency")}
    row = {"reference": event.settlement, "amount": max(event.amount, 0), **same, **done}
    if not insert_missing(connection, credit_transfers, [row], unique=["reference"]):
        c = credit_transfers.c
        is_open = c.reference == event.settlement, c.next_attempt_at.is_not(None)
        connection.execute(credit_transfers.update().where(*is_open).values(done))
