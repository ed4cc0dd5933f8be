"""Brings a database that was restored from a dump up to date with Kafka, before billing uses it.

Billing first copies the events that it published after the dump back from Kafka, in one transaction and with
their original numbers. Then it books those events, and the credits that arrived after the dump, in their
original order. After a crash, the next start resumes the work.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import NamedTuple

import structlog
from sqlalchemy import Connection, Engine, delete, insert, select
from sqlalchemy.exc import IntegrityError

from garant.events import (
    BillingEvent,
    CreditApproved,
    CreditSettled,
    SubscriptionEvent,
    SubscriptionStarted,
    UsageCharged,
)
from garant.events.billing import GOODWILL
from garant.events.codec import Undecodable, decode_billing_event, decode_credit
from garant.events.origin import Origin
from garant.time import Instant
from services.billing.credits.batch_lines import restore_line
from services.billing.credits.claims.deadlines import read_renewal
from services.billing.credits.goodwill import restore_goodwill
from services.billing.credits.holds.store import store_published_histories
from services.billing.credits.holds.unconfirmed import mark_unchecked
from services.billing.credits.ledger import ReceivedCredit, book_credits, publish_restored, reverse_write_offs
from services.billing.credits.limits import CreditLimits
from services.billing.credits.restored_events import book_restored_events
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.restore.history import note_backdated
from services.billing.restore.hold import UNFINISHED, WAITING, begin_restore
from services.billing.restore.invoices import (
    ask_for_confirmation,
    confirm_restore,
    find_settled_by,
    finish_voids,
    hold_subscription,
    is_restore_unconfirmed,
    note_lost_document,
)
from services.billing.restore.transfers import restore_transfers
from services.billing.restore.write_offs import restore_write_offs
from services.billing.runtime.clock_jumps import accept_clock
from services.billing.settings import BillingSettings
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.published import HistoryCollector, merge_by_time, store_published
from services.billing.subscriptions.store import find_held_subscriptions
from services.billing.subscriptions.usage.store import store_usage
from services.billing.tables import (
    BILLING_DATABASE,
    CREDIT_OUTBOX,
    EVENT_OUTBOX,
    Among,
    counters,
    credit_events,
    positions,
    subscriptions,
    terms_records,
    unbooked_events,
)
from services.billing.transfers.webhook_upserts import read_webhook_upserts
from shared.clock import wall_clock
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.database.consumer_offsets import partition_name, read_offsets
from shared.database.outbox_check import DatabaseBehind, PublishedEvent, compare_with_log, read_published
from shared.database.outbox_restore import (
    NotAligned,
    check_consumed,
    describe_restored,
    open_stopped_database,
    publish_again,
    read_counter,
    store_event,
    take_lost_events,
)
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.cloudevents import IMPORTED
from shared.settings import KafkaSettings
from shared.terms.follower import catch_up_with_terms
from shared.topics import CREDITS, SUBSCRIPTION_EVENTS, Topic

log = structlog.get_logger()

_OUTBOXES = (EVENT_OUTBOX, CREDIT_OUTBOX)


def restore_at_start(kafka: KafkaSettings, engine: Engine, settings: BillingSettings, clock: Clock) -> None:
    """At startup, books any events that are in Kafka but not in the database.

    Several instances may run this at once. Raises DatabaseOutOfSync if Kafka is older than the database, or
    if the database was used after it was restored. Also raises the errors of `read_topic`.
    """
    try:
        for outbox in _OUTBOXES:
            compare_with_log(kafka, engine, outbox, clock)
    except DatabaseBehind:
        of_subscriptions, of_credits = _read_own_events(kafka, engine)
        with write_transaction(engine) as connection:
            _, lost = _store_lost(connection, of_subscriptions, of_credits, settings.rules, clock())
        log.warning("billing.database.restored", credit_events=lost)
        for outbox in _OUTBOXES:
            compare_with_log(kafka, engine, outbox, clock)
    _catch_up(kafka, engine, settings, clock)


def align_stopped(
    kafka: KafkaSettings, home: Path, last_invoice: str | None, dumped_at: int | None = None
) -> list[str]:
    """Runs `restore_database` on the configured database, for the command `garant archive align`."""
    settings = BillingSettings()
    with open_stopped_database(settings.engine_url(home), BILLING_DATABASE) as engine:
        return restore_database(kafka, engine, settings, last_invoice, wall_clock, dumped_at)


def restore_database(
    kafka: KafkaSettings,
    engine: Engine,
    settings: BillingSettings,
    last_invoice: str | None,
    clock: Clock,
    dumped_at: int | None = None,
) -> list[str]:
    """Resynchronises a stopped billing service's database with Kafka, after either of them was restored.

    Returns the lines of a report. The next document gets a number after `last_invoice`. If that is None,
    invoicing is paused until staff resume it. Raises NotAligned, the errors of `read_topic`, and
    InvalidRequest if `last_invoice` is not a valid invoice number.
    """
    of_subscriptions, of_credits = _read_own_events(kafka, engine)
    catch_up_with_terms(kafka, engine, terms_records)
    with write_transaction(engine) as connection:
        settings = settings.in_zone(accepted_terms(connection).zone)
        rules = settings.rules
        counts = _store_lost(connection, of_subscriptions, of_credits, rules, clock(), dumped_at)
        restored = [f"{count} events restored from Kafka" for count in counts]
        if rules.credits_only:
            restored[0] = "billing reads what it lacks when it starts"
        report = [
            describe_restored(outbox, what, publish_again(connection, outbox, published))
            for outbox, what, published in zip(
                _OUTBOXES, restored, (of_subscriptions, of_credits), strict=True
            )
        ]
        accept_clock(connection)  # the time since the dump is not a clock jump
        if last_invoice is not None:
            confirm_restore(connection, last_invoice)
        if is_restore_unconfirmed(connection) and dumped_at is None:  # `garant restore` prints this itself
            report.append(WAITING)
        held = find_held_subscriptions(connection)
        if held and not with_chosen_issuer(connection, rules).credits_only:
            how = "`garant subscription invoice-from` says from when"
            report.append(f"Not invoiced until {how}: {', '.join(sorted(held))}")
    _catch_up(kafka, engine, settings, clock)
    return report


def _read_own_events(
    kafka: KafkaSettings, engine: Engine
) -> tuple[list[PublishedEvent], list[PublishedEvent]]:
    of_credits = list(read_published(kafka, CREDIT_OUTBOX))  # first, so that their subscriptions are read too
    of_subscriptions = list(read_published(kafka, EVENT_OUTBOX))
    with read_transaction(engine) as connection:
        check_consumed(kafka, connection, positions, "billing")
    return of_subscriptions, of_credits


def _store_lost(
    connection: Connection,
    of_subscriptions: Sequence[PublishedEvent],
    of_credits: Sequence[PublishedEvent],
    rules: InvoicingRules,
    now: Instant,
    dumped_at: int | None = None,
) -> tuple[int, int]:
    """Begins a restore and stores the lost events. Returns (subscription event count, credit event count)."""
    begin_restore(connection, rules, now, dumped_at)
    count = restore_subscription_events(connection, of_subscriptions, rules)
    counts = count, restore_credit_events(connection, of_credits, rules)
    # Ask again, because Garant's first invoice may be known only from the restored events.
    ask_for_confirmation(connection, rules, now, dumped_at)
    return counts


def restore_subscription_events(
    connection: Connection, published: Sequence[PublishedEvent], rules: InvoicingRules
) -> int:
    """Stores billing's subscription events that are only in Kafka, and returns how many there are. If another
    system issues the invoices, the events are only counted here. They are stored later, in order with that
    system's own events. Raises NotAligned if an event does not fit the database."""
    lost = take_lost_events(connection, EVENT_OUTBOX, published)
    for one in () if rules.credits_only else lost:
        event = one.event
        if isinstance(event, UsageCharged):
            store_usage(connection, [event], one.recorded_at)
        elif not isinstance(event, SubscriptionEvent):
            raise _never_published(one)
        try:
            if isinstance(event, SubscriptionStarted):
                row = {"subscription": event.subscription, "account": event.account}
                connection.execute(insert(subscriptions).values(row))
                # No event says whether another system has invoiced the customer before.
                hold_subscription(connection, event.subscription, Instant(one.recorded_at))
            store_event(connection, EVENT_OUTBOX, one, subscription=event.subscription, author=one.author)
        except IntegrityError as error:
            raise NotAligned(
                f"Event {one.sequence} does not fit this billing database: {error.orig}"
            ) from error
    return len(lost)


def restore_credit_events(
    connection: Connection, published: Sequence[PublishedEvent], rules: InvoicingRules
) -> int:
    """Stores the credit events that are only in Kafka, for `book_lost_credits` to book, and returns how many
    there are. Raises NotAligned if an event does not fit the database."""
    lost = take_lost_events(connection, CREDIT_OUTBOX, published)
    for one in lost:
        event, by, at = one.event, None, Instant(one.recorded_at)
        if not isinstance(event, BillingEvent):
            raise _never_published(one)
        if isinstance(event, CreditSettled):
            by = find_settled_by(connection, event, at, rules)
            note_lost_document(connection, event, by, at)
        store_event(connection, CREDIT_OUTBOX, one, subscription=event.subscription, author=one.author)
        of_credit = {"subscription": event.subscription, "credit": event.credit}
        connection.execute(insert(unbooked_events).values(sequence=one.sequence, settled_by=by, **of_credit))
        restore_line(connection, event)
    return len(lost)


def _never_published(one: PublishedEvent) -> NotAligned:
    name = type(one.event).__name__
    return NotAligned(f"Event {one.sequence} in Kafka is a {name}, which billing never publishes.")


def _catch_up(kafka: KafkaSettings, engine: Engine, settings: BillingSettings, clock: Clock) -> None:
    """Finishes a restore by booking the lost credits and transfers. It reads the unconsumed Kafka records
    itself. Billing's regular consumer reads them again later, and finds them already stored."""
    if settings.rules.credits_only:
        store_published(engine, _read_unconsumed(kafka, engine, SUBSCRIPTION_EVENTS), clock)
    # Before any credit is booked or deducted. If billing stores all producers' events, it has ignored none.
    published = [] if settings.rules.credits_only else list(read_topic(kafka, SUBSCRIPTION_EVENTS))
    store_published_histories(engine, HistoryCollector(engine).add(published), clock, are_all=True)
    with read_transaction(engine) as connection:
        c = unbooked_events.c
        first = connection.execute(select(c.sequence).order_by(c.sequence).limit(1)).scalar()
        rules = with_chosen_issuer(connection, settings.rules)
        is_restored = read_counter(connection, counters, UNFINISHED)
        upserts = settings.upserts(read_webhook_upserts(connection))
    if first is not None or is_restored:  # held credits and write-offs have no events
        book_lost_credits(engine, _read_unconsumed(kafka, engine, CREDITS), settings.limits, clock, rules)
        if first is not None and rules.credits_only:
            restore_transfers(engine, first, round(settings.issue_every_s * 1_000), clock, upserts)
        with write_transaction(engine) as connection:
            connection.execute(delete(counters).filter_by(name=UNFINISHED))


def _read_unconsumed(kafka: KafkaSettings, engine: Engine, topic: Topic) -> Iterator[Record]:
    with read_transaction(engine) as connection:
        offsets = read_offsets(connection, positions)
    partitions = range(kafka.partitions(topic))
    return read_topic(
        kafka, topic, {one: offsets.get(partition_name(topic.name, one), -1) + 1 for one in partitions}
    )


def book_lost_credits(
    engine: Engine,
    records: Iterable[Record],
    limits: CreditLimits,
    clock: Clock,
    rules: InvoicingRules | None = None,
) -> None:
    """Books what a restored database has lost: billing's own credit events, already copied back from Kafka,
    and the `records` that arrived on sla.credits after the dump. With `rules`, lost write-offs are booked
    too. All are booked in time order, so that the daily limits hold back the same credits as before."""
    with read_transaction(engine) as connection:
        events = _read_unbooked(connection)
    revised, approvals = set[str](), defaultdict[str, list[tuple[int, int]]](list)
    for event, _, due_at in events:
        if isinstance(event, CreditApproved):
            approvals[event.credit].append((event.revision, due_at))

    def write_off(until: int, among: Among = None) -> None:
        if rules is not None:
            restore_write_offs(engine, rules, until, among)

    def book_events(before: float) -> None:
        while events and events[0].due_at < before:
            event, recorded_at, _ = events.popleft()
            at = Instant(min(recorded_at, clock()))
            write_off(at, [event.subscription])
            if isinstance(event, CreditApproved) and event.decision and event.decision.kind == GOODWILL:
                restore_goodwill(engine, event, event.decision, limits)
            with write_transaction(engine) as connection:
                lock_name(connection, event.subscription)
                book_restored_events(connection, event.subscription, event.credit, recorded_at)
                finish_voids(connection, event.subscription, clock())
                reverse_write_offs(connection, event.subscription, at)
                if event.credit in revised:
                    publish_restored(connection, event.subscription, event.credit, at)

    for record in merge_by_time(records):
        book_events(before=record.timestamp_ms)
        origin, value = str(Origin(CREDITS.name, record.partition, record.offset)), record.value or b""
        granted_at = partial(Instant, min(record.timestamp_ms, clock()))
        with suppress(Undecodable):  # the consumer sends it to dead.letters
            credit = decode_credit(value)
            # Billing first booked this revision some time after Kafka had received it. An event about an
            # earlier revision came before that booking, even if its time is later than the record's.
            earlier = (due_at for revision, due_at in approvals[credit.credit] if revision < credit.revision)
            book_events(before=max(earlier, default=0) + 1)
            write_off(granted_at(), [credit.subscription])
            with write_transaction(engine) as connection:
                mark_unchecked(connection, [credit])
                note_backdated(connection, record.timestamp_ms)
            # A record that is ahead of this machine's clock cannot be booked at its original time.
            renewal, is_past = read_renewal(record.headers), record.timestamp_ms <= clock()
            received = ReceivedCredit(
                credit,
                value,
                origin,
                renewal=renewal,
                is_backdated=is_past,
                is_imported=IMPORTED in record.headers,
            )
            if book_credits(engine, [received], granted_at, limits) != ["quarantined"]:
                revised.add(credit.credit)
    book_events(before=inf)
    write_off(clock())


class _UnbookedEvent(NamedTuple):
    """A restored event that is still to be booked. Times are in milliseconds.

    `due_at` is the sort key that places the event among the lost credits. It is the earliest `recorded_at` of
    this event and all later events, so that the events keep their order even if the clock was set back.
    """

    event: BillingEvent
    recorded_at: int
    due_at: int


def _read_unbooked(connection: Connection) -> deque[_UnbookedEvent]:
    """Returns the restored events that are still to be booked, in the order of their numbers."""
    lost = select(*credit_events.c["recorded_at", "event"]).join(unbooked_events)
    events = deque[_UnbookedEvent]()
    for recorded_at, text in connection.execute(lost.order_by(unbooked_events.c.sequence.desc())):
        due_at = min(recorded_at, events[0].due_at) if events else recorded_at
        events.appendleft(_UnbookedEvent(decode_billing_event(text.encode()), recorded_at, due_at))
    return events
