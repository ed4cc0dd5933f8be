"""Alerts staff when support quarantines an email that claims to come from a customer's contact."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from garant.client.conditions import ActiveCondition
from garant.client.support.inbox import QuarantinedAccount
from garant.client.support.staff_alerts import MAX_LISTED, EmailsQuarantined
from garant.time import HOUR
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached, bookmark_of


def find_quarantine_alerts(
    conditions: Sequence[ActiveCondition], now: int, bookmarks: Bookmarks
) -> Iterator[Finding]:
    """Yields one finding for the accounts for which support's condition reports a new email. Anybody can
    forge a contact's address, so an account is reported at most once an hour."""
    cases = (case for one in conditions if one.name == "emails_quarantined" for case in one.cases)
    due = [
        QuarantinedAccount(account=case.subject, at=case.stage)
        for case in cases
        if case.subject
        and bookmark_of(bookmarks, "quarantine", case.subject, Reached(0)).at < min(case.stage, now - HOUR)
    ]
    if due:
        reached = {("quarantine", one.account): Reached(max(now, one.at)) for one in due}
        about = EmailsQuarantined(count=len(due), accounts=due[:MAX_LISTED])
        yield Finding(reached, about.type, lambda: about)
