"""Access tokens are fetched, kept and renewed, and an error says what to change without telling a secret."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from cli.local.ports import free_port
from shared.web.oauth import (
    AccessTokens,
    ClientCredentials,
    RefreshToken,
    ServiceAccount,
    TokenRefused,
    TokenUnavailable,
)
from tests.kit.token_server import CLIENT_ID, CLIENT_SECRET, service_account_key, token_server


@pytest.fixture
def endpoint():
    with token_server() as server:
        yield server


def tokens_of(url, now=None, secret=CLIENT_SECRET):
    now = now or [0.0]
    return AccessTokens(ClientCredentials(url, CLIENT_ID, secret, "mail"), "X_", clock=lambda: now[0])


def test_threads_share_one_token_until_five_minutes_before_it_expires(endpoint):
    now = [0.0]
    tokens = tokens_of(endpoint.url, now)
    with ThreadPoolExecutor(8) as pool:
        assert {one.value for one in pool.map(lambda _: tokens.get(), range(8))} == {endpoint.issued[0]}
    now[0] = 3299
    assert tokens.get().value == endpoint.issued[0]
    now[0] = 3300
    assert tokens.get().value == endpoint.issued[1]
    assert [one["scope"] for one in endpoint.requests] == ["mail", "mail"]


def test_a_refused_token_is_replaced_once_however_many_report_it(endpoint):
    tokens = tokens_of(endpoint.url)
    refused = tokens.get()
    for _ in range(2):
        tokens.discard(refused)
        assert tokens.get().value == endpoint.issued[1]


def test_while_the_endpoint_is_down_the_old_token_serves_until_it_expires(endpoint):
    now = [0.0]
    tokens = tokens_of(endpoint.url, now)
    first = tokens.get().value
    endpoint.answer, now[0] = (503, "down"), 3590
    assert [tokens.get().value, tokens.get().value] == [first, first]
    assert len(endpoint.requests) == 2
    now[0] = 3600
    with pytest.raises(TokenUnavailable, match="HTTP 503"):
        tokens.get()
    endpoint.answer = None
    assert tokens.get().value != first


@pytest.mark.parametrize(("stated", "seconds"), [("3599", 3599), (None, 600), (0, 600), ("nan", 600)])
def test_a_lifetime_may_be_text_or_missing(endpoint, stated, seconds):
    endpoint.expires_in = stated
    assert tokens_of(endpoint.url).get().expires_at == seconds


def test_an_endpoint_that_wants_the_secret_in_the_header_gets_it_there(endpoint):
    endpoint.wants_basic = True
    tokens = tokens_of(endpoint.url)
    tokens.discard(tokens.get())
    assert tokens.get().value == endpoint.issued[1]
    assert len(endpoint.requests) == 3


def test_a_rotated_refresh_token_is_used_next_and_a_revoked_one_is_named(endpoint):
    endpoint.rotates = True
    tokens = AccessTokens(RefreshToken(endpoint.url, CLIENT_ID, CLIENT_SECRET, "first-refresh-token"), "X_")
    for _ in range(3):
        tokens.discard(tokens.get())
    endpoint.refresh_tokens = set()
    with pytest.raises(TokenRefused, match="X_REFRESH_TOKEN") as raised:
        tokens.get()
    assert tokens.refresh_token not in str(raised.value)


def test_a_service_account_signs_for_the_user(endpoint):
    account = ServiceAccount(endpoint.url, service_account_key(), "help@vendor.example", "mail")
    AccessTokens(account, "X_", clock=lambda: 1000.5).get()
    assert endpoint.requests[0]["claims"] == {
        **{"iss": "garant@project.example", "sub": "help@vendor.example", "scope": "mail"},
        **{"aud": endpoint.url, "iat": 1000, "exp": 4600},
    }
    endpoint.answer = (401, {"error": "unauthorized_client"})
    with pytest.raises(TokenRefused, match="domain-wide delegation"):
        AccessTokens(account, "X_").get()


@pytest.mark.parametrize("key", ["/keys/key.json", "[]", "{}", '{"client_email": "a", "private_key": "b"}'])
def test_what_is_no_key_file_is_named(endpoint, key):
    with pytest.raises(TokenRefused, match="X_SERVICE_ACCOUNT_KEY is not"):
        AccessTokens(ServiceAccount(endpoint.url, key, "help@vendor.example", "mail"), "X_").get()


@pytest.mark.parametrize(
    ("answer", "advice"),
    [
        (None, "X_CLIENT_ID and X_CLIENT_SECRET"),
        ((401, {"error": "invalid_client", "error_description": "AADSTS7000215: x"}), "value, not its ID"),
        ((400, {"error": "invalid_scope"}), "X_SCOPE"),
        ((200, "<html>"), "X_TOKEN_URL"),
        ((302, {}), "X_TOKEN_URL"),
        ((200, {"access_token": "two\r\nlines"}), "X_TOKEN_URL"),
    ],
)
def test_a_refusal_names_the_setting_and_no_secret(endpoint, answer, advice):
    endpoint.answer = answer
    tokens = tokens_of(endpoint.url, None, "wrong-secret")
    with pytest.raises(TokenRefused, match=advice) as raised:
        tokens.get()
    assert "wrong-secret" not in f"{raised.value} {tokens.grant!r} {tokens.grant}"


def test_an_endpoint_that_cannot_be_reached_is_no_refusal():
    with pytest.raises(TokenUnavailable, match="cannot be reached"):
        tokens_of(f"http://127.0.0.1:{free_port()}/token").get()


def test_retry_after_is_honoured_for_up_to_five_minutes(endpoint):
    now = [0.0]
    tokens = tokens_of(endpoint.url, now)
    endpoint.answer, endpoint.retry_after = (429, {}), "9000"
    with pytest.raises(TokenUnavailable, match="429"):
        tokens.get()
    endpoint.answer, now[0] = None, 299
    with pytest.raises(TokenUnavailable, match="Retry-After"):
        tokens.get()
    now[0] = 300
    assert [tokens.get().value] == endpoint.issued
