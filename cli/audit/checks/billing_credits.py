"""Compares the topic billing.credits, which other billing systems act on, with billing's database.

The topic and billing's outbox must have the same events under the same numbers, and those events must agree
with the ledger. The topic is read first, so that the database already has every event that was read.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import NamedTuple

from sqlalchemy import Engine, select

from cli.archive.topic_source import TopicSource
from cli.audit.checks.findings import Difference, Findings, differing_fields
from garant.events import BillingEvent, CreditApproved, CreditSettled
from garant.events.billing import GOODWILL
from garant.events.codec import Undecodable, decode_billing_event
from garant.events.origin import ORIGIN, parse_origin
from garant.money import Amount, format_amount
from services.billing.credits.balances import DECLINE, PRICE, CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.tables import CREDIT_OUTBOX, credit_events, credit_outbox, ledger_entries
from shared.database import read_transaction
from shared.kafka.blocking_reader import Record
from shared.locales.plurals import counted
from shared.topics import BILLING_CREDITS


class _Stored(NamedTuple):
    """An event in the outbox, and when the broker acknowledged it (ms)."""

    data: bytes
    sent_at: int | None


def compare_billing_credits(source: TopicSource, billing: Engine, settled_ms: int) -> Findings:
    """Compares billing.credits with the database. An event that was not published before `settled_ms` is not
    reported as missing. Errors of `source` and of the database propagate."""
    records = [
        (_number_of(record), record._replace(headers={})) for record in source.read_topic(BILLING_CREDITS)
    ]
    with read_transaction(billing) as connection:
        rows = connection.execute(
            select(credit_events.c.sequence, credit_events.c.event, credit_outbox.c.sent_at)
            .outerjoin_from(credit_events, credit_outbox)
            .order_by(credit_events.c.sequence)
        )
        stored = {row.sequence: _Stored(row.event.encode(), row.sent_at) for row in rows}
        subscriptions = connection.scalars(select(ledger_entries.c.subscription).distinct()).all()
        entries = read_entries(connection, *subscriptions)
    published = {number for number, _ in records if number is not None}
    unpublished = {number: one for number, one in stored.items() if number not in published}
    waiting = {
        number for number, one in unpublished.items() if one.sent_at is None or one.sent_at >= settled_ms
    }
    later = _numbers_after(max(stored, default=0), published) if source.archived_at is not None else range(0)
    findings = Findings([*_compare_records((one for one in records if (one[0] or 0) not in later), stored)])
    findings.differences += (
        _of_outbox("missing-billing-event", number, _describe(one.data))
        for number, one in unpublished.items()
        if number not in waiting
    )
    findings.differences += _compare_ledger(stored, entries)
    findings.compared.append(
        f"{counted(len(published) - len(later), 'event')} on {BILLING_CREDITS.name}"
        + (f", and {len(waiting):,} on their way," if waiting and source.archived_at is None else "")
        + f" with {counted(len(entries), 'ledger entry', 'ledger entries')}"
    )
    if later:
        findings.left_out.append(
            f"{counted(len(later), 'event')} on {BILLING_CREDITS.name}: the billing database is older than "
            "the archive."
        )
    if waiting and source.archived_at is not None:
        findings.left_out.append(
            f"{counted(len(waiting), 'event')} for {BILLING_CREDITS.name}: the billing database is newer "
            "than the archive, or had not published everything."
        )
    return findings


def _number_of(record: Record) -> int | None:
    """Returns the outbox number in a record's origin header, or None if the record names no such origin."""
    try:
        origin = parse_origin(record.headers.get(ORIGIN, ""))
    except ValueError:
        return None
    return origin.offset if origin == (CREDIT_OUTBOX.stream, 0, origin.offset, 0) else None


def _numbers_after(last: int, published: set[int]) -> range:
    """Returns the published outbox numbers that follow `last` without a gap. If the database is an older dump
    that ends at `last`, these are the events that billing published after the dump."""
    end = last + 1
    while end in published:
        end += 1
    return range(last + 1, end)


def _compare_records(
    records: Iterable[tuple[int | None, Record]], stored: Mapping[int, _Stored]
) -> Iterator[Difference]:
    for number, record in records:
        where, data = f"{BILLING_CREDITS.name}/{record.partition}/{record.offset}", record.value or b""
        original = None if number is None else stored.get(number)
        if original is None:
            yield Difference("unexpected-billing-event", f"unexpected-billing-event:{where}", _describe(data))
        elif original.data != data:
            are_events = _decode(data) is not None and _decode(original.data) is not None
            detail = differing_fields(original.data, data, "billing's database") if are_events else ""
            yield Difference(
                "changed-billing-event", f"changed-billing-event:{where}", _describe(data), detail
            )


def _compare_ledger(stored: Mapping[int, _Stored], entries: Iterable[LedgerEntry]) -> Iterator[Difference]:
    credits: dict[tuple[str, str], tuple[dict[int, BillingEvent], list[LedgerEntry]]] = {}
    for number, one in stored.items():
        if (event := _decode(one.data)) is not None:
            credits.setdefault((event.subscription, event.credit), ({}, []))[0][number] = event
    for entry in entries:
        credits.setdefault((entry.subscription, entry.credit), ({}, []))[1].append(entry)
    for events, of_credit in credits.values():
        settled = {number: one for number, one in events.items() if isinstance(one, CreditSettled)}
        approved = {number: one for number, one in events.items() if isinstance(one, CreditApproved)}
        uses = [one for one in of_credit if one.kind not in ("credit", "write-off")]
        yield from _compare_uses(settled, uses)
        yield from _compare_goodwill(approved, of_credit)
        yield from _compare_approvals(approved, of_credit)
        yield from _compare_declines(approved, of_credit)


def _compare_goodwill(
    events: Mapping[int, CreditApproved], entries: list[LedgerEntry]
) -> Iterator[Difference]:
    """Checks that each goodwill revision in the ledger has a published decision, and the reverse. Goodwill
    does not come from the journal, so a replay cannot check it."""
    booked = {
        (one.revision, one.total, one.amount, one.note, one.author, one.booked_at): one
        for one in entries
        if (one.kind, one.cause) == ("credit", GOODWILL)
    }
    before = 0
    for number, event in events.items():
        if (by := event.decision) and by.kind == GOODWILL:
            change, before = Amount(by.amount - before), by.amount
            if not booked.pop((event.revision, by.amount, change, by.reason, by.author, by.at), None):
                yield _of_outbox("unbooked-billing-event", number, _describe_event(event))
    for one in booked.values():
        about = f"credit {one.credit}, revision {one.revision}"
        yield Difference("unpublished-entry", f"unpublished-entry:ledger/{one.sequence}", about)


def _compare_declines(
    events: Mapping[int, CreditApproved], entries: list[LedgerEntry]
) -> Iterator[Difference]:
    """Checks that each ledger entry that declines a credit, or undoes a decline, has a published event. The
    order, amount, reason and author must match."""
    decisions = [(n, by) for n, one in events.items() if (by := one.decision) and by.kind == DECLINE]
    changes, declined = [one for one in entries if one.decline_reason is not None], 0
    for (number, by), entry in zip_longest(decisions, changes[: len(decisions)]):
        declined -= entry.amount if entry else 0
        if not entry or (declined, entry.note, entry.author or "") != (by.amount, by.reason, by.author):
            about = _describe_event(events[number])
            yield _of_outbox("unbooked-billing-event", number, about, "the ledger has no such decline")
    for entry in changes[len(decisions) :]:
        about = f"credit {entry.credit}, decline of {format_amount(-entry.amount)}"
        yield Difference("unpublished-entry", f"unpublished-entry:ledger/{entry.sequence}", about)


def _compare_uses(events: Mapping[int, CreditSettled], uses: list[LedgerEntry]) -> Iterator[Difference]:
    """Checks that each deduction or settlement of a credit has one event. Only account, currency and amount
    are compared. The kind may differ, because a restore books an invoice's deduction as a settlement."""
    for number, event in events.items():
        wanted = (event.account, event.currency, -event.amount)
        use = next((one for one in uses if (one.account, one.currency, one.amount) == wanted), None)
        if use is None:
            yield _of_outbox("unbooked-billing-event", number, _describe_event(event))
        else:
            uses.remove(use)
    for use in uses:
        if use.cause != PRICE:  # release 0.1.0 published no refunds of a price
            about = f"credit {use.credit}, {use.kind} of {format_amount(-use.amount)}"
            yield Difference("unpublished-entry", f"unpublished-entry:ledger/{use.sequence}", about)


def _compare_approvals(
    events: Mapping[int, CreditApproved], entries: Sequence[LedgerEntry]
) -> Iterator[Difference]:
    """Checks that each approval belongs to a booked revision, and that the approvals add up to the credit
    unless it is held or unclaimed."""
    revisions = {one.revision: one for one in entries if one.kind == "credit"}
    balances = compute_balances(revisions.values())
    approved = declined = 0
    for number, event in events.items():
        approved += event.amount
        if event.decision and event.decision.kind == DECLINE:
            declined = event.decision.amount
        entry = revisions.get(event.revision)
        if entry is None or (entry.account, entry.currency) != (event.account, event.currency):
            detail = "the ledger has no such revision"
        elif event.decision and not event.amount and event.total == approved:
            continue  # the event only records a decision
        elif entry.needs_claim and balances[0].was_automatic and event.amount < 0 <= approved == event.total:
            continue  # the approval was withdrawn, because the credit needed a claim again
        elif not (entry.total or 0) - declined == event.total == approved:
            detail = (
                f"total is {format_amount(event.total)}, and {format_amount(approved)} by the approved "
                f"amounts; by the ledger {format_amount((entry.total or 0) - declined)}"
            )
        elif balances[0].is_unclaimed and not balances[0].was_automatic:
            detail = "the ledger has no claim of this credit"
        elif entry is entries[-1] and len(revisions) == len(entries) and _exceeds_limit(balances[0]):
            detail = "the ledger holds this revision"
        else:
            continue
        yield _of_outbox("unbooked-billing-event", number, _describe_event(event), detail)
    for balance in (one for one in balances if not one.is_unclaimed):
        last = revisions[max(balance.revisions)]
        is_approved = any(one.amount and one.revision >= max(balance.revisions) for one in events.values())
        is_decided = is_approved or approved + declined == balance.granted
        if not (is_decided or balance.needs_release or balance.incomplete):
            about = f"credit {last.credit}, revision {last.revision}"
            detail = f"{format_amount(approved)} of {format_amount(balance.granted)} is approved"
            yield Difference("unpublished-entry", f"unpublished-entry:ledger/{last.sequence}", about, detail)


def _exceeds_limit(balance: CreditBalance) -> bool:
    """Whether the credit is held by a daily limit, or until staff approve a claim. Billing must not have
    published an approval of such a credit. Other holds do not count: they can begin after an approval."""
    return balance.awaits_approval or (balance.held and balance.held_amount > 0)


def _of_outbox(kind: str, number: int, about: str, detail: str = "") -> Difference:
    return Difference(kind, f"{kind}:{CREDIT_OUTBOX.stream}/{number}", about, detail)


def _decode(data: bytes) -> BillingEvent | None:
    try:
        return decode_billing_event(data)
    except Undecodable:
        return None


def _describe(data: bytes) -> str:
    event = _decode(data)
    return "not an event" if event is None else _describe_event(event)


def _describe_event(event: BillingEvent) -> str:
    return f"{type(event).__name__}: credit {event.credit}, {format_amount(event.amount)} {event.currency}"
