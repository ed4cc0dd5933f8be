"""Zammad constants and functions from earlier releases, which Garant itself no longer uses."""

from __future__ import annotations

from typing import Any, Literal, get_args

from sqlalchemy import Connection, Row

from garant import events
from services.support.help_desks.logged_time import reconcile_work
from services.support.help_desks.zammad.apply_delivery import translate_work
from services.support.help_desks.zammad.delivery_record import DeliveryProblem
from services.support.help_desks.zammad.payload import ZammadDelivery

ENTRY = "zammad-"
KINDS: tuple[events.TicketKind, ...] = get_args(events.TicketKind)
Outcome = Literal["accepted"] | DeliveryProblem


def work_events(
    connection: Connection, row: Row[Any], delivery: ZammadDelivery, minutes_per_unit: float, is_latest: bool
) -> list[events.TicketEvent]:
    """The events that update the logged work time of the ticket `row` to match a Zammad webhook payload."""
    return reconcile_work(connection, row, translate_work(delivery, minutes_per_unit), is_latest)
