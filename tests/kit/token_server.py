"""An OAuth 2 token endpoint on loopback, which also tells a server whether a token holds (RFC 7662)."""

from __future__ import annotations

import base64
import json
import secrets
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote_plus

from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import RSAKey

CLIENT_ID, CLIENT_SECRET = "garant-client", "s3cret~of+the/client"


@cache
def _key() -> RSAKey:
    return RSAKey.generate_key(2048)


def service_account_key() -> str:
    """The text of a key file as Google writes it."""
    pem = _key().as_pem(private=True).decode()
    key = {"type": "service_account", "client_email": "garant@project.example", "private_key_id": "k1"}
    return json.dumps(key | {"private_key": pem})


class TokenServer:
    def __init__(self) -> None:
        self.url = self.introspection_url = ""
        self.reset()

    def reset(self) -> None:
        self.user = "support@garant.example"
        """Whose tokens it gives, unless an assertion names a user."""
        self.expires_in: object = 3600
        self.answer: tuple[int, object] | None = None
        """The status and body with which it answers every request for a token instead."""
        self.retry_after = ""
        self.rotates = False
        """Whether each refresh token works once."""
        self.wants_basic = False
        self.refresh_tokens = {"first-refresh-token"}
        self.active: dict[str, str] = {}
        """The user of each access token that holds."""
        self.issued: list[str] = []
        self.introspected: list[str] = []
        self.requests: list[dict] = []

    def introspect(self, form: dict) -> tuple[int, object]:
        self.introspected.append(form.get("token", ""))
        user = self.active.get(self.introspected[-1])
        return 200, {"active": user is not None, "username": user or "nobody"}

    def issue(self, form: dict, authorization: str) -> tuple[int, object]:
        self.requests.append(form)
        if self.answer is not None:
            return self.answer
        user, more = self.user, {}
        if "assertion" in form:
            try:
                form["claims"] = jwt.decode(form["assertion"], _key()).claims
            except JoseError:
                return 400, {"error": "invalid_grant", "error_description": "Invalid JWT Signature."}
            user = form["claims"]["sub"]
        elif self._read_client(form, authorization) != (CLIENT_ID, CLIENT_SECRET):
            return 401, {"error": "invalid_client", "error_description": f"not {form.get('client_secret')}"}
        if form["grant_type"] == "refresh_token":
            if form["refresh_token"] not in self.refresh_tokens:
                return 400, {"error": "invalid_grant", "error_description": f"not {form['refresh_token']}"}
            if self.rotates:
                more = {"refresh_token": f"refresh-{secrets.token_hex(8)}"}
                self.refresh_tokens = {more["refresh_token"]}
        token = f"access-{secrets.token_hex(700)}"  # as long as Microsoft's
        self.active[token] = user
        self.issued.append(token)
        return 200, {"access_token": token, "token_type": "Bearer", "expires_in": self.expires_in, **more}

    def _read_client(self, form: dict, authorization: str) -> tuple:
        if not self.wants_basic:
            return form.get("client_id"), form.get("client_secret")
        return tuple(map(unquote_plus, base64.b64decode(authorization[6:]).decode().split(":")))


@contextmanager
def token_server() -> Iterator[TokenServer]:
    endpoint = TokenServer()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            if self.path == "/introspect":
                status, answer = endpoint.introspect(form)
            else:
                status, answer = endpoint.issue(form, self.headers.get("Authorization", ""))
            body = json.dumps(answer).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            if endpoint.retry_after:
                self.send_header("Retry-After", endpoint.retry_after)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        base = f"http://127.0.0.1:{server.server_port}"
        endpoint.url, endpoint.introspection_url = f"{base}/token", f"{base}/introspect"
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield endpoint
        finally:
            server.shutdown()
