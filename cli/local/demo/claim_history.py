"""Creates a demo credit that waits for the customer's claim in the portal. Terms cannot take effect in the
past, so the plan that requires claims begins today, and the outage is today as well."""

from __future__ import annotations

import asyncio
import time
from datetime import date

from msgspec.structs import replace

from cli.local.demo.journal import wait_for_entry
from cli.local.demo.probe_history import Outage
from cli.local.demo.status_posts import call_as_olga
from cli.local.demo.subscription import EVERY_OUTAGE
from cli.local.demo.wait import wait_until
from cli.local.find_broker import find_kafka
from garant.client import BILLING
from garant.client.billing.credits import LIST_SUBSCRIPTION_CREDITS
from garant.client.billing.subscriptions import CHANGE_SUBSCRIPTION
from garant.client.status.targets import CORRECT_DOWNTIME
from garant.events import SubscriptionChanged, terms_event
from garant.terms import BUILT_IN, Claim, CreditTerms, Plan
from garant.time import HOUR, MINUTE, SECOND, Instant, format_instant
from shared.calendar import day_start, local_date
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from shared.runtime.demonstration import DEMO_TERMS_WITH_CLAIMS
from shared.settings import KafkaSettings

_SUBSCRIPTION, _TARGET, _PLAN = "alpine-analytics", "alpine-cloud", "dedicated"
_MARGIN_MS = 10 * SECOND
_DOWN_MS = 40 * MINUTE


def plan_claimed_outage(now_ms: int) -> Outage:
    """Returns a demo outage of up to 40 minutes that lies within today, since new terms cannot apply earlier.
    In the last seconds of a day it lies in the next day, as the terms might be recorded after midnight.
    Around midnight, the outage is shorter and can end after `now_ms`."""
    midnight = day_start(local_date(now_ms + _MARGIN_MS, BUILT_IN.zone), BUILT_IN.zone)
    starts_at = max(midnight, now_ms // MINUTE * MINUTE - 2 * HOUR)
    return Outage(starts_at, max(starts_at + _MARGIN_MS, min(starts_at + _DOWN_MS, now_ms)))


def publish_plan(kafka: KafkaSettings, outage: Outage) -> None:
    """Publishes the demo's terms with a plan that requires claims, effective from the day of `outage`."""
    plans = {_PLAN: Plan(credits=CreditTerms(claim=Claim(within_days=30)))}
    terms = terms_event(DEMO_TERMS_WITH_CLAIMS, _day_of(outage), False, replace(EVERY_OUTAGE, plans=plans))
    asyncio.run(publish_events(kafka, [terms], "/garant/demo"))


def earn_credit(outage: Outage, wait_s: float) -> None:
    """Moves the customer to the plan that requires claims, records `outage`, and waits until billing has
    booked its credit. Raises DemoFailed."""
    change = {"effective_on": str(_day_of(outage)), "plan": _PLAN}
    bruno = BILLING._replace(author="bruno")
    wait_until(
        lambda: bruno.call(CHANGE_SUBSCRIPTION, _SUBSCRIPTION, body=change),
        "Billing does not know the plan",
        wait_s,
    )
    # An outage that overtook the change would earn its credit under the old plan, which needs no claim.
    wait_for_entry(
        find_kafka(),
        lambda _, event: isinstance(event, SubscriptionChanged) and event.plan == _PLAN,
        "The SLA service has not seen the change of plan",
        wait_s,
    )
    time.sleep(max(0, outage.ends_at - wall_clock()) / SECOND)
    correction = {
        "starts_at": format_instant(Instant(outage.starts_at)),
        "ends_at": format_instant(Instant(outage.ends_at)),
        "state": "down",
        "reason": "The server answered the probes, but nobody could log in.",
    }
    call_as_olga(CORRECT_DOWNTIME, _TARGET, body=correction)
    wait_until(
        lambda: BILLING.call(LIST_SUBSCRIPTION_CREDITS, _SUBSCRIPTION),
        "Billing has not booked the credit to claim",
        wait_s,
    )


def _day_of(outage: Outage) -> date:
    return local_date(outage.starts_at, BUILT_IN.zone)
