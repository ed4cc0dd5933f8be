"""How commands find a service, and what they say where there is none."""

from __future__ import annotations

import stat
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest
from pydantic import SecretStr

from garant.client import BILLING, STATUS, SUPPORT, RequestRefused, send_request
from garant.client.tokens import Token, TokenMissing
from services.billing.settings import BillingSettings
from services.status.settings import StatusSettings
from services.support.settings import SupportSettings
from shared.security.tokens import caller_token, service_token

NO_TOKEN = SecretStr("")


@pytest.fixture
def home(tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> Path:
    clean_environment.setenv("GARANT_HOME", str(tmp_path / "home"))
    return tmp_path / "home"


class _Server(BaseHTTPRequestHandler):
    """Answers each request with what the path asks for."""

    def do_GET(self) -> None:
        if self.path == "/garbage":
            self.wfile.write(b"no HTTP at all")
            return
        self.send_response(int(self.path.strip("/")))
        self.end_headers()
        self.wfile.write(b"<h1>a proxy's page</h1>")

    def log_message(self, *_: object) -> None:
        """Nothing."""


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with HTTPServer(("127.0.0.1", 0), _Server) as server:
        thread = Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join()


def test_services_are_looked_for_where_they_are_by_default(home: Path) -> None:
    assert BILLING.url == f"http://127.0.0.1:{BillingSettings().port}"
    assert SUPPORT.url == f"http://127.0.0.1:{SupportSettings().port}"
    assert STATUS.url == f"http://127.0.0.1:{StatusSettings().api_port}"


def test_a_service_is_found_at_its_setting_s_port_or_url(
    home: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    clean_environment.setenv("GARANT_STATUS_API_PORT", "1234")
    assert STATUS.url == "http://127.0.0.1:1234"
    clean_environment.setenv("GARANT_STATUS_URL", "https://status.example/api/")
    assert STATUS.url == "https://status.example/api"


@pytest.mark.parametrize(
    "url", ["http://127.0.0.1:1", "127.0.0.1:80", "ftp://billing", "http://a:port", "http://"]
)
def test_a_service_that_does_not_answer_is_named_with_its_setting(
    home: Path, clean_environment: pytest.MonkeyPatch, url: str
) -> None:
    clean_environment.setenv("GARANT_BILLING_TOKEN", "t")
    clean_environment.setenv("GARANT_BILLING_URL", url)
    with pytest.raises(RequestRefused, match=r"garant run billing.*GARANT_BILLING_URL"):
        BILLING.get("/subscriptions")


def test_what_is_no_service_of_ours_is_shown_as_it_answers(
    home: Path, clean_environment: pytest.MonkeyPatch, server: str
) -> None:
    clean_environment.setenv("GARANT_BILLING_TOKEN", "t")
    clean_environment.setenv("GARANT_BILLING_URL", server)
    for status in (301, 502):
        with pytest.raises(RequestRefused, match=f"answered {status}: <h1>a proxy's page"):
            BILLING.get(f"/{status}")
    with pytest.raises(OSError, match="no HTTP"):
        send_request("GET", f"{server}/garbage")


def test_a_token_is_made_once_and_only_its_owner_may_read_it(
    home: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    token = Token("billing", "GARANT_BILLING_TOKEN")
    with pytest.raises(TokenMissing, match="GARANT_BILLING_TOKEN"):
        caller_token(token, NO_TOKEN, home)
    with pytest.raises(TokenMissing, match="GARANT_BILLING_TOKEN"):
        BILLING.get("/subscriptions")
    made = service_token(token, NO_TOKEN, home)
    assert len(made) >= 32
    assert service_token(token, NO_TOKEN, home) == caller_token(token, NO_TOKEN, home) == made
    assert stat.S_IMODE((home / "billing.token").stat().st_mode) == 0o600
    assert service_token(token, SecretStr("given\n"), home) == "given"
