"""The bodies of the requests about emails to customers."""

from __future__ import annotations

from pydantic import Field

from garant.client.support.fields import RequestTime
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId


class SwitchCustomerEmails(RequestBody):
    """Turns emails to customers about statements and credits on or off. Omitted fields are unchanged."""

    statements: bool | None = None
    credits: bool | None = None


class ChooseStatements(RequestBody):
    """Chooses the outdated statements that match every field given. An empty body chooses all of them."""

    account: AnyId | None = None
    month: str | None = Field(default=None, pattern=r"^[12][0-9]{3}-(0[1-9]|1[0-2])$")
    outdated_by: RequestTime | None = Field(default=None, description="Leaves out what has changed since")
