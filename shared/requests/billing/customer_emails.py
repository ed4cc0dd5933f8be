"""The body of the request that switches emails to customers on or off."""

from __future__ import annotations

from shared.requests.request_body import RequestBody


class SwitchCustomerEmails(RequestBody):
    """What is left out stays as it is."""

    statements: bool | None = None
    credits: bool | None = None
