"""Alerts staff when support quarantines an email that claims to come from a customer's contact."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress

from garant.client.support.inbox import LIST_QUARANTINED_ACCOUNTS, QuarantinedAccount
from garant.client.support.staff_alerts import MAX_LISTED, EmailsQuarantined
from garant.time import HOUR
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached, bookmark_of
from shared.web.peer_client import PeerAway, PeerClient

_ASK_EVERY_S = 30.0


class QuarantineWatch:
    """Polls support for quarantined emails. No topic carries them, and support cannot call this service."""

    def __init__(self) -> None:
        self.waiting: list[QuarantinedAccount] = []

    async def run(self, support: PeerClient) -> None:
        """Fetches the accounts with quarantined emails every 30 seconds, until the task is cancelled."""
        while True:
            await asyncio.sleep(_ASK_EVERY_S)
            with suppress(PeerAway):
                answer = await support.call(LIST_QUARANTINED_ACCOUNTS)
                self.waiting = answer if isinstance(answer, list) else []

    def find_alerts(self, now: int, bookmarks: Bookmarks) -> Iterator[Finding]:
        """Yields one finding for the accounts with newly quarantined emails. Anybody can forge a contact's
        address, so an account is reported at most once an hour."""
        due = [
            one
            for one in self.waiting
            if bookmark_of(bookmarks, "quarantine", one.account, Reached(0)).at < min(one.at, now - HOUR)
        ]
        if due:
            reached = {("quarantine", one.account): Reached(max(now, one.at)) for one in due}
            about = EmailsQuarantined(count=len(due), accounts=due[:MAX_LISTED])
            yield Finding(reached, about.type, lambda: about)
