"""`garant verify` compares billing's subscriptions with what other producers have published."""

from datetime import date

from garant.events import SubscriptionChanged
from garant.events.codec import encode
from garant.money import Amount
from services.billing.subscriptions.store import record_event
from services.billing.tables import EVENT_OUTBOX
from shared.database import wall_clock
from shared.topics import SUBSCRIPTION_EVENTS
from tests.cli.kit.archives import publish as publish_outbox
from tests.cli.kit.verified_history import differences, verify
from tests.services.billing.kit.basics import started


def test_another_producers_price_is_reported_before_any_credit_exists(topics, billing, publish):
    record_event(billing, started(price="2100.00"), wall_clock)
    publish_outbox(topics, billing, EVENT_OUTBOX)
    change = SubscriptionChanged("A-1", "S-1", date(2026, 11, 1), price=Amount(21_000_00))
    publish(SUBSCRIPTION_EVENTS, encode(change))
    detail = "from 2026-11-01, price is 21000.00 in the SLA service and 2100.00 in billing"
    assert differences("--settle", "3600") == {"mismatched-subscription:S-1/price/2026-11-01": detail}
    record_event(billing, change, wall_clock)
    assert differences("--settle", "3600") == {}


def test_not_everything_agrees_if_billing_lacks_a_subscription(billing, publish):
    publish(SUBSCRIPTION_EVENTS, encode(started()))
    assert (
        "Not compared:\n  1 subscription of other producers that billing lacks, such as S-1."
        in verify().stdout
    )
