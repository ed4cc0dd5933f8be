"""Transfers credits to an external billing system, and books what that system has deducted.

First `plan_transfers` decides from the ledger how much of each credit the external system should deduct. Then
`transfer_credits` reads what that system has, and changes only what differs. So even after a crash at any
point, the external system gets each credit exactly once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import partial
from typing import Any, Literal

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, func, insert, select, union_all, update

from garant.choices import LANGUAGES
from garant.client.billing.customers import SWISS
from garant.errors import Conflict, InvalidRequest
from garant.money import Amount, format_amount
from garant.time import DAY, Instant
from services.billing.credits.balances import PRICE, CreditBalance, compute_balances
from services.billing.credits.offsets import list_offsets, offset_credits
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.credits.quoted_figures import read_quoted_credits
from services.billing.credits.search import read_credit, read_last_revisions
from services.billing.credits.sums import read_ledgers
from services.billing.credits.write_offs.owed import read_owed
from services.billing.invoices.documents.document import describe_credit, invoice_locale
from services.billing.invoices.draft import InvoiceLine
from services.billing.invoices.settlements import settle_credit
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.products import read_product
from services.billing.subscriptions.store import find_subscription
from services.billing.tables import BRANDS, Among, credit_transfers, is_among, ledger_entries
from services.billing.transfers.connectors.connector import (
    Call,
    Connector,
    CreditLine,
    CreditWaits,
    PaysOut,
    PlacedCredit,
    RationsReads,
    SystemFailed,
    SystemUnreachable,
)
from services.billing.transfers.connectors.upserting import Upserting
from services.billing.transfers.left_behind import IS_LEFT_BEHIND, mark_left_behind, wait_if_left_behind
from services.billing.transfers.payouts import amount_to_book, check_payout
from services.billing.transfers.schedule import (
    ASKED_FOR,
    CHECK_EVERY_MS,
    retry_transfers,
    update_transfers,
    wait_after_problem,
    wait_for_invoice,
    wake_transfers,
)
from services.billing.transfers.store import IS_BATCHED, NO_CONNECTOR
from services.billing.transfers.upserted_lines import list_to_remove, open_line
from shared.calendar import day_start, local_date
from shared.database import Clock, allow_long_transaction, lock_name, read_transaction, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.database.queues import list_set_aside, report_failure, select_due, setting_aside
from shared.locales.locale import Locale
from shared.terms.credit_periods import credit_day, limit_document_dates, read_period

log = structlog.get_logger()

_QUEUE = "billing.transfers"
_OVERDUE_MS = 7 * DAY
_OVERDUE = (
    "the subscription has ended, and no document is known to have paid this credit; if none has, issue a "
    "credit note in your billing system, and then settle the credit with the document's number"
)


def plan_transfers(
    engine: Engine,
    clock: Clock,
    cache: ChangeCache[list[str]] | None = None,
    beat: Callable[[], None] = lambda: None,
    upserts: bool = False,
) -> None:
    """Decides how much of each credit the external billing system should deduct.

    If a credit was lowered after it had been deducted, the difference is taken from the subscription's other
    open credits, so no customer ever pays more than without credits. Pass the same `cache` in every round.
    Calls `beat` before each subscription, for the liveness check. Set `upserts` if the external system
    updates lines by reference: an unsettled credit then keeps its reference (see `open_line`).
    """
    with read_transaction(engine) as connection:
        reading = partial(_find_unplanned, connection)
        unplanned = (cache or ChangeCache()).read_each(connection, lambda: None, reading, list, clock())
    for subscription in unplanned:
        beat()
        with write_transaction(engine) as connection:
            lock_name(connection, subscription)
            balances = offset_credits(connection, subscription, clock())
            _plan_subscription(connection, subscription, balances, clock(), upserts)


def _find_unplanned(connection: Connection, among: Among) -> dict[str, bool]:
    """Maps to True each subscription that has outdated transfers, or credits to net against each other."""
    c, transfer = ledger_entries.c, credit_transfers.c
    amounts = union_all(
        select(c.subscription, c.credit, func.sum(c.amount).label("amount"))
        .where(c.cause != PRICE, is_among(c.subscription, among))
        .group_by(c.subscription, c.credit)
        .having(func.sum(c.amount) != 0),
        select(transfer.subscription, transfer.credit, -transfer.amount).where(
            transfer.next_attempt_at.is_not(None), is_among(transfer.subscription, among)
        ),
    ).subquery()
    each = amounts.c
    differing = (
        select(each.subscription).group_by(each.subscription, each.credit).having(func.sum(each.amount) != 0)
    )
    ids = connection.scalars(differing.distinct().order_by(each.subscription)).all()
    # Unclaimed, held, incomplete or negative credits can differ from the plan forever and need no work.
    unplanned = {}
    for start in range(0, len(ids), MAX_IN_QUERY):
        some = ids[start : start + MAX_IN_QUERY]
        ledgers, planned = read_ledgers(connection, some), _read_planned(connection, some)
        for id in some:
            balances = compute_balances(ledgers[id])
            if list_offsets(balances) or _list_differences(balances, planned[id]):
                unplanned[id] = True
    return unplanned


def _read_planned(connection: Connection, subscriptions: Sequence[str]) -> dict[str, dict[str, int]]:
    """The amounts of the open transfers of each subscription, by credit."""
    c = credit_transfers.c
    planned: dict[str, dict[str, int]] = {id: {} for id in subscriptions}
    rows = select(c.subscription, c.credit, c.amount).where(c.next_attempt_at.is_not(None))
    for subscription, credit, amount in connection.execute(rows.where(c.subscription.in_(subscriptions))):
        planned[subscription][credit] = amount
    return planned


def _list_differences(
    balances: Iterable[CreditBalance], planned: Mapping[str, int]
) -> list[tuple[CreditBalance, int]]:
    """Returns each credit whose amount to deduct differs from the `planned` one, with the new amount."""
    amounts = ((one, 0 if one.held else max(one.open, 0)) for one in balances if not one.incomplete)
    return [(one, amount) for one, amount in amounts if amount != planned.get(one.credit, 0)]


def _plan_subscription(
    connection: Connection, subscription: str, balances: Iterable[CreditBalance], now: Instant, upserts: bool
) -> None:
    c = credit_transfers.c
    of_subscription = c.subscription == subscription
    planned = _read_planned(connection, [subscription])[subscription]
    for balance, amount in _list_differences(balances, planned):
        if upserts:
            open_line(connection, balance, now, amount=amount)
        elif balance.credit in planned:
            connection.execute(
                update(credit_transfers)
                .where(of_subscription, c.credit == balance.credit, c.next_attempt_at.is_not(None))
                .values(amount=amount, next_attempt_at=now, changed_at=now)
            )
        else:
            connection.execute(
                insert(credit_transfers).values(
                    reference=_new_reference(connection, balance),
                    account=balance.account,
                    subscription=subscription,
                    credit=balance.credit,
                    currency=balance.currency,
                    amount=amount,
                    next_attempt_at=now,
                    changed_at=now,
                    system=NO_CONNECTOR,
                )
            )


def _new_reference(connection: Connection, balance: CreditBalance) -> str:
    c = credit_transfers.c
    used = select(c.reference).where(c.subscription == balance.subscription, c.credit == balance.credit)
    return next_reference(balance.credit, max(balance.revisions), connection.scalars(used))


def next_reference(credit: str, revision: int, used: Iterable[str]) -> str:
    """Returns an unused reference: "CREDIT#1" for revision 1, then "CREDIT#1.2" and so on. A suffix is needed
    for the remainder of a credit that did not fit on an invoice."""
    reference = f"{credit}#{revision}"
    earlier = sum(one == reference or one.startswith(f"{reference}.") for one in used)
    return f"{reference}.{earlier + 1}" if earlier else reference


def transfer_credits(
    engine: Engine,
    connector: Connector,
    zone: str,
    clock: Clock,
    beat: Callable[[], None] = lambda: None,
    quiet_minutes: int = 0,
) -> None:
    """Sends the due transfers to the external billing system, and books what it has deducted. Stops early if
    the system is unreachable. Calls `beat` before each credit, for the liveness check."""
    c, system = credit_transfers.c, getattr(connector, "name", None)
    wake_transfers(engine, connector, clock())
    mark_left_behind(engine, system, clock())
    if isinstance(connector, Upserting):
        _remove_settled(engine, connector, zone, clock, beat)
    with read_transaction(engine) as connection:
        transfers = connection.execute(select_due(credit_transfers, clock()).order_by(c.number)).all()
    failed = set(list_set_aside(_QUEUE))
    for transfer in _each_locked(engine, (one for one in transfers if one.reference not in failed), clock):
        beat()
        with setting_aside(_QUEUE, transfer.reference):
            if wait_if_left_behind(engine, transfer, system, clock()):
                continue
            now = clock()
            line, ends_at = credit_line(engine, transfer, zone, now)
            is_ended, wait_ms = ends_at is not None and ends_at <= now, None
            # The updates below skip a transfer whose amount has changed meanwhile, so that it stays due.
            is_unchanged = c.number == transfer.number, c.amount == transfer.amount
            if transfer.next_attempt_at != ASKED_FOR and not _lowers_line(transfer, is_ended):
                with read_transaction(engine) as connection:
                    quiet = find_quiet_periods(connection, [line.subscription], quiet_minutes, now)
                if quiet:
                    update_transfers(engine, *is_unchanged, next_attempt_at=quiet[line.subscription].ends_at)
                    continue
            told: dict[str, object] = {}
            try:
                problem, awaited = _transfer_credit(engine, connector, line, transfer.system, is_ended, clock)
                if awaited and isinstance(connector, RationsReads):
                    due_at = connector.next_invoice_at(line, now) if awaited == "invoice" else None
                    wait_ms = wait_for_invoice(due_at, now)
                is_overdue = ends_at is not None and now - max(ends_at, transfer.changed_at) > _OVERDUE_MS
                if awaited == "invoice" and is_overdue and not _forfeits(engine, line):
                    problem = problem or _OVERDUE
                if awaited != "write-off":
                    told = {"written": transfer.amount, "unanswered": None}
            except SystemUnreachable as error:
                # A credit that another system has keeps its problem, which tells staff what to do.
                is_due = c.number.in_([one.number for one in transfers])
                update_transfers(engine, is_due, ~IS_LEFT_BEHIND | (c.system == system), problem=str(error))
                # The system may fail only for this credit, so the next round begins with another.
                update_transfers(engine, *is_unchanged, next_attempt_at=clock() + CHECK_EVERY_MS)
                log.warning("billing.transfers.waiting", reason=str(error))
                return
            except SystemFailed as error:
                problem = str(error)
            except (CreditWaits, InvalidRequest) as error:
                problem, told = str(error), {"unanswered": transfer.unanswered}
            except Exception as error:
                # An unexpected answer from the external system must not keep other credits from being booked.
                report_failure(_QUEUE, transfer.reference, error)
                problem = f"there was an answer that nobody expected ({type(error).__name__}); see the log"
            if problem is not None and isinstance(connector, RationsReads):
                wait_ms = wait_after_problem(transfer, now)
            next_at = clock() + (wait_ms or CHECK_EVERY_MS)
            if ends_at is not None and not is_ended:
                next_at = min(next_at, ends_at)
            update_transfers(
                engine, *is_unchanged, problem=problem, next_attempt_at=next_at, checked_at=now, **told
            )


def _remove_settled(
    engine: Engine, connector: Upserting, zone: str, clock: Clock, beat: Callable[[], None]
) -> None:
    """Sends the amount 0 for each settled transfer, to remove its line. Otherwise the external system, or a
    new consumer of the topic, could deduct the credit again. An already invoiced line ignores the 0."""
    for transfer in list_to_remove(engine, connector.name, clock()):
        beat()
        told = {}
        try:
            line = credit_line(engine, transfer, zone, clock())[0]
            connector.find(line)
            connector.put_on_next_invoice(replace(line, amount=Amount(0)))
            told = {"written": 0, "unanswered": None}
        except SystemUnreachable:
            return
        except (CreditWaits, SystemFailed) as error:
            log.warning("billing.transfer.not-removed", reference=transfer.reference, reason=str(error))
        except Exception as error:
            report_failure(_QUEUE, transfer.reference, error)
        with write_transaction(engine) as connection:
            closed = update(credit_transfers).filter_by(number=transfer.number, next_attempt_at=None)
            connection.execute(closed.values(checked_at=clock(), **told))


def _lowers_line(transfer: Row[Any], is_ended: bool) -> bool:
    """Whether the transfer lowers an amount that the external system may already have. That is sent without
    waiting for the credit to stop changing, as an invoice could be issued meanwhile. For an ended
    subscription it is False unless the new amount is 0, since any other amount would become a credit note."""
    may_have_more = transfer.amount < (transfer.written or 0) or (transfer.unanswered and not transfer.amount)
    return bool(may_have_more) and not (is_ended and transfer.amount)


def ask_before_payout(
    engine: Engine, connector: Connector, credit: str, key: str, zone: str, clock: Clock
) -> None:
    """Prevents paying a credit twice. Call it before recording a manual payout under `key`. Raises
    InvalidRequest if the external system has paid or is paying the credit, or cannot be asked. Checks only
    systems with a read quota: billing polls them rarely, so the ledger may be days behind."""
    if not isinstance(connector, RationsReads):
        return
    c, entry = credit_transfers.c, ledger_entries.c
    repeated = select(entry.sequence).where(entry.subscription == c.subscription, entry.settlement_key == key)
    query = select(credit_transfers).where(c.credit == credit, c.next_attempt_at.is_not(None), c.amount > 0)
    with read_transaction(engine) as connection:
        transfer = connection.execute(query.where(~repeated.exists())).one_or_none()
    if transfer is None:
        return
    now = clock()
    line, ends_at = credit_line(engine, transfer, zone, now)
    try:
        check_payout(engine, connector, line, is_ended=ends_at is not None and ends_at <= now)
    except InvalidRequest:
        retry_transfers(engine, now, credit)
        raise


def _each_locked(engine: Engine, transfers: Iterable[Row[Any]], clock: Clock) -> Iterator[Row[Any]]:
    """Yields each transfer that is still due, freshly read, and locked until the next iteration. Leadership
    can pass to another instance in mid-round, and the lock keeps the two from handling one credit at once."""
    for listed in transfers:
        with engine.connect() as lock:
            allow_long_transaction(lock)
            lock_name(lock, f"\0transfer/{listed.reference}")
            with read_transaction(engine) as connection:
                due = select_due(credit_transfers, clock()).filter_by(number=listed.number)
                transfer = connection.execute(due.where(~IS_BATCHED)).one_or_none()
            if transfer is not None:
                yield transfer


def _transfer_credit(
    engine: Engine, connector: Connector, line: CreditLine, system: str | None, is_ended: bool, clock: Clock
) -> tuple[str | None, Literal["invoice", "payout", "write-off"] | None]:
    """Takes the next step of a credit's transfer, and returns (problem, awaited). `problem` says what a
    person must do. `awaited` says what the transfer waits for, and is None if this step changed something.
    `system` is the name of the billing system that is currently recorded for the transfer."""
    # No invoice follows, and a credit note would pay the forfeited credit out. An existing line may still be
    # deducted.
    is_forfeited = is_ended and _forfeits(engine, line)
    line = replace(line, needs_credit_note=is_ended and not is_forfeited and line.amount > 0)
    placed = _find_one(connector, line)
    if is_forfeited and placed is None and line.amount:
        return None, "write-off"
    if (placed is not None or line.amount) and system != getattr(connector, "name", None):
        _note_system(engine, connector, line)
    if placed is not None and placed.document is not None:
        amount = amount_to_book(engine, line, placed)
        is_owed = placed.needs_payout and line.amount and amount
        if (
            is_owed
            and isinstance(connector, PaysOut)
            and not connector.is_paid_out(line, placed, is_ended=is_ended)
        ):
            return None, "payout" if is_ended else "invoice"
        _book_document(engine, line, placed.document, placed.document_date, amount, clock)
    elif placed is None and line.amount == 0:
        _close(engine, line.reference, clock())
    elif line.needs_credit_note and (placed is None or not placed.has_invoice):
        _note_call(engine, line, "credit-note", placed)
        if placed is not None:  # the line waits for an invoice that will not come
            connector.put_on_next_invoice(replace(line, amount=Amount(0)), placed)
        connector.issue_credit_note(line)
    elif placed is None or placed.amount != line.amount or not placed.is_certain:
        _note_call(engine, line, "deduct", placed)
        connector.put_on_next_invoice(line, placed)
    else:
        return placed.problem, "invoice"
    return None, None


def _forfeits(engine: Engine, line: CreditLine) -> bool:
    """Whether the terms forfeit part of `line.amount`. If so, a credit note has to wait for the write-off."""
    with read_transaction(engine) as connection:
        balance, _ = read_credit(connection, line.credit)
        return balance.forfeits and line.amount > read_owed(connection, balance)


def _note_system(engine: Engine, connector: Connector, line: CreditLine) -> None:
    """Records which system gets the credit, so that audits check the right one after a change of systems."""
    c, name = credit_transfers.c, getattr(connector, "name", None)
    update_transfers(engine, c.reference == line.reference, c.system.is_distinct_from(name), system=name)


def _note_call(engine: Engine, line: CreditLine, call: Call, placed: PlacedCredit | None) -> None:
    """Records a call before it is made, since the external system may act on it without answering."""
    first = {"first_call": call} if placed is None else {}
    update_transfers(engine, credit_transfers.c.reference == line.reference, unanswered=call, **first)


def _find_one(connector: Connector, line: CreditLine) -> PlacedCredit | None:
    placed = connector.find(line)
    if len(placed) > 1:
        ids = ", ".join(one.document or one.id for one in placed)
        raise CreditWaits(f"{line.reference} is there {len(placed)} times ({ids}); delete all but one")
    return placed[0] if placed else None


def credit_line(engine: Engine, transfer: Row[Any], zone: str, now: Instant) -> tuple[CreditLine, int | None]:
    """Returns the credit's line for the external system, and when its subscription ends (ms, or None)."""
    with read_transaction(engine) as connection:
        subscription = find_subscription(connection, transfer.subscription)
        credit = read_last_revisions(connection, [transfer.credit])[transfer.credit]
        quoted = read_quoted_credits(connection, [transfer.credit], zone)[transfer.credit]
        _, entries = read_credit(connection, transfer.credit)
        product = read_product(connection, transfer.subscription)
        is_swiss = BRANDS.read(connection).country in ("", *SWISS)
    language = "en" if subscription is None else subscription.started.language
    locale = invoice_locale(next((one for one in LANGUAGES if one == language), "en"), is_swiss)
    locale = Locale(locale.language, locale.translations | locale.translations["transfers"], is_swiss)
    cause, period = credit["cause"], credit["period"]
    invoice_line = InvoiceLine("deduction", Amount(-transfer.amount), transfer.credit, cause, period)
    # A webhook's id derives from `granted_text`, and earlier releases did not mention long outages in it.
    credit["calculation"].pop("in_longer_cuts_ms", None)
    described = (
        describe_credit(invoice_line, one, locale, transfer.currency, zone) for one in (quoted, credit)
    )
    text, granted_text = (f"{name} ({detail})" if detail else name for name, detail in described)
    service_date = credit_day(period, zone) or local_date(now, zone)
    if subscription is not None and (found := read_period(period)) and found.length == "year":
        # VAT rates can change within a year. The middle day of service has the rate of most of its days.
        first, end = (
            max(found.first, subscription.started.starts_on),
            min(found.end, subscription.ends_on or found.end),
        )
        service_date = first + max(end - first, timedelta()) // 2
    line = CreditLine(
        reference=transfer.reference,
        account=transfer.account,
        subscription=transfer.subscription,
        credit=transfer.credit,
        text=f"{text} - {product}" if product else text,
        granted_text=granted_text,
        amount=transfer.amount,
        currency=transfer.currency,
        service_date=service_date,
        written=transfer.written,
        unanswered=transfer.unanswered,
        revision=credit["revision"],
        decisions=sum(one.is_undo or one.decline_reason is not None for one in entries),
        waiting_since=transfer.changed_at,
        price=None if subscription is None else subscription.price_on(service_date),
        zone=zone,
        document_dates=limit_document_dates(period, zone, local_date(now, zone)),
    )
    ends_on = None if subscription is None else subscription.ends_on
    return line, None if ends_on is None else day_start(ends_on, zone)


def _book_document(
    engine: Engine, line: CreditLine, document: str, day: date | None, amount: Amount, clock: Clock
) -> None:
    """Books the `amount` that an issued invoice or credit note deducted, even if billing now wants another
    amount, and closes the transfer. Raises CreditWaits if `amount` is negative (a charge)."""
    if amount < 0:  # closing the transfer would send the credit a second time
        raise CreditWaits(
            f"{document} charges {format_amount(-amount)} for {line.reference} instead of deducting it; "
            "correct or void that document"
        )
    if amount > 0:
        settlement = line.subscription, line.credit, amount, line.reference, f"deducted by {document}"
        try:
            settle_credit(engine, *settlement, clock, document=document, document_date=day)
        except Conflict:  # If staff have booked the document with another date, keep their date.
            settle_credit(engine, *settlement, clock, document=document)
        log.info(
            "billing.credit.deducted", credit=line.credit, amount=format_amount(amount), document=document
        )
    _close(engine, line.reference, clock())


def _close(engine: Engine, reference: str, now: Instant) -> None:
    is_this = credit_transfers.c.reference == reference
    update_transfers(engine, is_this, next_attempt_at=None, problem=None, changed_at=now)
