"""Billing's endpoints and response models for synchronising subscriptions from Stripe."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.billing.imports import RowResponse
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class ProductSla(Answer):
    has_sla: bool
    plan: str = ""
    deployment: Literal["cloud", "on-premises"] = "cloud"
    targets: list[str] = Field(default=[])
    keeps_targets: bool = False
    without_usage: bool = False


class StripeProduct(Answer):
    product: str
    name: str
    subscriptions: int = Field(
        description="The number of Stripe subscriptions that include this product and have not ended"
    )
    sla: ProductSla | None = Field(
        description="The SLA settings for this product, or null if staff have not chosen them yet"
    )


class StripeSync(Answer):
    state: Literal["unavailable", "off", "preview", "following"] = Field(
        description="The state of the synchronisation. `unavailable` means that GARANT_BILLING_INVOICED_BY "
        "is not `stripe`"
    )
    is_busy: bool = Field(
        default=False,
        description="Whether billing is comparing its subscriptions with Stripe's, or is applying the "
        "differences",
    )
    read_at: TimeText | None = None
    compared_at: TimeText | None = None
    problem: str | None = Field(
        default=None, description="Why the last attempt to synchronise failed, or null if it succeeded"
    )
    unmapped: dict[str, int] = Field(
        default={},
        description="The number of Stripe subscriptions that cannot be synchronised yet, for each reason",
    )


class PendingSubscription(RowResponse):
    name: str = Field(description="The customer's name")
    has_sla: bool
    events: list[str] = Field(
        description="The JSON of each event that synchronising this subscription would publish"
    )
    contacts: list[dict[str, str]] = Field(
        description="The contacts that billing would send to the support service"
    )


GET_STRIPE_SYNC = Endpoint("GET", "/stripe", StripeSync)
COMPARE_WITH_STRIPE = Endpoint("POST", "/stripe/compare", NoneType)
FOLLOW_STRIPE = Endpoint("POST", "/stripe/follow", NoneType)
STOP_STRIPE_SYNC = Endpoint("DELETE", "/stripe", NoneType)
LIST_STRIPE_PENDING = Endpoint("GET", "/stripe/pending", list[PendingSubscription])
LIST_STRIPE_PRODUCTS = Endpoint("GET", "/stripe/products", list[StripeProduct])
PUT_STRIPE_PRODUCT = Endpoint("PUT", "/stripe/products/{product}", NoneType)
