"""Fetches a statement's figures from the status service, and its ticket subjects from the support service."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from datetime import date

from pydantic import ValidationError

from garant.client import add_query, send_request
from garant.client.billing.credits import CreditReviews
from garant.client.status.account_month import GET_ACCOUNT_MONTH, AccountMonth
from garant.client.support.tickets import GET_TICKET_SUBJECTS
from garant.client.tokens import TokenMissing
from garant.errors import Unavailable
from shared.web.peer_client import PeerClient, Refusal

_TIMEOUT_S = 10.0
_TICKETS_AT_ONCE = 50


class StatusAway(Unavailable):
    """Raised if the status service cannot supply figures at all, no matter which account is asked for."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"A statement needs the figures of the status service, which {reason}.")


class Sources:
    """The client for a statement's data from the status and support services. `status_token` returns the
    token for the status service at `status_url`."""

    def __init__(self, status_url: str, status_token: Callable[[], str], support: PeerClient) -> None:
        self._url, self._token, self.support = status_url.rstrip("/"), status_token, support

    async def fetch_figures(
        self, account: str, month: date, reviews: CreditReviews | None = None
    ) -> AccountMonth:
        """Fetches an account's figures for a month from the status service. Raises StatusAway if that fails,
        and Unavailable if the service does not know the account."""
        query = {"signed": "true", **dict(reviews or {})}
        url = self._url + add_query(GET_ACCOUNT_MONTH.path_to(account, f"{month:%Y-%m}"), query)
        try:
            headers = {"Authorization": f"Bearer {self._token()}"}
            answer = await asyncio.to_thread(send_request, "GET", url, None, headers, _TIMEOUT_S)
        except TokenMissing:
            raise StatusAway("billing has no token for; set GARANT_BILLING_STATUS_TOKEN") from None
        except OSError:
            raise StatusAway("does not answer; see that it runs, and GARANT_BILLING_STATUS_URL") from None
        if answer.status == 404:
            raise Unavailable(
                f"The status service has no figures of {account} yet. Try again in a minute; if this lasts, "
                "see that it is of this release, and `garant rejection list`."
            )
        if answer.status == 503:
            raise StatusAway(
                "has not caught up with the journal, or lacks its database; try again in a minute"
            )
        if answer.status != 200:
            advice = "GARANT_BILLING_STATUS_TOKEN" if answer.status in (401, 403) else "its log"
            raise StatusAway(f"answered {answer.status}; see {advice}")
        try:
            return AccountMonth.model_validate_json(answer.body)
        except ValidationError:
            raise StatusAway("answered something else; see GARANT_BILLING_STATUS_URL") from None

    async def fetch_subjects(self, account: str, tickets: Sequence[str]) -> dict[str, str]:
        """Fetches the subjects of the account's `tickets` by id, leaving out tickets without a subject.
        Raises PeerAway if the support service is unreachable."""
        subjects: dict[str, str] = {}
        for start in range(0, len(tickets), _TICKETS_AT_ONCE):
            batch = tickets[start : start + _TICKETS_AT_ONCE]
            answer = await self.support.call(GET_TICKET_SUBJECTS, account, ticket=batch)
            subjects |= {} if isinstance(answer, Refusal) else answer
        return subjects
