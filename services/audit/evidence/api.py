"""The routes for signed evidence files. No route signs data from a request."""

from collections.abc import Callable
from typing import Annotated, Any

import structlog
from fastapi import APIRouter, Query
from sqlalchemy.exc import DBAPIError

from garant.client.status.evidence import SignedEvidence, StaffEvidence
from garant.errors import Conflict, Unavailable
from garant.events.codec import encode
from services.audit.evidence.builder import EvidenceBuilder
from shared.runtime.background_tasks import wait_in_thread
from shared.web.api import AnyId

log = structlog.get_logger()

_FAILED = "The file cannot be built. The status service's log says why."
Sign = Callable[[bytes], bytes]
"""Appends the installation's signature to a file."""
Waited = Annotated[float, Query(ge=0, description="Seconds since you first asked for this file")]
Wait = Annotated[bool, Query(description="Whether to wait up to five seconds for the answer")]
OrUnsigned = Annotated[bool, Query(description="Whether to accept an unsigned file if signing fails")]


def evidence_routes(
    builder: EvidenceBuilder, sign: Sign, page_url: str, *, for_portal: bool = False
) -> APIRouter:
    routes, answer = APIRouter(tags=["evidence"]), SignedEvidence if for_portal else StaffEvidence

    @routes.get("/accounts/{account}/evidence", response_model=answer | None)
    async def show_evidence(
        account: AnyId, waited_s: Waited = 0, wait: Wait = True, or_unsigned: OrUnsigned = False
    ) -> SignedEvidence | None:
        """A customer's signed evidence file. While the file is being built, the answer is null: ask again."""
        try:
            if (made := await wait_in_thread(builder.get, account, waited_s, wait)) is None:
                return None
        except (Conflict, Unavailable) as error:
            raise type(error)(_FAILED if for_portal else str(error)) from None
        fields: dict[str, Any] = {"through": made.through, "status_page": page_url}
        try:
            fields["content"] = (await wait_in_thread(sign, made.content)).decode()
        except (DBAPIError, Unavailable) as error:
            if not or_unsigned:
                raise
            log.warning("evidence.unsigned", account=account, error=type(error).__name__)
            fields |= {"content": made.content.decode(), "is_signed": False}
        if not for_portal:
            fields |= {"credits": [encode(one).decode() for one in made.credits], "targets": made.targets}
        return answer(**fields)

    return routes


def portal_evidence_routes(builder: EvidenceBuilder, sign: Sign, page_url: str) -> APIRouter:
    """The portal's route for evidence. Its answers contain neither target ids nor messages for staff."""
    return evidence_routes(builder, sign, page_url, for_portal=True)
