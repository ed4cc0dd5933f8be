"""Webhooks: signed calls over real HTTPS, repeated for a day, and never to a private address."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest.mock import patch

import httpx2 as httpx
import pytest
from msgspec.structs import replace
from sqlalchemy import Engine, select, update

from garant.client.status.targets import UptimeStatus
from garant.time import DAY, SECOND, Instant
from services.status.api import build_api
from services.status.page.subscribers.announcements import Announcement
from services.status.page.subscribers.webhooks import delivery
from services.status.page.subscribers.webhooks.addresses import (
    AddressRules,
    WebhookAddressRefused,
    check_reachable,
    check_url,
    system_lookup,
)
from services.status.page.subscribers.webhooks.delivery import (
    GIVE_UP_AFTER_MS,
    RETRY_PAUSES_MS,
    QueuedCall,
    deliver_calls,
    post,
)
from services.status.page.subscribers.webhooks.store import (
    add_webhook,
    latest_calls,
    list_webhooks,
    queue_calls,
    queue_test,
    remove_webhook,
)
from services.status.tables import webhook_calls
from services.support.mail.sending.smtp_session import open_session
from services.support.mail.servers.options import SmtpRelay
from shared.database import read_transaction, write_transaction
from tests.kit.broken_steps import break_for
from tests.kit.databases import SetClock
from tests.kit.waiting import until
from tests.kit.webhook_receiver import WEBHOOK_HOST, WebhookReceiver
from tests.services.status.kit.basics import NOW, change, clock
from tests.services.status.kit.projected_page import page_config
from tests.services.status.kit.webhooks import PAGE, local, queue, states

SECRET = "whsec_" + base64.b64encode(b"0" * 32).decode()


@pytest.fixture(autouse=True)
def patient_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    """Receivers may take as long as the machine does, and the delivery does not rest for long."""
    monkeypatch.setattr(delivery, "_CHECK_EVERY_S", 0.05)
    monkeypatch.setattr(delivery, "TIMEOUT_S", 600.0)


@pytest.fixture
async def receiver(tmp_path: Path) -> AsyncIterator[WebhookReceiver]:
    async with WebhookReceiver(tmp_path).listening() as found:
        yield found


def queued_call(url: str, body: str = '{"a":"é"}') -> QueuedCall:
    return QueuedCall("msg_1", "h1", url, SECRET, body, NOW, 0)


@asynccontextmanager
async def delivering(engine: Engine, rules: AddressRules, at: SetClock) -> AsyncIterator[list[None]]:
    """Yields a list that grows with each round of the delivery."""
    rounds: list[None] = []
    task = asyncio.create_task(deliver_calls(engine, rules, at, lambda: rounds.append(None)))
    try:
        yield rounds
    finally:
        task.cancel()
        await asyncio.wait({task})


async def pass_rounds(rounds: list[None]) -> None:
    """Waits until the delivery has looked for due calls three more times."""
    rounds.clear()
    await until(lambda: len(rounds) > 3)


# Where webhooks may go


@pytest.mark.parametrize(
    "url",
    [
        *("http://hooks.demo.example/", "ftp://hooks.demo.example/", "hooks.demo.example", "https://", ""),
        *("https://user:secret@hooks.demo.example/", "https://@hooks.demo.example/", "https://a.example/#x"),
        *("https://hooks.demo.example:0/", "https://hooks.demo.example:99999/", "https://a b.example/"),
        *("https://127.0.0.1/", "https://[::1]/", "https://[::ffff:10.0.0.1]/", "https://10.0.0.1:8443/x"),
        *("https://a.example/\r\nHost: evil", "https://münchen.example/", "https://a.example/" + "x" * 2_000),
        *("file:///etc/passwd", "https://a_%31.example/", "https://[fe80::1%25eth0]/"),
    ],
)
def test_invalid_urls_are_refused_with_a_reason(url: str) -> None:
    with pytest.raises(WebhookAddressRefused, match=r"."):
        check_url(url, AddressRules())


async def test_names_of_this_machine_are_refused_in_any_spelling() -> None:
    for host in ("localhost", "2130706433", "0x7f.1", "127.1", "017700000001"):
        with pytest.raises(WebhookAddressRefused):
            await check_reachable(f"https://{host}/", AddressRules())
    assert "127.0.0.1" in await system_lookup("localhost")


async def test_a_name_with_one_private_address_among_public_ones_is_refused(
    receiver: WebhookReceiver,
) -> None:
    async def both(_host: str) -> list[str]:
        return ["9.9.9.9", "127.0.0.1"]

    rules = AddressRules(ca_file=receiver.ca_file, lookup=both)
    with pytest.raises(WebhookAddressRefused, match="loopback"):
        await check_reachable(receiver.url, rules)
    assert "loopback" in (await post(queued_call(receiver.url), rules, NOW)).reason
    assert receiver.connections == 0


async def test_a_name_that_resolves_to_another_address_later_reaches_nothing(
    receiver: WebhookReceiver,
) -> None:
    """DNS rebinding: public when it is added, this machine a moment later."""
    asked: list[str] = []

    async def rebinding(host: str) -> list[str]:
        asked.append(host)
        return ["9.9.9.9"] if len(asked) == 1 else ["127.0.0.1"]

    rules = AddressRules(ca_file=receiver.ca_file, lookup=rebinding)
    await check_reachable(receiver.url, rules)
    answer = await post(queued_call(receiver.url), rules, NOW)
    assert (answer.status, "loopback" in answer.reason) == (None, True)
    assert receiver.connections == 0
    assert len(asked) == 2  # looked up once for one posting: what was checked is what is connected to


async def test_tls_verifies_the_name_although_the_connection_goes_to_the_address(
    receiver: WebhookReceiver,
) -> None:
    assert (
        await post(queued_call(receiver.url), local(receiver), NOW)
    ).accepted  # 127.0.0.1, as hooks.demo.example
    other = receiver.url.replace(WEBHOOK_HOST, "other.demo.example")
    answer = await post(queued_call(other), local(receiver), NOW)
    assert (answer.accepted, "no connection" in answer.reason) == (False, True)
    strangers = await post(queued_call(receiver.url), local(receiver, ca_file=None), NOW)
    assert "certificate" in strangers.reason.lower()
    assert len(receiver.received) == 1


async def test_calls_share_one_tls_context_until_the_authorities_change(
    receiver: WebhookReceiver, tmp_path: Path
) -> None:
    (tmp_path / "other").mkdir()
    other, rules = WebhookReceiver(tmp_path / "other"), local(receiver, ca_file=both(tmp_path, receiver))
    with patch.object(ssl, "create_default_context", wraps=ssl.create_default_context) as create:
        for _ in range(3):
            assert (await post(queued_call(receiver.url), rules, NOW)).accepted
    assert create.call_count == 1
    both(tmp_path, other)
    assert "certificate" in (await post(queued_call(receiver.url), rules, NOW)).reason.lower()


async def test_a_call_does_not_make_emails_offer_http_to_their_relay(receiver: WebhookReceiver) -> None:
    rules, hello = local(receiver), asyncio.Future[bytes]()
    assert (await post(queued_call(receiver.url), rules, NOW)).accepted

    async def read_hello(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        header = await reader.readexactly(5)
        hello.set_result(await reader.readexactly(int.from_bytes(header[3:])))
        writer.close()

    async with await asyncio.start_server(read_hello, "127.0.0.1", 0) as relay:
        with pytest.raises(ConnectionError):
            await open_session(
                SmtpRelay(*relay.sockets[0].getsockname(), tls="implicit", ca_file=rules.ca_file)
            )
    assert b"http/1.1" not in hello.result()


# What is posted


async def test_a_call_is_signed_as_standard_webhooks_are(receiver: WebhookReceiver) -> None:
    assert (await post(queued_call(receiver.url), local(receiver), NOW)).accepted
    (got,) = receiver.received
    assert got.path == "/in?token=of-theirs"
    assert got.headers["host"] == f"{WEBHOOK_HOST}:{receiver.port}"
    assert got.headers["content-type"] == "application/json"
    assert got.body == '{"a":"é"}'.encode()
    sent_at = got.headers["webhook-timestamp"]
    assert sent_at == str(NOW // 1_000)
    signed = got.headers["webhook-id"].encode() + b"." + sent_at.encode() + b"." + got.body
    expected = base64.b64encode(hmac.digest(b"0" * 32, signed, "sha256")).decode()
    assert got.headers["webhook-signature"] == f"v1,{expected}"


async def test_redirects_are_not_followed_and_long_answers_not_read(receiver: WebhookReceiver) -> None:
    receiver.answer = b"HTTP/1.1 307 Go\r\nLocation: https://127.0.0.1/\r\nContent-Length: 0\r\n\r\n"
    answer = await post(queued_call(receiver.url), local(receiver), NOW)
    assert (answer.accepted, answer.status, receiver.connections) == (False, 307, 1)
    size = 64 * 1024 * 1024
    receiver.answer = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size + b"x" * size
    assert (await post(queued_call(receiver.url), local(receiver), NOW)).accepted
    assert receiver.sent < size // 4
    receiver.answer = b"HTTP/1.1 200 OK\r\n" + b"X: y\r\n" * 100_000
    assert (await post(queued_call(receiver.url), local(receiver), NOW)).status is None
    receiver.answer = b"SSH-2.0-OpenSSH\r\n"
    assert "no valid response" in (await post(queued_call(receiver.url), local(receiver), NOW)).reason


async def test_a_receiver_must_answer_in_time(
    receiver: WebhookReceiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(delivery, "TIMEOUT_S", 0.3)
    receiver.wait_s = 60
    answer = await post(queued_call(receiver.url), local(receiver), NOW)
    assert (answer.status, answer.reason) == (None, "no complete response within 0.3 s")


async def test_plain_http_must_be_allowed(receiver: WebhookReceiver) -> None:
    url = receiver.url.replace("https", "http")
    assert "https" in (await post(queued_call(url), local(receiver), NOW)).reason
    assert receiver.connections == 0
    assert check_url(url, AddressRules(allow_http=True)) == url


# Until it is accepted


async def test_each_announcement_is_posted_once(engine: Engine, receiver: WebhookReceiver) -> None:
    queue(engine, receiver.url, number=5)
    async with delivering(engine, local(receiver), clock(NOW + 10)) as rounds:
        await until(lambda: {state for state, _, _ in states(engine)} == {"delivered"})
        await pass_rounds(rounds)
    bodies = [json.loads(one.body) for one in receiver.received]
    assert len(bodies) == len({one.headers["webhook-id"] for one in receiver.received}) == 5
    assert {one["announcement"] for one in bodies} == {f"change/{n}" for n in range(5)}
    assert bodies[0]["type"] == "component.changed"
    assert bodies[0]["data"]["condition"] == "down"


@pytest.mark.slow
async def test_a_refused_call_is_repeated_for_a_day_with_growing_pauses(
    engine: Engine, receiver: WebhookReceiver
) -> None:
    receiver.answer = b"HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n"
    hook = queue(engine, receiver.url)
    now = clock()
    tried = list[int]()
    async with delivering(engine, local(receiver), now):
        while True:
            tried.append(now())
            await until(lambda: states(engine)[0][1] == len(tried))
            with read_transaction(engine) as connection:
                due = connection.execute(select(webhook_calls.c.next_attempt_at)).scalar_one()
            if due is None:
                break
            now.now = Instant(due)
    pauses = [later - earlier for earlier, later in pairwise(tried)]
    assert pauses == sorted(pauses)
    assert pauses[: len(RETRY_PAUSES_MS)] == list(RETRY_PAUSES_MS)[: len(pauses)]
    assert DAY - max(pauses) < tried[-1] - tried[0] <= GIVE_UP_AFTER_MS
    assert states(engine)[0] == ("given up", len(tried), "given up after a day: answered 500")
    assert len({one.headers["webhook-id"] for one in receiver.received}) == 1
    assert len({one.headers["webhook-signature"] for one in receiver.received}) == len(tried)
    with read_transaction(engine) as connection:
        (shown,) = list_webhooks(connection)
    assert (shown.hook, shown.waiting, shown.given_up, shown.stopped) == (hook, 0, 1, None)


async def test_missed_calls_follow_later_and_410_stops_the_webhook(
    engine: Engine, receiver: WebhookReceiver
) -> None:
    receiver.answer = b"HTTP/1.1 503 Later\r\nContent-Length: 0\r\n\r\n"
    queue(engine, receiver.url, number=2)
    now = clock(NOW + 10)
    async with delivering(engine, local(receiver), now):
        await until(lambda: [attempts for _, attempts, _ in states(engine)] == [1, 0])
        receiver.answer = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
        now.now = Instant(now() + 5 * SECOND)
        await until(lambda: {state for state, _, _ in states(engine)} == {"delivered"})
        receiver.answer = b"HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n"
        with write_transaction(engine) as connection:
            announced = [
                Announcement(f"change/x{n}", now() + n, (), change(UptimeStatus.UP)) for n in range(3)
            ]
            queue_calls(connection, PAGE, announced, now())
        await until(lambda: [one[0] for one in states(engine)].count("given up") == 3)
    assert len(receiver.received) == 4  # of the last three calls, only the first
    with read_transaction(engine) as connection:
        (shown,) = list_webhooks(connection)
    assert shown.stopped == "it answered 410 (gone)"


def both(folder: Path, *receivers: WebhookReceiver) -> str:
    """A file with the authorities of both."""
    found = folder / "both.pem"
    found.write_text("".join(Path(one.ca_file).read_text() for one in receivers))
    return str(found)


async def test_a_slow_receiver_does_not_hold_up_the_others(engine: Engine, tmp_path: Path) -> None:
    (tmp_path / "slow").mkdir()
    slow = WebhookReceiver(tmp_path / "slow")
    slow.wait_s = 60
    async with slow.listening(), WebhookReceiver(tmp_path).listening() as quick:
        queue(engine, slow.url, quick.url, number=3)
        async with delivering(engine, local(quick, ca_file=both(tmp_path, slow, quick)), clock(NOW + 10)):
            await until(lambda: len(quick.received) == 3)
            await until(lambda: slow.received)  # it has not answered yet
    assert slow.connections == 1


async def test_a_webhook_removed_meanwhile_is_not_posted_to(
    engine: Engine, receiver: WebhookReceiver
) -> None:
    hook = queue(engine, receiver.url, number=2)
    with write_transaction(engine) as connection:
        remove_webhook(connection, hook)
    async with delivering(engine, local(receiver), clock(NOW + 10)) as rounds:
        await pass_rounds(rounds)
    assert (receiver.connections, states(engine)) == (0, [])


async def test_calls_that_ended_a_month_ago_are_deleted(engine: Engine, receiver: WebhookReceiver) -> None:
    hook = queue(engine, receiver.url)
    with write_transaction(engine) as connection:
        connection.execute(update(webhook_calls).values(state="given up", ended_at=NOW))
        queue_test(connection, hook, Instant(NOW + 31 * DAY))
    async with delivering(engine, local(receiver), clock(NOW + 31 * DAY)):
        await until(lambda: [state for state, _, _ in states(engine)] == ["delivered"])


# By staff


class Staff:
    """Asks the staff's API about webhooks."""

    def __init__(self, engine: Engine, rules: AddressRules) -> None:
        config = page_config({"api": ["a"], "web": ["w"]})
        api = build_api(engine, "t", clock(), lambda: config, rules, list, list)
        self._transport = httpx.ASGITransport(api)

    async def __call__(self, method: str, path: str, body: Any = None, **headers: str) -> httpx.Response:
        shown = {"Authorization": "Bearer t", **headers}
        async with httpx.AsyncClient(transport=self._transport, base_url="http://status") as client:
            return await client.request(method, path, json=body, headers=shown)


async def test_staff_add_test_and_remove_a_webhook(engine: Engine, receiver: WebhookReceiver) -> None:
    staff = Staff(engine, local(receiver))
    key = {"Idempotency-Key": "k1"}
    added = await staff("POST", "/hooks", {"url": receiver.url, "components": ["web"]}, **key)
    assert added.status_code == 201
    hook, secret = added.json()["hook"], added.json()["secret"]
    assert len(base64.b64decode(secret.removeprefix("whsec_"))) == 32
    again = await staff("POST", "/hooks", {"url": receiver.url, "components": ["web"]}, **key)
    assert (again.status_code, again.json()["hook"]) == (200, hook)
    other = await staff("POST", "/hooks", {"url": receiver.url}, **key)
    assert other.status_code == 409
    assert (await staff("GET", "/hooks", Authorization="Bearer x")).status_code == 401
    (shown,) = (await staff("GET", "/hooks")).json()
    assert shown["components"] == ["web"]
    assert secret not in (await staff("GET", f"/hooks/{hook}")).text
    call = (await staff("POST", f"/hooks/{hook}/test")).json()["call"]
    async with delivering(engine, local(receiver), clock(NOW + 1)):
        await until(lambda: receiver.received)
        await until(lambda: states(engine)[0][0] == "delivered")
    assert receiver.received[0].headers["webhook-id"] == call
    (announced,) = (await staff("GET", f"/hooks/{hook}")).json()["calls"]
    assert (announced["state"], announced["attempts"], announced["reason"]) == (
        "delivered",
        1,
        "answered 204",
    )
    assert (await staff("DELETE", f"/hooks/{hook}")).status_code == 204
    for method, path in (("DELETE", ""), ("GET", ""), ("POST", "/test")):
        assert (await staff(method, f"/hooks/{hook}{path}")).status_code == 404


async def test_an_invalid_webhook_is_refused_with_advice(engine: Engine) -> None:
    staff = Staff(engine, AddressRules())
    for body, why in (
        ({"url": "https://localhost/"}, "loopback"),
        ({"url": "http://9.9.9.9/"}, "https://"),
        ({"url": "https://9.9.9.9/", "components": ["nothing"]}, "choose from: api, web"),
        ({"url": "https://no-such-host.invalid/"}, "the host does not exist"),
    ):
        answer = await staff("POST", "/hooks", body)
        assert answer.status_code == 422
        assert why in answer.json()["detail"]
    assert (await staff("GET", "/hooks")).json() == []


async def test_a_webhook_gets_only_the_components_it_wants(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        hook, _, _ = add_webhook(connection, "https://a.example/", ["web"], None, clock(NOW - 1))
        announced = [Announcement("change/1", NOW, ("api",), change(UptimeStatus.DOWN))]
        announced.append(replace(announced[0], key="incident/1", components=()))
        queue_calls(connection, PAGE, announced, NOW)
        posted = latest_calls(connection, hook)
    assert [one.announcement for one in posted] == ["incident/1"]


async def test_a_call_that_fails_unexpectedly_is_retried_and_then_lets_later_calls_through(
    engine: Engine, receiver: WebhookReceiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    queue(engine, receiver.url, number=2)
    break_for(monkeypatch, delivery, "post", "change/0")
    monkeypatch.setattr(delivery, "RETRY_PAUSES_MS", (0,))
    async with delivering(engine, local(receiver), clock(NOW + SECOND)):
        await until(lambda: [one[:2] for one in states(engine)] == [("given up", 3), ("delivered", 1)])
    assert "unexpected error in Garant (ValueError)" in states(engine)[0][2]
