"""Submits emails about credits and statements to the support service, which sends them."""

from __future__ import annotations

from collections.abc import Collection

import structlog
from pydantic import BaseModel
from sqlalchemy import Connection, func, select

from garant.client.endpoint import Endpoint
from garant.client.support.notifications import QueuedEmails
from garant.time import MINUTE
from services.billing.tables import subscription_events
from shared.web.peer_client import PeerAway, PeerClient, Refusal

log = structlog.get_logger()

ATTEMPT_MS = 5 * MINUTE
"""How long an email is reserved for the instance that took it from the queue. A failed email is retried after
this time, and other emails are sent meanwhile."""


class OutboxBusy(PeerAway):
    """The support service accepts no more emails until the mail relay has caught up."""


async def submit_email(support: PeerClient, path: str, account: str, email: BaseModel) -> bool:
    """Posts an email to the support service. Returns False if it is refused for good. Raises PeerAway."""
    answer = await support.call(Endpoint("POST", path, QueuedEmails), body=email.model_dump(mode="json"))
    if isinstance(answer, Refusal):
        log.error("billing.customer-email.refused", path=path, account=account, status=answer.status)
    elif answer.is_busy:
        raise OutboxBusy("many emails wait for the mail relay; see `garant outbox list --state waiting`")
    return not isinstance(answer, Refusal)


def read_entered_at(connection: Connection, subscriptions: Collection[str]) -> dict[str, int]:
    """Returns when each subscription was entered or imported (ms). Customers normally get no email about
    outages and months before that time."""
    c = subscription_events.c
    first = select(c.subscription, func.min(c.recorded_at)).group_by(c.subscription)
    return dict(connection.execute(first.where(c.subscription.in_(subscriptions))).all())
