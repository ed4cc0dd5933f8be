"""A customer with a target, and the emails that they get about incidents."""

import threading
import time
from email import message_from_bytes, policy
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from cli.local.demo.emails import _read_inbox
from garant.client import BILLING, SUPPORT
from garant.time import DAY, format_instant


@pytest.fixture
def shop():
    """A web server that answers with its `status`."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(server.status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.status = 200
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def read_emails(address, subject):
    emails = [message_from_bytes(raw, policy=policy.default) for raw in _read_inbox(address)]
    return [email for email in emails if subject in email["Subject"]]


def add_customer(account, target, language):
    sold = {"deployment": "cloud", "price": "3100.00", "term": "month", "language": language}
    starts_on = format_instant(int(time.time() * 1_000) - DAY)[:10]
    sold |= {"account": account, "subscription": account, "targets": [target], "starts_on": starts_on}
    BILLING.post("/subscriptions", sold)
    contact = {"account": account, "name": account.title(), "language": language}
    SUPPORT.request("PUT", f"/contacts/{account}", contact | {"addresses": [f"{account}@customers.example"]})
