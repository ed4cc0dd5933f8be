"""Configures billing's `RestoreWatch`: how a restore of the database is detected, and what happens then."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial

from sqlalchemy import Connection, Engine

from services.billing import metrics
from services.billing.customers.parties import InvoicingRules
from services.billing.erasure import erase_again
from services.billing.restore.hold import begin_restore
from services.billing.tables import ERASURES, activity, credit_notes, invoices, metadata, sellers
from shared.database import Clock
from shared.restore.notes import read_unreported
from shared.restore.watch import WatchedDatabase, report_to
from shared.web.peer_client import PeerClient


def describe_database(
    engine: Engine, rules: Callable[[], InvoicingRules], support: PeerClient, clock: Clock
) -> WatchedDatabase:
    """Tells `RestoreWatch` which of billing's tables reveal a restore by losing rows. The activity log alone
    is not enough: it omits the invoices and credit notes that billing issues by itself."""

    def begin(connection: Connection, lost_tables: Collection[str]) -> None:
        # `garant archive align --last-invoice` accounts for lost invoices, but not for lost bank details.
        if sellers.name in lost_tables or not read_unreported(connection, metadata, "billing"):
            begin_restore(connection, rules(), clock())

    return WatchedDatabase(
        "billing",
        ERASURES,
        [activity.c.at, sellers.c.changed_at, invoices.c.issued_at, credit_notes.c.issued_at],
        partial(erase_again, engine, clock),
        report_to(support),
        metrics.LEAVERS_UNPROTECTED,
        begin,
    )
