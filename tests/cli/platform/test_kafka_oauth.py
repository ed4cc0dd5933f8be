"""OAUTHBEARER on a real broker that limits sessions: tokens from an endpoint or a file, renewed, refused."""

from __future__ import annotations

import asyncio
import base64
import json
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace

import pytest
from aiokafka import conn

from cli.platform.permissions import apply_grants
from shared.kafka import oauth as kafka_oauth
from shared.kafka.blocking_reader import BrokerUnreachable, open_reader, partition_offsets, read_topic
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.publish import send_record, service_broker
from shared.kafka.security import TOKEN_PROVIDER, aiokafka_arguments, check_connection
from shared.kafka.topic_admin import describe_layout, ensure_topics
from shared.kafka.topic_reader import open_consumer
from shared.kafka.wait import wait_for_broker
from shared.settings import ConflictingSettings, KafkaSettings, SettingsInvalid
from shared.topics import TERMS_EVENTS
from shared.web.oauth import ClientCredentials, TokenRefused
from tests.cli.kit.running import run
from tests.cli.kit.secure_kafka import PARTITIONS
from tests.kit.token_server import CLIENT_ID, CLIENT_SECRET, token_server
from tests.kit.waiting import eventually, until

PREFIX, PRINCIPAL = "oauth-", "pool-1a2b"
OAUTH = {"security_protocol": "SASL_SSL", "sasl_mechanism": "OAUTHBEARER"}


def jwt(lifetime_s=3600, scope="kafka"):
    claims = {"sub": PRINCIPAL, "scope": scope, "iat": time.time() - 60, "exp": time.time() + lifetime_s}
    parts = (base64.urlsafe_b64encode(json.dumps(one).encode()) for one in ({"alg": "none"}, claims))
    return "".join(part.decode().rstrip("=") + "." for part in parts)


@pytest.fixture
def endpoint(monkeypatch):
    """A token endpoint whose tokens the broker can read."""
    monkeypatch.setattr(kafka_oauth, "_PAUSE_S", 0.2)
    kafka_oauth._shared_tokens.cache_clear()
    with token_server() as server:
        issue = server.issue

        def issue_jwt(form, authorization):
            status, answer = issue(form, authorization)
            if status == 200 and server.answer is None:
                answer["access_token"] = server.issued[-1] = jwt(server.expires_in, form.get("scope", ""))
            return status, answer

        server.issue = issue_jwt
        yield server


@pytest.fixture(scope="module")
def broker(secure):
    """The settings without a token. The broker knows `status` and `auditor` under one name of its own."""
    super_user, names = secure.super_user(PREFIX), {"status": PRINCIPAL, "auditor": PRINCIPAL}
    ensure_topics(super_user)
    apply_grants(super_user, principals=names)
    eventually(lambda: not apply_grants(super_user, dry_run=True, principals=names).new)
    return {"bootstrap": secure.oauth, "prefix": PREFIX, "ca_file": secure.ca, **PARTITIONS, **OAUTH}


def client(broker, endpoint, **more):
    login = {"username": CLIENT_ID, "password": CLIENT_SECRET, "oauth_scope": "kafka"}
    return KafkaSettings(**broker, oauth_token_url=endpoint.url, **login | more)


@pytest.mark.slow
def test_no_event_is_lost_or_repeated_while_tokens_and_sessions_end_and_the_endpoint_is_away(
    broker, endpoint
):
    settings = client(broker, endpoint, oauth_extensions="logicalCluster=lkc-1,identityPoolId=pool-1a2b")
    topic, sent, received = settings.topic(TERMS_EVENTS), [], []

    async def publish(producer):
        while True:
            sent.append(str(len(sent)).encode())
            await (await send_record(producer, topic, sent[-1], key=b"1", headers={"ce_id": "1"}))
            if len(endpoint.issued) >= 3 and endpoint.answer is None:
                return
            await asyncio.sleep(0.02)

    async def interrupt():
        endpoint.expires_in = 2
        tokens = aiokafka_arguments(settings)[TOKEN_PROVIDER]
        tokens.source.discard(tokens.get())
        await until(lambda: len(endpoint.issued) >= 2)
        endpoint.answer, asked = (503, {}), len(endpoint.requests)
        await until(lambda: len(endpoint.requests) >= asked + 4)  # by then the last token has expired
        endpoint.answer = None

    async def consume(consumer):
        async for record in consumer:
            received.append(record.value)

    async def work():
        async with (
            service_broker(settings, "test") as producer,
            open_consumer(settings, topic, auto_offset_reset="earliest") as consumer,
        ):
            consuming = asyncio.create_task(consume(consumer))
            await asyncio.gather(publish(producer), interrupt())
            await until(lambda: len(received) >= len(sent) or consuming.done())
            consuming.cancel()

    with open_reader(settings) as reader:  # the other library, on a connection that outlives its token
        assert partition_offsets(settings, TERMS_EVENTS, reader=reader)
        asyncio.run(work())
        endpoint.expires_in = 3600
        assert received == sent
        assert [record.value for record in read_topic(settings, TERMS_EVENTS, reader=reader)] == sent


def test_a_consumer_stops_while_it_pauses_after_the_end_of_its_session(broker, endpoint, caplog):
    settings = client(broker, endpoint)

    async def work():
        async with open_consumer(settings, settings.topic(TERMS_EVENTS), retry_backoff_ms=1_000) as consumer:
            await until(lambda: re.search("Failed fetch messages.*KafkaConnectionError", caplog.text))
        return consumer._client._conns.values()

    with caplog.at_level("INFO", "aiokafka"):
        assert not any(connection.connected() for connection in asyncio.run(work()))
    fetches = [one for one in caplog.records if one.name == "aiokafka.consumer.fetcher"]
    assert {one.levelname for one in fetches if "KafkaConnectionError" in one.getMessage()} == {"INFO"}


def test_a_token_file_is_read_anew_and_an_expired_token_is_a_refusal(broker, tmp_path):
    file = tmp_path / "token"
    settings = KafkaSettings(**broker, oauth_token_file=file)
    for text, told in [
        (None, "GARANT_KAFKA_OAUTH_TOKEN_FILE .* cannot be read"),
        ("", "must hold the token and nothing else"),
        ('{"access_token":"x"}', "must hold the token and nothing else"),
        (jwt(-30), "refuses the token .*invalid_token.* GARANT_KAFKA_OAUTH_TOKEN_FILE is renewed in time"),
    ]:
        if text is not None:
            file.write_text(text)
        with pytest.raises(BrokerRefused, match=told) as refusal:
            wait_for_broker(settings)
        assert not text or text not in str(refusal.value)
    file.write_text(jwt() + "\n")
    wait_for_broker(settings)
    assert settings.topic(TERMS_EVENTS) in describe_layout(settings).topics


def test_each_mistake_names_its_setting_and_no_secret(broker, endpoint):
    with pytest.raises(
        BrokerRefused, match="check GARANT_KAFKA_USERNAME and GARANT_KAFKA_PASSWORD_F"
    ) as wrong:
        wait_for_broker(client(broker, endpoint, password="of-yesterday"))  # noqa: S106
    assert "of-yesterday" not in str(wrong.value)
    with pytest.raises(BrokerRefused, match=r"insufficient_scope.* Check GARANT_KAFKA_OAUTH_SCOPE") as wrong:
        wait_for_broker(client(broker, endpoint, oauth_scope="mail"))
    assert endpoint.issued[-1] not in str(wrong.value)
    endpoint.answer = (503, {})
    with pytest.raises(BrokerUnreachable, match=r"no token for Kafka: the token endpoint .*HTTP 503"):
        wait_for_broker(client(broker, endpoint, wait_s=0))


def test_clients_share_a_token_until_the_broker_refuses_it(broker, endpoint):
    settings = client(broker, endpoint)
    endpoint.answer = (200, {"access_token": jwt(-30), "expires_in": 3600})
    with pytest.raises(BrokerRefused, match="refuses the token"):
        wait_for_broker(settings)
    endpoint.answer = None
    wait_for_broker(settings)
    describe_layout(settings)
    assert len(endpoint.requests) == 2


def test_the_event_loop_and_its_threads_go_on_while_the_endpoint_is_silent(broker, endpoint):
    asked, may_answer, issue = threading.Event(), threading.Event(), endpoint.issue
    endpoint.issue = lambda *request: (asked.set(), may_answer.wait(), issue(*request))[-1]

    async def work():
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        connecting = asyncio.create_task(check_connection(client(broker, endpoint)))
        await until(asked.is_set)
        await asyncio.to_thread(int)  # a service's database work needs these threads
        assert not connecting.done()
        may_answer.set()
        await connecting

    try:
        asyncio.run(work())
    finally:
        may_answer.set()


@pytest.mark.parametrize("refusing", ["endpoint", "broker"])
def test_an_endpoint_is_asked_ever_less_often_while_it_or_the_broker_refuses(endpoint, monkeypatch, refusing):
    monkeypatch.setattr(kafka_oauth, "_PAUSE_S", 2.0)
    now = [0.0]
    monkeypatch.setattr(kafka_oauth, "time", SimpleNamespace(monotonic=lambda: now[0]))
    tokens = kafka_oauth.PacedTokens(ClientCredentials(endpoint.url, CLIENT_ID, CLIENT_SECRET), "X_")
    endpoint.answer = (400, {"error": "invalid_scope"}) if refusing == "endpoint" else None
    for now[0] in range(300):
        with suppress(TokenRefused):
            tokens.discard(tokens.get())
    assert 8 <= len(endpoint.requests) <= 10
    endpoint.answer, now[0] = None, 360
    tokens.discard(tokens.get())
    assert tokens.get().value == endpoint.issued[-1]


def test_extensions_go_to_the_broker_beside_the_token(tmp_path):
    (tmp_path / "token").write_text("abc")
    extensions = "logicalCluster=lkc-1, identityPoolId=pool-1,pool-2"
    settings = KafkaSettings(**OAUTH, oauth_token_file=tmp_path / "token", oauth_extensions=extensions)
    tokens = aiokafka_arguments(settings)[TOKEN_PROVIDER]
    message, _ = asyncio.run(conn.OAuthAuthenticator(sasl_oauth_token_provider=tokens).step(None))
    assert message == b"n,,\1auth=Bearer abc\1logicalCluster=lkc-1\1identityPoolId=pool-1,pool-2\1\1"
    assert tokens.blocking().extensions() == tokens.extensions()


@pytest.mark.parametrize(
    ("given", "told"),
    [
        (OAUTH, "there is no token: set GARANT_KAFKA_OAUTH_TOKEN_URL"),
        (OAUTH | {"oauth_token_url": "https://id.example"}, "there is no user"),
        (OAUTH | {"oauth_token_url": "id.example"}, "GARANT_KAFKA_OAUTH_TOKEN_URL: an address begins"),
        (OAUTH | {"oauth_token_file": "t", "password": "p"}, "GARANT_KAFKA_PASSWORD is set, but the token"),
        (OAUTH | {"oauth_token_file": "t", "oauth_extensions": "lkc-1"}, "write NAME=VALUE"),
        (OAUTH | {"oauth_token_file": "t", "oauth_extensions": "auth=x"}, "write NAME=VALUE"),
        ({"security_protocol": "SASL_SSL", "oauth_token_file": "t"}, "set that to OAUTHBEARER"),
        ({"oauth_token_file": "t"}, "GARANT_KAFKA_SECURITY_PROTOCOL is PLAINTEXT"),
    ],
)
def test_settings_that_cannot_work_say_what_to_set(clean_environment, given, told):
    with pytest.raises((ConflictingSettings, SettingsInvalid), match=told):
        KafkaSettings(**given)


def test_an_issued_user_name_wins_over_the_chart_s(clean_environment):
    clean_environment.setenv("GARANT_KAFKA_DEFAULT_USERNAME", "garant-billing")
    login = {"security_protocol": "SASL_SSL", "password": "p"}
    assert KafkaSettings(**login).username == "garant-billing"
    clean_environment.setenv("GARANT_KAFKA_USERNAME", "ABCD1234\n")
    assert KafkaSettings(**login).username == "ABCD1234"


def test_permissions_are_for_the_named_principals_only_and_shared_ones_have_no_surplus(secure, broker):
    names = ("--principal", f"status=User:{PRINCIPAL}", "--principal", f"auditor={PRINCIPAL}")
    environment = {"GARANT_KAFKA_BOOTSTRAP": secure.plain, "GARANT_KAFKA_PREFIX": PREFIX}
    applied = run(environment, "platform", "permissions", "--apply", *names)
    assert applied.output == "0 permissions granted, 25 in total\n"
    commands = run(environment, "platform", "permissions", "--commands", "--principal", "probe=CN=a,O=b")
    assert [line.split()[7] for line in commands.output.splitlines()] == ["User:CN=a,O=b"] * 2
