"""The routes that import many subscriptions at once, and that let staff decide whether to invoice the billing
periods from before an import."""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from contextlib import suppress
from hashlib import sha256
from itertools import islice, zip_longest
from typing import Annotated, Any

from fastapi import APIRouter, Query, Response
from msgspec import to_builtins
from sqlalchemy import Engine, select

from garant.client.billing.imports import (
    CheckedResponse,
    ColumnMapping,
    ImportedResponse,
    ImportSettingsResponse,
    PreviewResponse,
    TermCountResponse,
    WaitingResponse,
    WaitingSummaryResponse,
)
from garant.client.billing.subscriptions import QuotaMismatchResponse
from garant.events.codec import encode
from services.billing.customers.parties import InvoicingRules
from services.billing.imports import contact_queue
from services.billing.imports.plan_rows import ImportPlan, plan_import
from services.billing.imports.preview_documents import preview_import
from services.billing.imports.quota_check import check_quota
from services.billing.imports.store import import_rows
from services.billing.invoices.waiting_terms import (
    Decision,
    WaitingTerms,
    decide_waiting_terms,
    list_waiting_terms,
    sum_waiting,
)
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import BRANDS, column_mappings, hash_keys
from shared.calendar import local_date
from shared.database import Clock, read_transaction, upsert, write_transaction
from shared.database.address_hashes import load_hasher
from shared.imports.customers.findings import finding
from shared.requests.billing.imports import DecideWaiting, ImportRows, PutColumnMapping, WaitingQuery
from shared.requests.billing.subscriptions import PricedSubscription
from shared.terms.drafts.quota_currency import QuotaMismatch
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage
from shared.web.peer_client import PeerAway, PeerClient


def import_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, partitions: int, support: PeerClient | None
) -> APIRouter:
    """Builds the import routes. `partitions` is the number of partitions of the topic subscription.events."""
    routes = APIRouter(tags=["imports"])

    def describe_rows(plan: ImportPlan) -> Any:
        if rules.credits_only:  # only Garant's own invoices need an address
            for row in plan.results:
                row.warnings = [one for one in row.warnings if one.values.get("kind") != "address_needed"]
        return to_builtins(plan.results)

    @routes.post("/imports/check", response_model=CheckedResponse)
    def check(body: ImportRows) -> dict[str, Any]:
        """Shows what importing each row would do. Changes nothing."""
        with read_transaction(engine) as connection:
            plan = plan_import(connection, body.rows, local_date(clock(), rules.zone), is_check=True)
        return {"rows": describe_rows(plan)}

    @routes.post("/imports/preview", response_model=PreviewResponse)
    def preview(body: ImportRows) -> dict[str, Any]:
        """Shows what importing each row would do, and the invoices that would follow. Changes nothing."""
        plan, invoices = preview_import(engine, body.rows, rules, clock)
        events = [encode(event).decode() for row in plan.rows for event in row.events]
        return {"rows": describe_rows(plan), "invoices": to_builtins(invoices), "events": events}

    @routes.post("/imports", response_model=ImportedResponse)
    def apply(body: ImportRows) -> dict[str, Any]:
        """Starts, changes and ends subscriptions, and stores billing details, in one transaction. A row is
        applied completely or not at all. Repeating the request changes nothing."""
        with write_transaction(engine) as connection:
            plan = import_rows(connection, body.rows, local_date(clock(), rules.zone), clock, partitions)
            contacts = contact_queue.list_contacts(plan)
            queued = contact_queue.queue_contacts(connection, contacts, clock) if contacts else None
        # An overdue entry shows that support hangs, and each batch would wait for the timeout again.
        if queued and support and not contact_queue.read_overdue(engine, clock):
            with suppress(PeerAway):  # the contacts then stay in the queue
                found = asyncio.run(contact_queue.send_queued(engine, support, queued, contacts))
                queued, rows = None, (one.result for one in plan.rows for _ in one.row.contacts)
                for row, sent, contact in zip_longest(rows, contacts, found):
                    if contact is None:
                        row.warnings.append(finding("contact_refused", "contacts", address=sent["address"]))
                    elif contact.outcome == "taken":  # another account got the address since the check
                        values = {"address": sent["address"], "account": contact.account}
                        row.warnings.append(finding("contact_taken", "contacts", **values))
        return {"rows": describe_rows(plan), "handover": queued, "contacts": contacts}

    @routes.delete("/contact-handovers/{handover}", status_code=204, response_class=Response)
    def finish(handover: AnyId) -> None:
        """Takes an import's contacts out of billing's queue, for a caller that has sent them to support."""
        contact_queue.remove_queued(engine, handover)

    @routes.get("/import-settings")
    def show_settings() -> ImportSettingsResponse:
        """Shows the settings for reading a spreadsheet: the region, and the saved column mappings."""
        with read_transaction(engine) as connection:
            stored = connection.scalars(select(column_mappings.c.mapping).order_by(column_mappings.c.layout))
            mappings = [ColumnMapping.model_validate_json(one) for one in stored]
            brand, id_key = BRANDS.read(connection), load_hasher(connection, hash_keys)("customer ids")
        return ImportSettingsResponse(
            zone=rules.zone, mappings=mappings, country=brand.country, currency=brand.currency, id_key=id_key
        )

    @routes.put("/column-mappings", status_code=204)
    def remember(body: PutColumnMapping) -> Response:
        """Saves the column mapping for spreadsheets with these headers, replacing any earlier mapping."""
        layout = sha256(json.dumps(sorted(body.headers)).encode()).hexdigest()
        with write_transaction(engine) as connection:
            upsert(connection, column_mappings, {"layout": layout, "mapping": body.model_dump_json()})
        return Response(status_code=204)

    return routes


def waiting_invoice_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    """Builds the routes for the invoices that wait for a decision after an import. The routes list nothing if
    another system issues the invoices."""
    routes = APIRouter(tags=["invoices"])

    @routes.get("/waiting-invoices", responses=PAGED, response_model=list[WaitingResponse])
    def list_all(page: Annotated[WaitingQuery, Query()], cut: CutPage) -> list[dict[str, Any]]:
        """Lists the imported subscriptions whose earlier billing periods wait for a decision by staff."""
        with read_transaction(engine) as connection:
            every = () if rules.credits_only else list_waiting_terms(connection, page.after, page.account)
            waiting = cut(list(islice(every, page.limit + 1)), page, lambda one: one.subscription.id)
            totals = sum_waiting(connection, waiting, rules)
        return [
            {
                "subscription": one.subscription.id,
                "account": one.subscription.started.account,
                "imported_on": one.imported_on,
                "terms": len(one.terms),
                "term_start": one.terms[0][0],
                "term_end": one.terms[-1][1],
                "currency": one.subscription.started.currency,
                "total": total,
            }
            for one, total in zip(waiting, totals, strict=True)
        ]

    @routes.get("/waiting-invoices/summary", response_model=WaitingSummaryResponse)
    def summary(totals: bool = True) -> dict[str, Any]:
        """Counts the invoices that wait after an import. Pass `totals=false` for a faster answer."""
        sums = Counter[str]()
        with read_transaction(engine) as connection:
            waiting = [] if rules.credits_only else list(list_waiting_terms(connection))
            if totals:
                for one, total in zip(waiting, sum_waiting(connection, waiting, rules), strict=True):
                    sums[one.subscription.started.currency] += total
        return _count(waiting) | {"totals": [{"currency": one, "total": sums[one]} for one in sorted(sums)]}

    def decide(decision: Decision, body: DecideWaiting) -> dict[str, Any]:
        return _count(decide_waiting_terms(engine, decision, body.subscription, clock, body.terms))

    @routes.post("/waiting-invoices/release", response_model=TermCountResponse)
    def release(body: DecideWaiting) -> dict[str, Any]:
        """Releases the waiting invoices, so that billing issues and emails them, however many there are."""
        return decide("released", body)

    @routes.post("/waiting-invoices/invoiced-elsewhere", response_model=TermCountResponse)
    def mark_invoiced(body: DecideWaiting) -> dict[str, Any]:
        """Marks the waiting billing periods as invoiced by another system, so that Garant skips them."""
        return decide("invoiced-elsewhere", body)

    return routes


def _count(waiting: list[WaitingTerms]) -> dict[str, Any]:
    return {"subscriptions": len(waiting), "terms": sum(len(one.terms) for one in waiting)}


def quota_check_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["subscriptions"])

    @routes.get("/quota-mismatch", response_model=QuotaMismatchResponse | None)
    def quota_mismatch(sold: Annotated[PricedSubscription, Query()]) -> QuotaMismatch | None:
        """Checks whether the support quota in the terms seems meant for another currency. If so, shows
        `currency`, `annual_price`, `per_hour` and the resulting `hours`. Otherwise returns null."""
        with read_transaction(engine) as connection:
            return check_quota(sold, accepted_terms(connection), local_date(clock(), rules.zone))

    return routes
