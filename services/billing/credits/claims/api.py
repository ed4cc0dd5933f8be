"""The routes that record and list customers' claims for credits, and that preview claim deadlines."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fastapi import APIRouter
from msgspec import ValidationError
from sqlalchemy import Engine, Row

from garant.client.billing.credits import ClaimResponse, CreditResponse, ProposedDeadline
from garant.client.billing.portal import EarlyClaim
from garant.errors import InvalidRequest
from garant.events.codec import Undecodable, decode_credit
from services.billing.credits.balances import compute_balances
from services.billing.credits.claims.deadlines import keep_deadline, read_deadlines
from services.billing.credits.claims.store import Claim, list_claims, list_early_claims, record_claim
from services.billing.credits.describe import credit_fields
from services.billing.credits.ledger import read_entries
from services.billing.subscriptions.store import check_subscription
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import ClaimCredit, ProposedRenewals
from shared.web.api import AnyId


def claim_routes(engine: Engine, clock: Clock, zone: str, review: bool = False) -> APIRouter:
    """Builds the routes that record and list claims. With `review`, claims need staff approval."""
    routes = APIRouter(tags=["credits"])

    @routes.post("/subscriptions/{subscription}/claims", response_model=list[CreditResponse])
    def claim(subscription: AnyId, body: ClaimCredit) -> list[dict[str, Any]]:
        """Records a customer's claim, so that the next invoice deducts the credit unless claims need
        approval. Answers with the subscription's credits."""
        asked = Claim(body.credit, body.author, body.asked_on, body.reference, body.reason)
        record_claim(engine, subscription, asked, body.claim, zone, clock, review)
        with read_transaction(engine) as connection:
            balances = compute_balances(read_entries(connection, subscription))
        return [credit_fields(one, local_date(clock(), zone)) for one in balances]

    @routes.get("/subscriptions/{subscription}/claims", response_model=list[ClaimResponse])
    def claims(subscription: AnyId) -> Sequence[Row[Any]]:
        """Lists a subscription's claims, oldest first."""
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            return list_claims(connection, subscription)

    @routes.get("/accounts/{account}/early-claims")
    def early_claims(account: AnyId) -> list[EarlyClaim]:
        """Lists the claims that an account made before their credits were granted, oldest first."""
        with read_transaction(engine) as connection:
            return list_early_claims(connection, account)

    @routes.post("/claim-deadlines/preview")
    def preview_deadlines(body: ProposedRenewals) -> list[ProposedDeadline]:
        """Previews the claim deadlines that credits would get if they were booked now. Nothing is booked."""
        today, found = local_date(clock(), zone), []
        try:
            revisions = [(decode_credit(record.encode()), renewal) for record, renewal in body.revisions]
            with read_transaction(engine) as connection:
                booked = read_deadlines(connection, [one for one, _ in revisions])
            for one, renewal in revisions:
                restrictions = keep_deadline(one, booked[one.subscription], zone, today, renewal)
                if until := restrictions.get("claim_until"):
                    found.append(
                        ProposedDeadline(credit=one.credit, claim_until=until, is_over=until < today)
                    )
        except (Undecodable, ValidationError) as error:
            raise InvalidRequest(f"a revision is no record of sla.credits: {error}") from None
        return found

    return routes
