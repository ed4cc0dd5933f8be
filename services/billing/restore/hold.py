"""Pauses invoicing after a restore, until staff confirm the last document number that was sent out."""

from __future__ import annotations

from pathlib import Path

from sqlalchemy import Connection, Engine, func, select

from garant.errors import Conflict, InvalidRequest
from garant.time import DAY, Instant
from services.billing.customers.email_switches import skip_after_restore
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import current_seller
from services.billing.invoices.store import lock_invoices
from services.billing.restore.history import note_restore
from services.billing.restore.invoices import (
    DUMPED_AT,
    NUMBER,
    ask_for_confirmation,
    confirm_restore,
    is_restore_unconfirmed,
    read_last_number,
)
from services.billing.runtime.clock_jumps import accept_clock, read_clock_jump
from services.billing.settings import BillingSettings
from services.billing.tables import (
    BILLING_DATABASE,
    CREDIT_OUTBOX,
    EVENT_OUTBOX,
    counters,
    metadata,
    subscriptions,
)
from shared.calendar import local_date
from shared.clock import wall_clock
from shared.database import insert_missing, write_transaction
from shared.database.outbox_restore import open_stopped_database, read_counter
from shared.database.write_guard import WriteGuard
from shared.restore.notes import note_restored, read_unreported

UNFINISHED = "restore.unfinished"
"""The name of a row in `counters` that exists from the start of a restore until lost credits are rebooked."""
WAITING = "Invoicing waits for the last number sent: see Today, or `garant invoice resume`."
"""The message with which the restore commands report that invoicing is paused."""


def begin_restore(
    connection: Connection, rules: InvoicingRules, now: Instant, dumped_at: int | None = None
) -> None:
    """Records a restore, cancels the statement emails of past months, and pauses invoicing. Call this before
    storing the lost events. A second call for the same restore is harmless, but pauses invoicing again if
    staff have resumed it."""
    note_restore(connection, now, dumped_at)
    note_restored(connection, metadata, "billing", now)
    insert_missing(connection, counters, [{"name": UNFINISHED, "last": now}])
    skip_after_restore(connection, now)
    ask_for_confirmation(connection, rules, now, dumped_at)


def guard_writes(engine: Engine, home: Path) -> WriteGuard:
    """Refuses all writes after a restore. Every document and every payment of a credit draws a number."""
    prefixes = "invoices/", EVENT_OUTBOX.topic.name, CREDIT_OUTBOX.topic.name
    return WriteGuard(engine, counters, prefixes, home / ".billing.numbers")


def note_lost_numbers(engine: Engine, guard: WriteGuard, rules: InvoicingRules, now: Instant) -> None:
    """Begins a restore if the database lacks a document or an event that billing knew when it last failed."""
    if guard.has_lost_numbers:
        with write_transaction(engine) as connection:
            if not read_unreported(connection, metadata, "billing"):  # the database was not aligned
                begin_restore(connection, rules, now)
    guard.forget_saved_numbers()


def hold_invoicing(home: Path, dumped_at: int) -> bool:
    """Pauses invoicing in the database of a stopped billing service. Returns False if no pause is needed,
    because another system has issued all invoices."""
    settings = BillingSettings()
    database = open_stopped_database(settings.engine_url(home), BILLING_DATABASE)
    with database as engine, write_transaction(engine) as connection:
        if not read_unreported(connection, metadata, "billing"):  # the database was not aligned with Kafka
            begin_restore(connection, settings.rules, wall_clock(), dumped_at)
        return ask_for_confirmation(connection, settings.rules, Instant(dumped_at), dumped_at)


def _order(number: str) -> list[int]:
    return [int(part) for part in number.split("-") if part]


def check_plausible(connection: Connection, text: str, rules: InvoicingRules, now: Instant) -> str:
    """Checks a document number that staff typed after a restore, and returns it without the seller's prefix.
    Raises InvalidRequest if the number is malformed or is probably a typing error."""
    seller = current_seller(connection, rules)
    prefix = seller.invoice_prefix if seller else ""
    this_year, parts = local_date(now, rules.zone).year, NUMBER.fullmatch(text.strip().upper())
    if parts is None or parts["prefix"] not in ("", prefix):
        raise InvalidRequest(f"give one invoice or credit note number, like {prefix}{this_year}-000123")
    year, serial = int(parts["year"]), int(parts["number"])
    since = Instant(read_counter(connection, counters, DUMPED_AT) or now - 365 * DAY)
    skipped = serial - read_counter(connection, counters, f"invoices/{year}")
    most = 100 + 3 * connection.execute(select(func.count()).select_from(subscriptions)).scalar_one()
    is_in_time = local_date(since, rules.zone).year <= year <= this_year
    if serial == 0 or skipped > (most if is_in_time else 0):
        raise InvalidRequest(
            f"{text} is unlikely to have been issued since the backup; check its year and digits. If it is "
            "right, stop billing and give it to `garant archive align billing --last-invoice`"
        )
    return f"{year}-{serial:06d}"


def resume_invoicing(connection: Connection, last_number: str, rules: InvoicingRules, now: Instant) -> None:
    """Resumes invoicing after a restore or a clock jump. After a restore, numbering continues after
    `last_number`, which is empty if nothing was ever issued. Raises InvalidRequest if that number is
    implausible or too low, and Conflict if invoicing is not paused."""
    lock_invoices(connection)
    if not is_restore_unconfirmed(connection):
        if read_clock_jump(connection, now, rules.clock_jump_hours):
            accept_clock(connection)
            return
        raise Conflict("invoicing is not paused; `garant activity` shows whether somebody has resumed it")
    number = last_number and check_plausible(connection, last_number, rules, now)
    if _order(number) < _order(known := read_last_number(connection)):
        raise InvalidRequest(f"{known} has been used; give that number, or a higher one that went out")
    confirm_restore(connection, number or None)
