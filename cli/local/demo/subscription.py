"""Sets up the demo for `garant up` and for the Kubernetes trial: a customer, its subscription to the demo
application, and the terms. Under these terms, even an outage of seconds earns a credit on the next
invoice."""

from __future__ import annotations

import asyncio
from http import HTTPStatus

from msgspec.structs import replace

from cli.local.find_broker import find_kafka
from cli.local.mail_server import CUSTOMER
from garant.client import BILLING, SUPPORT, RequestRefused
from garant.client.billing.customers import PUT_CUSTOMER
from garant.client.billing.invoices import ISSUE_INVOICES
from garant.client.billing.seller import GET_SELLER
from garant.client.billing.subscriptions import GET_REGION, LIST_SUBSCRIPTIONS, START_SUBSCRIPTION
from garant.client.support.contacts import PUT_CONTACT
from garant.client.support.setup import KEEP_TERMS
from garant.events import TermsPublished
from garant.events.codec import decode_event
from garant.terms import BUILT_IN, BUILT_IN_OUTAGE
from shared.calendar import local_date, month_of, next_month
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.runtime.demonstration import DEMO_TERMS, DEMO_VERSIONS
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS

ACCOUNT = "demo"
SUBSCRIPTION = TARGET = "demo-app"
EVERY_OUTAGE = replace(BUILT_IN, outage=replace(BUILT_IN_OUTAGE, longer_than_hours=0))
PRICE = "290.00"
ADDRESS = {
    "name": "Demo AG",
    "street": "Seestrasse",
    "building_number": "5",
    "postal_code": "8002",
    "town": "Zürich",
}


def set_up_demo(now_ms: int, *, invoice: bool = True) -> str:
    """Creates the demo's subscription, terms and contact if they are missing, and returns a summary to print.
    With `invoice`, a new subscription's first month is invoiced now, if there is a seller. Otherwise that
    month is never invoiced. Credits go on next month's invoice in both cases. Raises RequestRefused."""
    today = local_date(now_ms, BUILT_IN.zone)
    if not has_subscription():
        month = month_of(today)
        BILLING.call(PUT_CUSTOMER, ACCOUNT, body=ADDRESS)
        invoice = invoice and BILLING.call(GET_SELLER).seller is not None
        invoice_from = month if invoice else next_month(month)
        _start_subscription(invoice_from=invoice_from.isoformat(), starts_on=month.isoformat())
        if invoice:
            BILLING.call(ISSUE_INVOICES, body={"through": today.isoformat()})
    kafka = find_kafka()
    if not are_terms_published(kafka):
        terms = TermsPublished(DEMO_TERMS, today, major=False, terms=EVERY_OUTAGE)
        asyncio.run(publish_events(kafka, [terms], "/garant/demo"))
    _keep_built_in_terms()
    anna = {"account": ACCOUNT, "addresses": [CUSTOMER], "name": "Anna Keller", "language": "en"}
    SUPPORT.call(PUT_CONTACT, "anna", body={**anna, "subscription": SUBSCRIPTION})
    return (
        f"Account {ACCOUNT} has subscription {SUBSCRIPTION} at CHF {PRICE} a month. By the terms of the "
        f"demonstration ({DEMO_TERMS}) every outage earns a credit, not only those over 24 hours. {CUSTOMER} "
        "writes to support."
    )


def _keep_built_in_terms() -> None:
    """Chooses the built-in terms, because the demo's history begins before its own terms."""
    try:
        SUPPORT.call(KEEP_TERMS)
    except RequestRefused as refusal:
        if refusal.status != HTTPStatus.CONFLICT:  # the user's own terms may deny the built-in ones
            raise
    BILLING.call(GET_REGION)  # makes billing copy the choice now


def has_subscription() -> bool:
    """Whether billing has the subscription of the demo application."""
    return any(row.subscription == SUBSCRIPTION for row in BILLING.read_all(LIST_SUBSCRIPTIONS))


def has_other_customers(kafka: KafkaSettings) -> bool:
    """Whether Kafka has a subscription event for any account other than the demo's."""
    return any(record.key != ACCOUNT.encode() for record in read_topic(kafka, SUBSCRIPTION_EVENTS))


def _start_subscription(**dates: str) -> None:
    subscription = {
        **{"account": ACCOUNT, "subscription": SUBSCRIPTION, "targets": [TARGET], "deployment": "cloud"},
        **{"price": PRICE, "currency": "CHF", "term": "month", "language": "en"},
    }
    BILLING.call(START_SUBSCRIPTION, body={**subscription, **dates})


def are_terms_published(kafka: KafkaSettings) -> bool:
    """Whether the demonstration's terms are on the topic."""
    events = (decode_event(record.value or b"") for record in read_topic(kafka, TERMS_EVENTS))
    return any(isinstance(event, TermsPublished) and event.version in DEMO_VERSIONS for event in events)
