"""The routes for signed evidence files and their keys. No route signs data from a request."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import APIRouter, Body, Query
from sqlalchemy import Engine

from garant.client.status.evidence import SignedEvidence, SigningKey, StaffEvidence
from garant.errors import Conflict, InvalidRequest, OperatorError, Unavailable
from garant.events.codec import encode
from services.audit.evidence.builder import EvidenceBuilder
from services.audit.evidence.replay_file import Evidence
from services.status.page.signing_keys.signer import Signer, list_public_keys
from shared.database import read_transaction
from shared.security.signatures import read_public_keys
from shared.web.api import AnyId

Waited = Annotated[float, Query(ge=0, description="Seconds since you first asked for this file")]


def evidence_routes(builder: EvidenceBuilder, signer: Signer, page_url: str, engine: Engine) -> APIRouter:
    routes = APIRouter(tags=["evidence"])

    @routes.get("/accounts/{account}/evidence")
    def show_evidence(account: AnyId, waited_s: Waited = 0) -> StaffEvidence | None:
        """A customer's signed evidence file. While the file is being built, the answer is null: ask again."""
        if (made := builder.get(account, waited_s)) is None:
            return None
        credits = [encode(one).decode() for one in made.credits]
        return StaffEvidence(**_signed(made, signer, page_url), credits=credits, targets=made.targets)

    @routes.get("/signing-keys")
    def list_keys() -> list[SigningKey]:
        """The public keys, the current one first."""
        with read_transaction(engine) as connection:
            return [SigningKey.model_validate(one) for one in list_public_keys(connection)]

    @routes.post("/signing-keys/replace")
    def replace_key() -> list[SigningKey]:
        """Creates a new key, and deletes the private half of the old one."""
        signer.current_key(replace=True)
        return list_keys()

    @routes.post("/signing-keys/restore")
    def restore_keys(pem: Annotated[str, Body(embed=True)]) -> list[SigningKey]:
        """Publishes earlier public keys again."""
        try:
            signer.restore_keys(read_public_keys(pem))
        except OperatorError as error:
            raise InvalidRequest(str(error)) from None
        return list_keys()

    return routes


def portal_evidence_routes(builder: EvidenceBuilder, signer: Signer, page_url: str) -> APIRouter:
    """The portal's route for evidence. Its answers contain neither target ids nor messages for staff."""
    routes = APIRouter(tags=["evidence"])

    @routes.get("/accounts/{account}/evidence")
    def show_own_evidence(account: AnyId, waited_s: Waited = 0) -> SignedEvidence | None:
        """A customer's signed evidence file. While the file is being built, the answer is null: ask again."""
        try:
            made = builder.get(account, waited_s)
        except (Conflict, Unavailable) as error:
            raise type(error)("The file cannot be built. The status service's log says why.") from None
        return None if made is None else SignedEvidence(**_signed(made, signer, page_url))

    return routes


def _signed(made: Evidence, signer: Signer, page_url: str) -> dict[str, Any]:
    return {"content": signer.sign(made.content).decode(), "through": made.through, "status_page": page_url}
