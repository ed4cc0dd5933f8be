"""The request body that matches an organization in an external help desk to an account."""

from __future__ import annotations

from pydantic import Field

from shared.requests.request_body import RequestBody
from shared.web.api import ShortText


class OrganizationMatch(RequestBody):
    account: ShortText = Field(min_length=1, description="`unknown`: the organization has no SLA")
