"""The route that Zammad posts its webhooks to. It needs no token: deliveries are signed with a shared
secret."""

from __future__ import annotations

from typing import Annotated, Any

import structlog
from fastapi import APIRouter, Header, HTTPException, Request
from pydantic import ValidationError
from sqlalchemy import Engine
from starlette.concurrency import run_in_threadpool

from garant.client.support.zammad import DeliveryResult
from garant.errors import Conflict, InvalidRequest
from garant.time import MINUTE
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.outcomes import note_outcomes
from services.support.tickets.help_desks.zammad.apply_delivery import apply_delivery, signature_matches
from services.support.tickets.help_desks.zammad.delivery_record import ADVICE, DeliveryProblem
from services.support.tickets.help_desks.zammad.payload import ZammadDelivery
from shared.database import Clock, write_transaction
from shared.locales.mistakes import word_in_english
from shared.web.api_document import Problem

log = structlog.get_logger()

PATH = "/zammad"
BODY_BYTES = 5_000_000
"""The size limit of a webhook delivery, which holds a ticket and an article without attachments."""
_UNCHECKED_BYTES = 20_000_000
"""The total size limit of deliveries whose signature is not checked yet. Anybody can send those."""
_REQUEST_BODY = {
    "requestBody": {
        "required": True,
        "description": "Zammad's default payload: `ticket` and `article`",
        "content": {"application/json": {"schema": {"type": "object", "required": ["ticket"]}}},
    }
}
_ERRORS: dict[int | str, dict[str, Any]] = {
    401: {"model": Problem, "description": "The signature does not fit"},
    413: {"model": Problem, "description": "The delivery is too large"},
}


def webhook_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """Build the route for Zammad's webhook. The route answers 404 if no secret is configured."""
    routes = APIRouter(tags=["zammad"])
    secret = settings.zammad_secret.get_secret_value()
    unchecked = 0
    noted_at: dict[DeliveryProblem, int] = {}

    def note_refusal(problem: DeliveryProblem) -> None:
        """Record a refused delivery, at most once a minute, since anybody can send a bad signature."""
        if problem not in noted_at or abs(clock() - noted_at[problem]) >= MINUTE:
            noted_at[problem] = clock()
            log.warning("support.zammad.refused", reason=ADVICE[problem])
            with write_transaction(engine) as connection:
                note_outcomes(connection, [problem], clock())

    def apply(body: bytes) -> DeliveryResult:
        try:
            delivery = _parse(body)
            with write_transaction(engine) as connection:
                result = apply_delivery(connection, settings, delivery, clock)
        except HTTPException, InvalidRequest, Conflict:
            note_refusal("payload")
            raise
        for warning in result.warnings:
            log.warning("support.zammad.unclear", ticket=result.ticket, reason=warning)
        log.info("support.zammad", ticket=result.ticket, events=result.events, reason=result.reason)
        return result

    async def read_body(request: Request) -> bytes:
        nonlocal unchecked
        parts: list[bytes] = []
        try:
            async for part in request.stream():
                parts.append(part)
                unchecked += len(part)
                if unchecked > _UNCHECKED_BYTES:
                    raise HTTPException(
                        503, "too many deliveries at once; post it again", {"Retry-After": "30"}
                    )
        finally:
            unchecked -= sum(map(len, parts))
        return b"".join(parts)

    @routes.post(PATH, openapi_extra=_REQUEST_BODY, responses=_ERRORS)
    async def webhook(
        request: Request,
        signature: Annotated[str | None, Header(alias="X-Hub-Signature", max_length=100)] = None,
    ) -> DeliveryResult:
        """Accept a ticket and an article as Zammad's triggers post them. A repeated delivery has no
        effect."""
        if not secret:
            raise HTTPException(404, "set GARANT_SUPPORT_ZAMMAD_SECRET to accept Zammad's webhooks")
        body = await read_body(request)
        if not signature_matches(body, signature, secret):
            await run_in_threadpool(note_refusal, "signature")
            raise HTTPException(401, ADVICE["signature"])
        return await run_in_threadpool(apply, body)

    return routes


def _parse(body: bytes) -> ZammadDelivery:
    try:
        return ZammadDelivery.model_validate_json(body)
    except ValidationError as error:
        problems = "; ".join(
            f"{'.'.join(map(str, one['loc'])) or 'body'}: {word_in_english(one).removesuffix('.')}"
            for one in error.errors()[:5]
        )
        problems = problems.encode("utf-8", "replace").decode()
        raise HTTPException(
            422, f"that is not a Zammad ticket ({problems}); use the default payload, or keep its fields"
        ) from None
