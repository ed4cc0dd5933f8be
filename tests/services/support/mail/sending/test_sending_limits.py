"""People get their emails first, and bulk email leaves them a part of the relay's limits."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.time import DAY, HOUR, MINUTE, Instant
from services.support.gauges import update_gauges
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.outbox import queue_email
from services.support.mail.sending.sending_limits import TO_SUBSCRIBERS, compute_budget, count_over_budget
from services.support.mail.sending.smtp_client import Accepted
from services.support.mail.servers.options import NO_LIMITS, SendingLimits
from services.support.metrics import REGISTRY
from services.support.settings import SupportSettings
from shared.database import write_transaction
from tests.kit.mail.relay import Relay
from tests.kit.waiting import until
from tests.services.support.kit.basics import SetClock, api_client, serve_api
from tests.services.support.kit.outgoing_emails import SHARED_ADDRESS, delivering, outgoing_email, read_states

NOW = Instant(1_700_000_000_000)


def queue(engine: Engine, purpose: str, count: int = 1, at: int = NOW) -> None:
    with write_transaction(engine) as connection:
        for number in range(count):
            name = f"{purpose}.{number}"
            queue_email(connection, name, purpose, outgoing_email(name, date_ms=at))


def send_due(engine: Engine, limits: SendingLimits, at: int = NOW) -> list[str]:
    """The relay accepts what is due; returns the purposes in order."""
    with write_transaction(engine) as connection:
        due = select_due_emails(connection, Instant(at), 100, (), limits)
        for email in due:
            record_result(connection, email, Accepted("OK"), Instant(at))
    return [email.id.partition(".")[0] for email in due]


@pytest.mark.parametrize(
    ("sent", "left"),
    [((0, 0), (100, 1500)), ((100, 0), (0, 1500)), ((10, 1500), (90, 0)), ((0, 1700), (0, 0))],
)
def test_confirmations_have_a_budget_of_their_own(sent: tuple[int, int], left: tuple[int, int]) -> None:
    assert tuple(compute_budget(2_000, *sent, for_confirmations=one) for one in (True, False)) == left


@pytest.mark.parametrize(
    ("settings", "limits"),
    [
        ({"mail_provider": "google"}, SendingLimits(2_000)),
        ({"smtp_host": "smtp.gmail.com", "smtp_user": "a@gmail.com"}, SendingLimits(500)),
        ({"mail_provider": "google", "smtp_host": "relay.example"}, NO_LIMITS),
        ({"mail_provider": "microsoft", "smtp_daily_limit": 0}, NO_LIMITS),
        ({"smtp_host": "relay.example", "smtp_daily_limit": 300}, SendingLimits(300)),
    ],
)
def test_only_a_providers_relay_is_limited_by_default(
    settings: dict[str, Any], limits: SendingLimits
) -> None:
    assert SupportSettings(**settings).delivery().limits == limits


def test_people_come_first_however_long_bulk_email_has_waited(engine: Engine) -> None:
    order = ["reply", "invoice", "status-incident", "statement", "status-change", "status-confirm"]
    for days, purpose in enumerate(order):
        queue(engine, purpose, at=NOW - days * DAY)
    assert send_due(engine, NO_LIMITS) == order


@pytest.mark.parametrize(("limits", "period"), [(SendingLimits(20), DAY), (SendingLimits(999, 20), MINUTE)])
def test_bulk_email_over_the_budget_goes_out_later(
    engine: Engine, limits: SendingLimits, period: int
) -> None:
    queue(engine, "status-confirm", 3)
    assert send_due(engine, limits) == ["status-confirm"]
    queue(engine, "invoice", 5)
    queue(engine, "status-incident", 12)
    assert Counter(send_due(engine, limits)) == {"invoice": 5, "status-incident": 10}
    queue(engine, "reply", 6)
    assert send_due(engine, limits, NOW + period - 1) == ["reply"] * 6
    assert Counter(send_due(engine, limits, NOW + period)) == {"status-incident": 2, "status-confirm": 1}


def test_an_email_over_the_budget_says_so_and_raises_no_alert(engine: Engine) -> None:
    clock, settings = SetClock(), SupportSettings(smtp_daily_limit=20)
    queue(engine, "status-confirm", 2, clock() - HOUR)
    send_due(engine, settings.sending_limits(), clock())
    with serve_api(engine, clock, settings) as url, api_client(url) as http:
        (waiting,) = http.get("/outbox?state=waiting").json()
    assert waiting["reason"].startswith("over the daily budget")
    queue(engine, "reply", at=clock() - MINUTE)
    update_gauges(engine, clock(), settings.sending_limits())
    assert REGISTRY.get_sample_value("garant_support_outgoing_emails_oldest_seconds") == 60


async def test_a_reply_passes_a_batch_in_progress(engine: Engine, relay: Relay) -> None:
    queue(engine, "status-change", 5)
    relay.plan_next(delay_s=600)
    async with delivering(engine, relay, replace(SHARED_ADDRESS, connections=2)):
        await until(lambda: relay.receiving)
        queue(engine, "reply", at=NOW + 1)
        await until(lambda: read_states(engine)["reply.0"] == "accepted")
        assert Counter(read_states(engine).values()) == {"accepted": 1, "waiting": 5}
        relay.stop()


async def test_delivery_stops_at_the_budget(engine: Engine, relay: Relay) -> None:
    queue(engine, "status-incident", 9)
    async with delivering(engine, relay, replace(SHARED_ADDRESS, limits=SendingLimits(6))):
        await until(lambda: len(relay.accepted) >= 4)
        queue(engine, "reply")
        await until(lambda: read_states(engine)["reply.0"] == "accepted")
    assert Counter(read_states(engine).values()) == {"accepted": 5, "waiting": 5}


def test_ups_and_downs_leave_half_of_the_limit_to_other_bulk_email(engine: Engine) -> None:
    queue(engine, "status-change", 16)
    assert send_due(engine, SendingLimits(20)) == ["status-change"] * 5
    assert send_due(engine, SendingLimits(20)) == []
    with write_transaction(engine) as connection:
        assert count_over_budget(connection, 20, NOW, TO_SUBSCRIBERS) == 11
    needed = {"status-incident": 4, "invoice": 3, "statement": 3}
    for purpose, count in needed.items():
        queue(engine, purpose, count)
    assert Counter(send_due(engine, SendingLimits(20))) == needed


def test_ups_and_downs_to_one_subscriber_do_not_overtake_each_other(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        for at, (name, to) in enumerate([("down", "anna"), ("up", "anna"), ("other", "beat")], NOW - 3):
            email = replace(outgoing_email(name, date_ms=at), to=f"{to}@demo.example")
            queue_email(connection, name, "status-change", email)
    assert [send_due(engine, NO_LIMITS) for _ in range(2)] == [["down", "other"], ["up"]]
