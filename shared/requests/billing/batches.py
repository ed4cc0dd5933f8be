"""The bodies of requests about batches of credits."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from garant.client.billing.credits import MAX_CREDITS_AT_ONCE
from shared.requests.billing.fields import Line, Money
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId, Text
from shared.web.paging import PageByNumber


class BatchQuery(PageByNumber):
    limit: int = Field(default=MAX_CREDITS_AT_ONCE, ge=1, le=MAX_CREDITS_AT_ONCE)
    currency: Text = ""
    country: Text = Field(default="", description="The code of the customers' country")


class MakeBatch(RequestBody):
    key: Line = Field(description="An id that the caller chooses, so that a repeated request makes one batch")
    credits: dict[AnyId, Money] = Field(max_length=MAX_CREDITS_AT_ONCE, description="Amounts by credit")


class SettleBatch(RequestBody):
    rejected: list[Line] = Field(default=[], description="The numbers of credit notes that were not imported")


class CancelBatch(RequestBody):
    reason: Literal["not-imported", "deleted"] = Field(description="Why the other system has no credit notes")
    lines: list[Line] = Field(default=[], description="The numbers of the credit notes; by default all")
