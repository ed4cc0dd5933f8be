"""The endpoint `GET /batch`, which performs several GET requests in one call. Billing, support and the status
service all offer it."""

from __future__ import annotations

from typing import Any

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

BATCH_MOST = 20


class BatchedResponse(Answer):
    status: int
    headers: dict[str, str] = Field(description="The response headers, with their names in lower case")
    body: Any


GET_BATCH = Endpoint("GET", "/batch", list[BatchedResponse])
