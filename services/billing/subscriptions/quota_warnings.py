"""Stores warnings that a customer has used most of a support quota, so that staff can invoice the excess."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Literal

from sqlalchemy import Connection, Engine, Row, select

from garant.events import QuotaChanged, QuotaOpened, QuotaRestored, QuotaUsed, QuotaWarned
from garant.events.codec import Undecodable, decode_emitted_event
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import quota_warnings, values_of
from shared.database import Clock, insert_missing, write_transaction


def decode_warning(data: bytes) -> QuotaWarned | None:
    """Decodes a warning, or the withdrawal of a warning, from a record of sla.quota. Returns None for the
    topic's other events, and raises Undecodable for anything else."""
    event = decode_emitted_event(data)
    if isinstance(event, QuotaOpened | QuotaChanged | QuotaUsed):
        return None
    if not isinstance(event, QuotaWarned):
        raise Undecodable(f"{type(event).__name__} is not an event of a quota")
    return event


def store_warning(engine: Engine, warning: QuotaWarned, clock: Clock) -> Literal["stored", "repeat"]:
    """Stores a warning, unless it was stored before."""
    row = values_of(warning, quota_warnings) | {
        "journal_partition": warning.journal.partition,
        "journal_offset": warning.journal.offset,
        "journal_index": warning.journal.index,
        "kind": "restored" if isinstance(warning, QuotaRestored) else "warned",
        "recorded_at": clock(),
    }
    with write_transaction(engine) as connection:
        return "stored" if insert_missing(connection, quota_warnings, [row]) else "repeat"


def list_warnings(connection: Connection, subscription: str) -> Sequence[Row[Any]]:
    """The warnings about a subscription's quota, oldest first."""
    c = quota_warnings.c
    of_subscription = select(quota_warnings).where(c.subscription == subscription)
    in_order = of_subscription.order_by(c.journal_partition, c.journal_offset, c.journal_index)
    terms = accepted_terms(connection)
    return [one for one in connection.execute(in_order) if terms.is_promised_on(one.year_starts_on)]
