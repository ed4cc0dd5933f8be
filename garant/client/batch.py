"""Several GET requests as one, which billing, support and the status service offer."""

from __future__ import annotations

from typing import Any

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

BATCH_MOST = 20


class BatchedResponse(Answer):
    status: int
    headers: dict[str, str] = Field(description="Their names are in lower case")
    body: Any


GET_BATCH = Endpoint("GET", "/batch", list[BatchedResponse])
