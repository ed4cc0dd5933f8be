"""The changes that an import plans for one row."""

from __future__ import annotations

from datetime import date

from msgspec import Struct

from garant.events import SubscriptionEvent
from services.billing.subscriptions.state import Subscription, apply_event
from shared.imports.customers.findings import finding
from shared.imports.customers.report import RowResult
from shared.requests.billing.imports import ImportRow


class RowPlan(Struct):
    """The planned changes for one import row: the `events` to publish, the `subscription` after those events,
    and the `invoice_from` date to store, if any."""

    row: ImportRow
    result: RowResult
    subscription: Subscription
    events: list[SubscriptionEvent]
    invoice_from: date | None = None

    def add(self, event: SubscriptionEvent) -> None:
        self.subscription = apply_event(self.subscription, event)
        self.events.append(event)


def warn(plan: RowPlan, column: str, kind: str, message: str, /, **values: object) -> None:
    """Adds a warning to the row's result. The warning always has the code "invalid", and `kind` tells
    warnings apart. A new code is not possible, because released clients fail on a code that they do not
    know."""
    plan.result.warnings.append(
        finding("invalid", column, kind=kind, reason=message.format(**values), **values)
    )
