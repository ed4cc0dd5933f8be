"""Deliver the emails in the outbox to a real SMTP server: each at least once, with the same Message-ID."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, select, update
from sqlalchemy.exc import OperationalError
from structlog.testing import capture_logs

from garant.time import Instant
from services.support.mail.reading.threads import find_linked_ticket
from services.support.mail.sending import delivery
from services.support.mail.sending.bounce_causes import find_cause
from services.support.mail.sending.delivery import deliver_emails
from services.support.mail.sending.due_emails import record_result
from services.support.mail.sending.outbox import queue_email, resend_email
from services.support.mail.servers.options import DeliveryOptions, SmtpRelay
from services.support.tables import outgoing_emails
from shared.database import wall_clock, write_transaction
from tests.kit.broken_steps import break_for
from tests.kit.mail.relay import Relay
from tests.kit.waiting import WITHIN_S, until
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, open_ticket
from tests.services.support.kit.outgoing_emails import (
    SHARED_ADDRESS,
    delivering,
    outgoing_email,
    queue,
    queue_all,
    read_outbox,
    read_states,
)

OWN_ADDRESSES = DeliveryOptions(OUR_ADDRESS, OUR_ADDRESS.replace("@", "+*@"), poll_s=0.02)
ONE_AT_A_TIME = DeliveryOptions(OUR_ADDRESS, poll_s=0.02, connections=1)

ONE_BY_ONE = """
import asyncio, sys
from services.support.mail.sending.delivery import DeliveryOptions, deliver_emails
from services.support.mail.sending.smtp_client import SmtpRelay
from services.support.tables import SUPPORT_DATABASE
from shared.database import open_engine, wall_clock
url, port, sender = sys.argv[1:]
relay, options = SmtpRelay("127.0.0.1", int(port)), DeliveryOptions(sender, poll_s=0.02, connections=1)
asyncio.run(deliver_emails(open_engine(url, SUPPORT_DATABASE), relay, options, wall_clock))
"""
"""A process that delivers emails one after the other."""


async def wait_for_states(engine: Engine, **expected: str) -> None:
    await until(lambda: read_states(engine) == expected)


def read_tokens(engine: Engine) -> set[str | None]:
    with engine.connect() as connection:
        return set(connection.scalars(select(outgoing_emails.c.return_token)))


async def test_each_email_goes_out_once_with_a_return_address_of_its_own(
    engine: Engine, relay: Relay
) -> None:
    queue_all(engine, "one", "two")
    async with delivering(engine, relay, OWN_ADDRESSES):
        await wait_for_states(engine, one="accepted", two="accepted")
        queue_all(engine, "one")
        await asyncio.sleep(0.1)
    assert [email.recipients for email in relay.accepted] == [(ANNA,)] * 2
    expected = {f"support+{token}@garant.example" for token in read_tokens(engine)}
    assert {email.mail_from for email in relay.accepted} == expected
    assert len(expected) == 2


async def test_a_relay_that_allows_only_our_address_gets_emails_with_that_one(
    engine: Engine, relay: Relay
) -> None:
    relay.only_sender = OUR_ADDRESS
    queue_all(engine, "one")
    async with delivering(engine, relay, OWN_ADDRESSES):
        await wait_for_states(engine, one="accepted")
    assert read_tokens(engine) == {None}
    assert [email.mail_from for email in relay.accepted] == [OUR_ADDRESS]


async def test_the_relay_may_refuse_the_return_address_after_the_text_as_microsoft_365_does(
    engine: Engine, relay: Relay
) -> None:
    async with delivering(engine, relay, OWN_ADDRESSES):
        relay.plan_next(answer="554 5.2.252 SendAsDenied; support not allowed to send as support+r1")
        queue_all(engine, "one")
        await wait_for_states(engine, one="accepted")
        relay.plan_next(answer="554 5.6.0 cannot be converted")
        queue_all(engine, "two")
        await wait_for_states(engine, one="accepted", two="refused")
    assert [email.mail_from for email in relay.accepted] == [OUR_ADDRESS]


async def test_a_refused_email_shows_why_and_holds_up_no_other(engine: Engine, relay: Relay) -> None:
    relay.answer(ANNA, f"550 5.1.1 <{ANNA}> no such user")
    with write_transaction(engine) as connection:
        queue(connection, wall_clock())
        queue(connection, wall_clock(), "two", "bob@demo.example")
    async with delivering(engine, relay):
        await wait_for_states(engine, one="refused", two="accepted")
    assert read_outbox(engine)["one"].reason == "550 5.1.1 <(address)> no such user"


async def test_while_the_relay_is_away_emails_wait(engine: Engine, relay: Relay) -> None:
    relay.stop()
    names = [str(number) for number in range(10)]
    queue_all(engine, *names)
    async with delivering(engine, relay):
        await until(lambda: any(email.reason for email in read_outbox(engine).values()))
        assert set(read_states(engine).values()) == {"waiting"}
        relay.start()
        await wait_for_states(engine, **dict.fromkeys(names, "accepted"))
    assert [relay.copies(outgoing_email(name).message_id) for name in names] == [1] * 10


@pytest.mark.parametrize(("moment", "copies"), [("before-dot", 1), ("after-accepting", 2)])
async def test_an_email_whose_connection_broke_is_sent_again(
    engine: Engine, relay: Relay, moment: str, copies: int
) -> None:
    relay.plan_next(hang_up=moment)
    queue_all(engine, "one")
    async with delivering(engine, relay):
        await wait_for_states(engine, one="accepted")
    assert relay.copies(outgoing_email("one").message_id) == copies


@pytest.mark.slow
async def test_killed_before_the_relays_answer_is_stored_only_that_email_is_sent_twice(
    engine: Engine, relay: Relay
) -> None:
    names = [str(number) for number in range(4)]
    queue_all(engine, *names)
    url = engine.url.render_as_string(hide_password=False)
    process = await asyncio.to_thread(
        subprocess.run,
        [sys.executable, "-c", ONE_BY_ONE, url, str(relay.port), OUR_ADDRESS],
        env={**os.environ, "GARANT_FAILPOINTS": "email.accepted:2"},
        check=False,
    )
    assert process.returncode == -signal.SIGKILL
    assert list(read_states(engine).values()).count("accepted") == 1
    async with delivering(engine, relay):
        await wait_for_states(engine, **dict.fromkeys(names, "accepted"))
    assert [relay.copies(outgoing_email(name).message_id) for name in names] == [1, 2, 1, 1]


async def test_stopped_in_order_no_email_is_sent_twice(
    engine: Engine, relay: Relay, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("services.support.mail.sending.delivery._GRACE_S", WITHIN_S)
    names = [str(number) for number in range(12)]
    for _ in range(4):
        relay.plan_next(delay_s=1)
    queue_all(engine, *names)
    async with delivering(engine, relay):
        await until(relay.has_no_plan)
    states = list(read_states(engine).values())
    assert len(relay.accepted) == states.count("accepted") == 4
    assert states.count("waiting") == 8


@pytest.mark.parametrize("database", ["postgresql"], indirect=True)  # a SQLite file belongs to one process
async def test_of_two_instances_on_one_database_one_delivers(engine: Engine, relay: Relay) -> None:
    names = [str(number) for number in range(20)]
    async with delivering(engine, relay), delivering(engine, relay):
        queue_all(engine, *names)
        await wait_for_states(engine, **dict.fromkeys(names, "accepted"))
    assert len(relay.accepted) == 20


@pytest.mark.parametrize(
    "names", [("own", "own"), ("new", "newer"), ("new", "new")], ids=["ours", "new ones", "one new one"]
)
async def test_a_reply_and_its_copy_go_out_once_whichever_message_ids_exchange_names(
    engine: Engine, http: httpx.Client, relay: Relay, names: tuple[str, str]
) -> None:
    ticket = open_ticket(http)
    reply, ids = outgoing_email("own"), [outgoing_email(name).message_id for name in names]
    with write_transaction(engine) as connection:
        for id, email in (("a", reply), ("b", outgoing_email("copy", "bob@demo.example"))):
            queue_email(connection, id, "reply", email, ticket=ticket, shared=reply)
    for id in ids * 2:
        relay.plan_next(answer=f"250 2.0.0 OK {id} [Hostname=host.outlook.example]")
    async with delivering(engine, relay, ONE_AT_A_TIME):
        await wait_for_states(engine, a="accepted", b="accepted")
        with write_transaction(engine) as connection:
            connection.execute(update(outgoing_emails).values(state="bounced"))
            for id in "ab":
                resend_email(connection, id, lambda: Instant(0))
        await wait_for_states(engine, a="accepted", b="accepted")
    assert len(relay.accepted) == 4
    with engine.connect() as connection:
        assert set(ids) <= set(connection.scalars(select(outgoing_emails.c.message_id)))
        assert {find_linked_ticket(connection, id) for id in ids} == {ticket}


async def test_control_characters_in_the_relays_answer_do_no_harm(engine: Engine, relay: Relay) -> None:
    relay.plan_next(answer="250 2.0.0 OK <a\0b@host.example> [Hostname=\0\x1b]")
    queue_all(engine, "one")
    async with delivering(engine, relay):
        await wait_for_states(engine, one="accepted")


@pytest.mark.parametrize(
    ("step", "answer", "state", "copies"),
    [
        ("get_email", "250 OK", "refused", 0),
        ("_send", "250 OK", "refused", 0),
        ("_record_result", "451 later", "refused", 0),
        ("_record_result", "250 OK", "accepted", 1),
        ("_record_message_id", "250 2.0.0 OK <new@host.example> [Hostname=host]", "accepted", 1),
        ("record_result", "250 OK", "waiting", 1),
    ],
)
async def test_an_email_that_fails_unexpectedly_is_not_repeated_and_holds_up_no_other(
    engine: Engine,
    relay: Relay,
    monkeypatch: pytest.MonkeyPatch,
    step: str,
    answer: str,
    state: str,
    copies: int,
) -> None:
    break_for(monkeypatch, delivery, step, "test/one", ValueError(f"no such user {ANNA}"))
    if step not in ("get_email", "_send"):
        relay.plan_next(answer=answer)
    queue_all(engine, "one", "two")
    with capture_logs() as logs:
        async with delivering(engine, relay, ONE_AT_A_TIME):
            await wait_for_states(engine, one=state, two="accepted")
    assert relay.copies(outgoing_email("one").message_id) == copies
    assert {line["row"] for line in logs if line["event"] == "queue.set_aside"} == {"test/one"}
    assert ANNA not in str(logs)
    if state == "refused":
        reason = read_outbox(engine)["one"].reason or ""
        assert (reason, find_cause(reason)) == (
            "set aside after an unexpected error in Garant (ValueError)",
            "other",
        )


async def test_acceptances_are_stored_although_the_database_was_away_for_a_moment(
    engine: Engine, relay: Relay, monkeypatch: pytest.MonkeyPatch
) -> None:
    failures: list[None] = []

    def record(*args: Any) -> None:
        if len(failures) < 4:
            failures.append(None)
            args[0].invalidate()
            raise OperationalError(None, None, ConnectionError())
        record_result(*args)

    monkeypatch.setattr(delivery, "record_result", record)
    monkeypatch.setattr(delivery, "_GRACE_S", WITHIN_S)
    for _ in range(3):
        relay.plan_next(delay_s=0.5)
    queue_all(engine, "a", "b", "c")
    task = asyncio.create_task(
        deliver_emails(engine, SmtpRelay(relay.host, relay.port), SHARED_ADDRESS, wall_clock)
    )
    await until(lambda: len(failures) > 1)
    task.cancel()  # as the service does when another of its tasks meets the same failure
    with pytest.raises((OperationalError, asyncio.CancelledError)):
        await task
    assert list(read_states(engine).values()) == ["accepted"] * len(relay.accepted) == ["accepted"] * 3
