"""Billing's API for the customer portal: one customer's subscriptions, invoices, credits and claims.

A request for another account's data gets the same response as one for data that does not exist.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import date
from hashlib import sha256
from operator import itemgetter
from typing import Annotated, Any

import structlog
from fastapi import APIRouter, Query, Response
from msgspec.structs import asdict, replace
from sqlalchemy import Connection, Engine, select

from garant.client.author import CONTACT_PREFIX
from garant.client.billing.credits import RESTORED_REASON
from garant.client.billing.portal import EarlyClaim, OwnAccount, OwnCredit, OwnCreditRecord, OwnInvoice
from garant.errors import Conflict, InvalidRequest, NotFound
from services.billing.credits.api.credits import CreditPath
from services.billing.credits.balances import CreditBalance, LedgerEntry
from services.billing.credits.claims.store import Claim, list_claims, list_early_claims, record_claim
from services.billing.credits.holds.unpromised import find_hidden_credits
from services.billing.credits.search import find_credits, read_credit, read_last_revisions
from services.billing.credits.write_offs.owed import read_owed
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.seller.store import current_seller
from services.billing.customers.store import list_names
from services.billing.features import read_features
from services.billing.invoices.credit_notes import list_credit_notes
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.store import list_invoices, read_document
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.describe import describe_subscription
from services.billing.subscriptions.products import read_products
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import credit_notes, invoices, subscriptions
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import OwnClaim
from shared.terms.credit_periods import period_dates, split_credit_id
from shared.web.api import AnyId, file_responses
from shared.web.paging import PAGED, CutPage, PageById, PageByNumber

log = structlog.get_logger()


def portal_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    """Builds the portal's routes, which are to be passed to `shared.web.api.add_portal_routes`."""
    routes = APIRouter(prefix="/accounts/{account}", tags=["portal"])

    def today() -> date:
        return local_date(clock(), rules.zone)

    def claim_once(subscription: str, credit: str, contact: str) -> bool:
        asked, key = Claim(credit, CONTACT_PREFIX + contact), f"portal-{sha256(credit.encode()).hexdigest()}"
        with suppress(InvalidRequest):  # the error message is meant for staff, and may name them
            return record_claim(engine, subscription, asked, key, rules.zone, clock, rules.review_claims)
        return False

    @routes.get("", response_model=OwnAccount)
    def show_account(account: AnyId) -> dict[str, Any]:
        """Shows the customer's and the seller's name, and the subscriptions as they are today."""
        own = select(subscriptions.c.subscription).where(subscriptions.c.account == account)
        with read_transaction(engine) as connection:
            found = read_subscriptions(connection, connection.execute(own).scalars().all())
            versions, seller = accepted_terms(connection), _read_seller_name(connection, rules)
            name = next((one.name for one in list_names(connection, [account])), None)
            features = read_features(connection, rules, clock(), account)
            products, early = read_products(connection, list(found)), list_early_claims(connection, account)
        return {
            "account": account,
            "name": name,
            "seller": seller,
            "zone": rules.zone,
            "issues_invoices": not rules.credits_only,
            "subscriptions": [
                describe_subscription(one, today(), versions, products.get(id, ""))
                for id, one in found.items()
            ],
            "early_claims": early,
            "features": features,
        }

    @routes.get("/invoices", responses=PAGED, response_model=list[OwnInvoice])
    def list_documents(account: AnyId, page: Annotated[PageById, Query()], cut: CutPage) -> Any:
        """Lists the invoices and credit notes that the customer got, the newest first."""
        with read_transaction(engine) as connection:
            found = _list_documents(connection, account, page.after, page.limit + 1)
        return cut(found, page, lambda one: one["number"])

    @routes.get(
        "/invoices/{number}/pdf", response_class=Response, responses=file_responses("application/pdf")
    )
    def show_pdf(account: AnyId, number: AnyId) -> Response:
        """Returns the PDF of one of the customer's invoices or credit notes, as it was issued."""
        with read_transaction(engine) as connection:
            if not _find_own_documents(connection, account, {number}):
                raise NotFound("no such invoice")
            document = read_document(connection, number)
        headers = {"Content-Disposition": f'inline; filename="{document.number}.pdf"'}
        return Response(render_pdf(document), media_type="application/pdf", headers=headers)

    @routes.get("/credits", responses=PAGED, response_model=list[OwnCredit])
    def list_credits(account: AnyId, page: Annotated[PageByNumber, Query()], cut: CutPage) -> Any:
        """Lists the customer's credits, the newest first."""
        with read_transaction(engine) as connection:
            hidden = find_hidden_credits(connection, account)
            limit = page.limit + 1 + len(hidden)
            found = find_credits(connection, account=account, before=page.after, limit=limit)
        found = [one for one in found if one.credit not in hidden]
        return [_credit_fields(one, today()) for one in cut(found, page, lambda one: one.number)]

    @routes.get("/credits/{credit:path}", response_model=OwnCreditRecord)
    def show_credit(account: AnyId, credit: CreditPath) -> dict[str, Any]:
        """Shows a credit with its revisions, and what became of it."""
        with read_transaction(engine) as connection:
            return _read_record(connection, account, credit, today())

    @routes.post("/credits/{credit:path}/claim", response_model=OwnCreditRecord)
    def claim(account: AnyId, credit: CreditPath, body: OwnClaim) -> dict[str, Any]:
        """Claims a credit in a contact's name. A credit that is claimed already, or needs no claim, stays
        unchanged. Responds with 409 after the claim deadline."""
        before = show_credit(account, credit)
        if before["status"] == "claimable":
            claim_once(before["subscription"], credit, body.contact)
        record = show_credit(account, credit)
        if record["status"] in ("claimable", "expired"):
            raise Conflict("the credit cannot be claimed today; write to support about it")
        return record

    @routes.post("/early-claims/{credit:path}")
    def claim_period(account: AnyId, credit: CreditPath, body: OwnClaim) -> list[EarlyClaim]:
        """Claims a period's credit in advance, and lists the account's early claims. Billing checks the claim
        deadline once the credit is granted. If the credit exists already, it is claimed as usual."""
        id, cause, period = split_credit_id(credit)
        with read_transaction(engine) as connection:
            owner = connection.scalar(select(subscriptions.c.account).filter_by(subscription=id))
        if owner != account or cause != "uptime" or not (dates := period_dates(period)) or dates[0] > today():
            raise NotFound("no such credit")
        if claim_once(id, credit, body.contact):
            # No event has the claim yet, so after a restore staff can only find it here.
            log.info("claim.recorded", credit=credit, asked_on=str(today()))
        with read_transaction(engine) as connection:
            if all(one.credit != credit for one in list_claims(connection, id)):
                raise Conflict("the credit cannot be claimed today; write to support about it")
            return list_early_claims(connection, account)

    return routes


def _read_seller_name(connection: Connection, rules: InvoicingRules) -> str | None:
    try:
        seller = current_seller(connection, rules)
    except InvoiceBlocked:
        return None
    return None if seller is None else seller.name


def _list_documents(connection: Connection, account: str, before: str, limit: int) -> list[dict[str, Any]]:
    """Returns the account's invoices and credit notes, newest first. Invoices without a PDF are left out,
    because another system has finished them with its own numbers and totals."""
    issued = list_invoices(connection, account=account, newest_first=True, after=before)
    notes = list_credit_notes(connection, account, before, limit, newest_first=True)
    found = [
        {**asdict(one), "kind": "invoice", "is_void": one.voided_at is not None}
        for one in issued
        if one.has_pdf
    ]
    found += [{**one._mapping, "kind": "credit-note"} for one in notes]
    return sorted(found, key=itemgetter("number"), reverse=True)[:limit]


def _find_own_documents(connection: Connection, account: str, numbers: set[str]) -> set[str]:
    """Returns the `numbers` that belong to the account's invoices or credit notes and have a PDF."""
    return {
        number
        for c in (invoices.c, credit_notes.c)
        for number in connection.execute(
            select(c.number).where(c.number.in_(numbers), c.account == account, c.document.is_not(None))
        ).scalars()
    }


def _credit_fields(balance: CreditBalance, today: date) -> dict[str, Any]:
    fields = {name: getattr(balance, name) for name in OwnCredit.model_fields}
    return fields | {"status": balance.status_on(today)}


def _read_own_credit(
    connection: Connection, account: str, credit: str
) -> tuple[CreditBalance, list[LedgerEntry]]:
    with suppress(NotFound):
        balance, entries = read_credit(connection, credit)
        if balance.account == account and credit not in find_hidden_credits(connection, account):
            return balance, entries
    raise NotFound("no such credit")


def _read_record(connection: Connection, account: str, credit: str, today: date) -> dict[str, Any]:
    balance, entries = _read_own_credit(connection, account, credit)
    entries = [one for one in entries if not one.only_dates]
    recorded = list_claims(connection, balance.subscription)
    claim = next((one for one in recorded if one.credit == credit and one.accepted), None)
    shown = _find_own_documents(connection, account, {one.invoice for one in entries if one.invoice})
    return _credit_fields(balance, today) | {
        "owed": read_owed(connection, balance),
        "entries": [one if one.invoice in shown else replace(one, invoice=None) for one in entries],
        "claimed_on": None if claim is None else claim.asked_on,
        "is_claim_restored": claim is not None and claim.reason == RESTORED_REASON,
        "claimed_at": None if claim is None else claim.recorded_at,
        "event": read_last_revisions(connection, [credit])[credit],
    }
