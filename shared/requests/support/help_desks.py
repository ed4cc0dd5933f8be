"""The body that matches an organization."""

from __future__ import annotations

from pydantic import Field

from shared.requests.request_body import RequestBody
from shared.web.api import AnyId


class OrganizationMatch(RequestBody):
    account: AnyId = Field(description="`unknown`: the organization has no SLA")
