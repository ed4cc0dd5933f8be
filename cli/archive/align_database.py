"""Resynchronises a stopped service's database with Kafka, after either of them was restored. The steps are in
each service's `align_stopped`."""

from __future__ import annotations

from contextvars import copy_context
from typing import Literal

from garant.client.author import set_author
from services.billing.restore import database as billing
from services.status import restore_watch as status
from services.support.tickets import restore_database as support
from shared.settings import HomeSettings, KafkaSettings

Service = Literal["billing", "status", "support"]


def align_database(
    kafka: KafkaSettings, service: Service, last_invoice: str | None = None, dumped_at: int | None = None
) -> str:
    """Resynchronises the database of a stopped service with Kafka. Returns a report of what was done.

    Billing continues its invoice numbers after `last_invoice` or its own last number, whichever is higher.
    Without `last_invoice`, invoicing is paused until staff resume it.

    Raises NotAligned if the service still runs, or if the database and Kafka do not belong together. Raises
    InvalidRequest if `last_invoice` is not a valid invoice number. Also raises DatabaseUnusable,
    RecordsMissing and PermissionMissing.
    """
    home, context = HomeSettings().home, copy_context()
    context.run(set_author, None)  # whoever restores is not the author of what is recorded again
    if service == "billing":
        return "\n".join(context.run(billing.align_stopped, kafka, home, last_invoice, dumped_at))
    if service == "status":
        return "\n".join(status.align_stopped(home))
    return "\n".join(context.run(support.align_stopped, kafka, home))
