"""The routes that list, replace and restore the keys that sign evidence."""

from typing import Annotated

from fastapi import APIRouter, Body
from sqlalchemy import Engine

from garant.client.status.evidence import SigningKey
from garant.errors import InvalidRequest, OperatorError
from services.status.page.signing_keys.signer import Signer, list_public_keys
from shared.database import read_transaction
from shared.security.signatures import read_public_keys


def key_routes(engine: Engine, signer: Signer) -> APIRouter:
    routes = APIRouter(tags=["evidence"])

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
