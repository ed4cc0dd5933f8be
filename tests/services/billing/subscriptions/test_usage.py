"""Usage fees and product names in billing. Today is 15 January 2026."""

import asyncio
from datetime import date

import pytest

from garant.events import UsageCharged
from garant.events.codec import encode
from garant.events.sla import QuarterFigures
from garant.money import Amount
from garant.time import DAY, Instant, plausible_instant
from services.billing.conditions import find_conditions
from services.billing.credits.goodwill import plan_goodwill
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.invoices.store import read_document
from services.billing.subscriptions.published import store_published, store_published_usage
from services.billing.subscriptions.usage.store import read_usage
from services.billing.tables import EVENT_OUTBOX
from shared.kafka.blocking_reader import Record, read_topic
from shared.requests.billing.credits import GiveGoodwill
from shared.topics import DEAD_LETTERS, SUBSCRIPTION_EVENTS
from tests.cli.kit.archives import publish as publish_outbox
from tests.kit import librdkafka
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit, start, started
from tests.services.billing.kit.connectors import ACCEPTED, UNAVAILABLE, webhook  # noqa: F401
from tests.services.billing.kit.missed_months import miss
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller
from tests.services.billing.kit.service import run_service, wait_for
from tests.services.billing.kit.write_offs import LOST, refunds

NOVEMBER = date(2025, 11, 1)


def row(month="2025-11", amount="50.00", subscription="S-1"):
    return {"subscription": subscription, "month": month, "amount": amount}


def enter(http, *rows):
    return [
        one["outcome"] for one in http.post("/usage", json={"rows": rows}).raise_for_status().json()["rows"]
    ]


def published(billing):
    return [
        one.event for one in billing.read(EVENT_OUTBOX.read_unsent) if isinstance(one.event, UsageCharged)
    ]


def charged(amount, at, account="A-1", month="2025-11"):
    return UsageCharged(account, "S-1", month, Amount(amount), Instant(at))


def record(event, at, partition=0):
    return Record(partition=partition, offset=0, timestamp_ms=at, key=b"A-1", value=encode(event), headers={})


def conditions(billing):
    return dict(find_conditions(billing.engine, RULES, None, billing.clock))


@ON_BOTH
def test_only_a_changed_amount_is_published_and_logged(billing, http):
    billing.start()
    assert enter(http, row(), row("2026-01", "0")) == ["new", "new"]
    assert enter(http, row(amount="50")) == ["unchanged"]
    assert enter(http, row(amount="40")) == ["corrected"]
    assert [one.amount for one in published(billing)] == [50_00, 0, 40_00]
    first = http.get("/usage?limit=1")
    assert first.json() == [row(amount="40.00") | {"account": "A-1"}]
    assert [one["month"] for one in http.get(first.url.join(first.links["next"]["url"])).json()] == [
        "2026-01"
    ]
    assert [one["action"] for one in http.get("/activity?account=A-1").json()] == [
        "subscription.usage_set"
    ] * 2


def test_released_clients_see_no_usage_among_the_events_and_can_still_change(billing, http):
    billing.start()
    enter(http, row())
    (last,) = http.get("/subscription-events?account=A-1").json()
    body = {"ends_on": "2026-06-01", "last_event": last["sequence"]}
    assert http.post("/subscriptions/S-1/cancellation", json=body).status_code == 201


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        (row(), "another row"),
        (row("2024-12"), "no day of service"),
        (row("2025-12"), "no day of service"),
        (row("2026-02"), "has not begun"),
        (row(subscription="S-2"), "no such subscription"),
        (row("2025-13"), "month"),
        (row("2025-10", "-1"), "amount"),
    ],
)
def test_a_wrong_row_refuses_all(billing, http, wrong, reason):
    billing.start(starts_on="2025-01-31")
    billing.cancel("2025-12-01")
    answer = http.post("/usage", json={"rows": [row("2025-01"), row(), wrong]})
    assert (answer.status_code, reason in answer.text, published(billing)) == (422, True, [])


@pytest.mark.parametrize("store", [store_published, store_published_usage])
def test_the_latest_published_amount_applies_and_an_entry_wins_over_it(billing, http, store):
    billing.start()
    ahead = billing.clock() + DAY
    events = charged(1, ahead), charged(2, ahead), charged(3, ahead - 1), charged(4, ahead + 1, "A-2")
    store(billing.engine, [record(one, ahead) for one in events], billing.clock)
    assert billing.read(read_usage, "S-1") == {NOVEMBER: 2}
    enter(http, row())
    assert [one.at for one in published(billing)] == [ahead + 1]
    store(billing.engine, [record(charged(5, plausible_instant(2**60)), ahead)], billing.clock)
    assert "latest possible" in http.post("/usage", json={"rows": [row()]}).text


def test_usage_before_the_start_counts_only_from_another_partition(billing):
    early = record(charged(1, 1), 1, partition=1), record(charged(2, 2), 2)
    store_published(billing.engine, [*early, record(started(), 3)], billing.clock)
    store_published_usage(billing.engine, early, billing.clock)
    assert billing.read(read_usage, "S-1") == {NOVEMBER: 1}


@ON_BOTH
def test_staff_are_told_of_missed_and_credited_months_without_usage(billing, http):
    billing.start()
    billing.cancel("2025-12-01")
    miss(billing, "2025-02")
    miss(billing, "2025-05")
    close_month(billing, "2025-06")
    billing.book(credit("5.00", cause="outage", period="2025-07-03T10:00:00.000Z"))
    miss(billing, "2025-12", met=None, quarter=QuarterFigures(9, 0, 0, 1, "88.888", False))
    assert "usage_missing" not in conditions(billing)
    enter(http, row("2025-03"))
    months = [one["month"] for one in http.get("/missing-usage").json()]
    assert months == ["2025-05", "2025-07", "2025-10", "2025-11"]
    assert conditions(billing)["usage_missing"].value == 4
    enter(http, *(row(month, "0") for month in months))
    assert "usage_missing" not in conditions(billing)


def test_only_a_closed_months_usage_starts_a_quiet_period(billing, http):
    billing.start()
    close_month(billing, "2025-11")
    for month, quiet in (("2026-01", []), ("2025-11", ["S-1"])):
        enter(http, row(month))
        assert list(billing.read(find_quiet_periods, ["S-1"], 15, billing.clock())) == quiet


@ON_BOTH
def test_staff_are_told_of_a_credit_that_invoices_of_0_cannot_deduct(billing, http):
    billing.start(price="0.00")
    enter(http, row())
    billing.book(credit("5.00"))
    assert [(one.total, one.carried_over) for one in billing.issue("2025-01-01")] == [(0, 5_00)]
    assert conditions(billing)["credit_without_fee"].subject == CREDIT
    billing.settle(CREDIT, "5.00")
    assert "credit_without_fee" not in conditions(billing)


def test_a_leavers_credit_does_not_lapse_where_usage_could_have_deducted_it(billing, http, tmp_path):
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(price="0.00")
    billing.cancel("2026-01-01")
    billing.issue("2025-01-01", rules)
    close_month(billing, "2025-12")
    enter(http, row("2025-10"), row("2025-12", "3.00"))
    billing.book(credit("5.00", **LOST))
    assert refunds(billing, rules) == ["3.00"]


def test_goodwill_in_percent_counts_the_months_usage(billing, http):
    billing.start(price="0.00")
    enter(http, row("2026-01"))
    body = {"goodwill": "G-1", "subscriptions": ["S-1"], "percent": "10", "reason": "Sorry", "author": "anna"}
    credits, _ = billing.read(plan_goodwill, GiveGoodwill(**body), billing.clock(), "UTC")
    assert [one.credit.total for one in credits] == [5_00]


def test_a_product_name_is_on_invoices_and_can_be_removed(billing, http, tmp_path):
    start(http, "S-1", product=" Maps\n API ")
    move_to(billing, "CH")
    assert http.get("/subscriptions").json()[0]["product"] == "Maps API"
    invoice = billing.issue("2026-01-15", rules_with_seller(tmp_path))[0]
    assert "Maps API" in billing.read(read_document, invoice.number).lines[0].text
    http.put("/subscriptions/S-1/product", json={"product": ""})
    assert "product" not in http.get("/subscriptions/S-1").json()
    assert http.put("/subscriptions/S-2/product", json={"product": "API"}).status_code == 404


async def test_a_call_that_is_repeated_after_a_renaming_keeps_its_id(billing, http, webhook):  # noqa: F811
    billing.start(price="0.00")
    billing.book(credit("5.00"))
    await webhook.transfer(UNAVAILABLE)
    http.put("/subscriptions/S-1/product", json={"product": "Maps"})
    await webhook.transfer(ACCEPTED)
    lost, repeated = webhook.received
    assert b"Maps" in repeated.body
    assert lost.headers["webhook-id"] == repeated.headers["webhook-id"]


@pytest.mark.parametrize("invoiced_by", ["api", "garant"])
async def test_a_lost_database_gets_its_own_and_foreign_usage_from_kafka(
    topics, billing, http, tmp_path, monkeypatch, invoiced_by
):
    monkeypatch.setattr("services.billing.app._UPDATE_GAUGES_EVERY_S", 0.01)  # the lag must know the topic
    billing.start()
    enter(http, row())
    await asyncio.to_thread(publish_outbox, topics, billing.engine, EVENT_OUTBOX)
    foreign = [started("S-2"), charged(7_00, 1, month="2025-12")]
    url = f"sqlite:///{tmp_path / 'lost.db'}"
    async with run_service(topics, url, tmp_path, invoiced_by=invoiced_by) as service:
        await wait_for(service.is_ready)
        await asyncio.to_thread(
            librdkafka.produce, topics, SUBSCRIPTION_EVENTS, foreign, transaction="commit"
        )
        await wait_for(lambda: service.request("GET", "/usage?after=2025-11/S-1"))
        assert [one["amount"] for one in await service.request("GET", "/usage")] == ["50.00", "7.00"]
    if invoiced_by == "garant":  # a switch still finds what the other system has published before
        async with run_service(topics, url, tmp_path, invoiced_by="api") as service:
            await wait_for(service.is_ready)
            await wait_for(lambda: service.request("GET", "/subscriptions?after=S-1"))
    assert await asyncio.to_thread(lambda: list(read_topic(topics, DEAD_LETTERS))) == []


@ON_BOTH
def test_a_price_of_0_awaits_usage_from_its_first_month_once_any_was_entered(billing, http):
    billing.start(price="0.00")
    billing.start(subscription="S-2")
    miss(billing, "2025-01")
    miss(billing, "2025-01", subscription="S-2")
    assert http.get("/missing-usage").json() == []
    enter(http, row(subscription="S-2"))
    assert conditions(billing)["usage_missing"].value == 1
    miss(billing, "2025-02", met=True, down_ms=1)
    miss(billing, "2025-03", met=None, down_ms=2 * DAY)  # its outage would earn a credit of 0
    assert [one["month"] for one in http.get("/missing-usage").json()] == ["2025-01", "2025-03"]
    assert conditions(billing)["usage_missing"].value == 2
