"""What both emails have in common on their way to support."""

from __future__ import annotations

from collections.abc import Collection

import structlog
from pydantic import BaseModel
from sqlalchemy import Connection, func, select

from garant.client.endpoint import Endpoint
from garant.client.support.notifications import QueuedEmails
from garant.time import MINUTE
from services.billing.tables import subscription_events
from shared.web.support_client import Refusal, SupportAway, SupportClient

log = structlog.get_logger()

ATTEMPT_MS = 5 * MINUTE
"""How long an email is left to the instance that has taken it. If that fails, it is tried again then, and
others have their turn meanwhile."""


class OutboxBusy(SupportAway):
    """Support takes no more until the mail relay has caught up."""


async def hand_over(support: SupportClient, path: str, account: str, email: BaseModel) -> bool:
    """Returns True once support has the email, and False if it will never take it. Raises SupportAway."""
    answer = await support.call(Endpoint("POST", path, QueuedEmails), body=email.model_dump(mode="json"))
    if isinstance(answer, Refusal):
        log.error("billing.customer-email.refused", path=path, account=account, status=answer.status)
    elif answer.is_busy:
        raise OutboxBusy("many emails wait for the mail relay; see `garant outbox list --state waiting`")
    return not isinstance(answer, Refusal)


def read_entered_at(connection: Connection, subscriptions: Collection[str]) -> dict[str, int]:
    """When each subscription was entered or imported (ms). What lies before is history, and causes no
    email."""
    c = subscription_events.c
    first = select(c.subscription, func.min(c.recorded_at)).group_by(c.subscription)
    return dict(connection.execute(first.where(c.subscription.in_(subscriptions))).all())
