"""The routes for signed evidence files. No route signs data from a request."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any

from fastapi import APIRouter, Query

from garant.client.status.evidence import SignedEvidence, StaffEvidence
from garant.errors import Conflict, Unavailable
from garant.events.codec import encode
from services.audit.evidence.builder import EvidenceBuilder
from services.audit.evidence.replay_file import Evidence
from shared.web.api import AnyId

Sign = Callable[[bytes], bytes]
"""Appends the installation's signature to a file."""
Waited = Annotated[float, Query(ge=0, description="Seconds since you first asked for this file")]


def evidence_routes(builder: EvidenceBuilder, sign: Sign, page_url: str) -> APIRouter:
    routes = APIRouter(tags=["evidence"])

    @routes.get("/accounts/{account}/evidence")
    def show_evidence(account: AnyId, waited_s: Waited = 0) -> StaffEvidence | None:
        """A customer's signed evidence file. While the file is being built, the answer is null: ask again."""
        if (made := builder.get(account, waited_s)) is None:
            return None
        credits = [encode(one).decode() for one in made.credits]
        return StaffEvidence(**_signed(made, sign, page_url), credits=credits, targets=made.targets)

    return routes


def portal_evidence_routes(builder: EvidenceBuilder, sign: Sign, page_url: str) -> APIRouter:
    """The portal's route for evidence. Its answers contain neither target ids nor messages for staff."""
    routes = APIRouter(tags=["evidence"])

    @routes.get("/accounts/{account}/evidence")
    def show_own_evidence(account: AnyId, waited_s: Waited = 0) -> SignedEvidence | None:
        """A customer's signed evidence file. While the file is being built, the answer is null: ask again."""
        try:
            made = builder.get(account, waited_s)
        except (Conflict, Unavailable) as error:
            raise type(error)("The file cannot be built. The status service's log says why.") from None
        return None if made is None else SignedEvidence(**_signed(made, sign, page_url))

    return routes


def _signed(made: Evidence, sign: Sign, page_url: str) -> dict[str, Any]:
    return {"content": sign(made.content).decode(), "through": made.through, "status_page": page_url}
