"""The routes that set up, preview and switch the sync. None of them calls Stripe."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import APIRouter, Query
from msgspec import to_builtins
from sqlalchemy import Engine, delete, insert, select, update

from garant.client.billing.stripe_sync import PendingSubscription, StripeProduct, StripeSync
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events.codec import encode
from services.billing.imports.contact_queue import list_contacts
from services.billing.imports.plan_rows import ImportPlan
from services.billing.stripe_sync.apply import plan_pending
from services.billing.stripe_sync.store import (
    IS_PENDING,
    count_subscribers,
    decode_history,
    describe_sync,
    read_product_slas,
    review_all,
    sync_transaction,
)
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.plans import list_plans
from services.billing.subscriptions.region import check_terms_come_first, read_region
from services.billing.tables import stripe_products, stripe_subscriptions, stripe_sync
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.stripe_sync import SetProductSla
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById


def stripe_sync_routes(engine: Engine, zone: str, clock: Clock, *, is_available: bool) -> APIRouter:
    """Returns the routes of the Stripe sync. `is_available` is True if Stripe issues the invoices."""
    routes, c = APIRouter(prefix="/stripe", tags=["imports"]), stripe_subscriptions.c

    @routes.get("")
    def show_stripe_sync() -> StripeSync:
        """Shows whether subscriptions are synchronized with Stripe, and any problems that prevent it."""
        if not is_available:
            return StripeSync(state="unavailable")
        with read_transaction(engine) as connection:
            return describe_sync(connection, clock())

    @routes.post("/compare", status_code=204)
    def compare_with_stripe() -> None:
        """Starts reading all of Stripe's subscriptions within seconds. Until you call /stripe/follow, the
        result is only a preview."""
        if not is_available:
            raise Conflict("set GARANT_BILLING_INVOICED_BY=stripe and GARANT_BILLING_STRIPE_KEY first")
        with sync_transaction(engine) as connection:
            if not connection.execute(update(stripe_sync).values(next_compare_at=0)).rowcount:
                first = {"began_at": clock(), "is_following": False, "next_read_at": 0, "next_compare_at": 0}
                connection.execute(insert(stripe_sync).values(first))

    @routes.post("/follow", status_code=204)
    def follow() -> None:
        """Applies the pending changes from Stripe, and all later ones."""
        with sync_transaction(engine) as connection:
            check_terms_come_first(read_region(connection))
            compared = update(stripe_sync).where(stripe_sync.c.compared_at.is_not(None))
            if not connection.execute(compared.values(is_following=True)).rowcount:
                raise Conflict("Stripe has not been read yet; start a comparison, and wait for it")

    @routes.delete("", status_code=204)
    def stop() -> None:
        """Stops reading Stripe. Subscriptions and the products' settings stay as they are."""
        with sync_transaction(engine) as connection:
            connection.execute(delete(stripe_sync))
            connection.execute(delete(stripe_subscriptions))

    @routes.get("/pending", responses=PAGED, response_model=list[PendingSubscription])
    def list_pending(page: Annotated[PageById, Query()], cut: CutPage) -> list[dict[str, Any]]:
        """Lists the Stripe subscriptions that are not applied yet: all of them during the preview, and later
        those that cannot be mapped."""
        query = select(stripe_subscriptions).where(IS_PENDING, c.subscription > page.after)
        with read_transaction(engine) as connection:
            rows = connection.execute(query.order_by(c.subscription).limit(page.limit + 1)).all()
            rows = cut(rows, page, lambda one: one.subscription)
            plan = plan_pending(connection, rows, zone, local_date(clock(), zone))
        covered = {
            row.subscription.id: {
                "has_sla": True,
                "events": [encode(event).decode() for event in row.events],
                "contacts": list_contacts(ImportPlan([], [row], {})),
            }
            for row in plan.rows
        }
        uncovered = {"has_sla": False, "events": [], "contacts": []}
        names = (decode_history(row.history).customer.get("name", "") for row in rows)
        return [
            to_builtins(one) | covered.get(one.subscription, uncovered) | {"name": name}
            for one, name in zip(plan.results, names, strict=True)
        ]

    @routes.get("/products")
    def list_products() -> list[StripeProduct]:
        """Lists Stripe's products, sorted by name, each with its SLA setting and number of subscriptions."""
        with read_transaction(engine) as connection:
            counts, slas = count_subscribers(connection), read_product_slas(connection)
            rows = connection.execute(select(stripe_products).order_by(stripe_products.c.name))
            return [
                StripeProduct(product=id, name=name, subscriptions=counts[id], sla=slas.get(id))
                for id, name, _ in rows
            ]

    @routes.put("/products/{product}", status_code=204)
    def put_product(product: AnyId, body: SetProductSla) -> None:
        """Sets a product's SLA from today. If a subscription could not be synchronized without this setting,
        the SLA applies to it from the date on which it became pending."""
        today = local_date(clock(), zone)
        with sync_transaction(engine) as connection:
            if body.has_sla and body.plan not in ("", *list_plans(accepted_terms(connection), today)):
                raise InvalidRequest(f"the terms have no plan {body.plan!r}; choose one of theirs")
            chosen = update(stripe_products).where(stripe_products.c.product == product)
            if not connection.execute(chosen.values(sla=body.model_dump_json())).rowcount:
                raise NotFound(f"no product {product}; compare with Stripe first")
            review_all(connection, today)

    return routes
