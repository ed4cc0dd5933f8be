"""The servers and settings of a vendor who moves in."""

import re
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from cli.local.ports import HOST

PAGE = (Path(__file__).parents[3] / "docs" / "how-to" / "move-in.md").read_text()
STEPS = re.split(r"^## \d+\. ", PAGE.replace("\\\n", ""), flags=re.M)[1:]


class Healthy(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path in ("/health", "/ping") else 404)
        self.end_headers()

    def log_message(self, *_):
        pass


@contextmanager
def vendors_server():
    with ThreadingHTTPServer((HOST, 0), Healthy) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{HOST}:{server.server_port}"
        server.shutdown()


def mailbox_settings(mail, relay):
    """The page's settings, with the test's servers in place of the vendor's."""
    settings = dict(re.findall(r"^    (GARANT_\w+)=(.*)", STEPS[0], re.M))
    address = mail.new_user()
    ours = {
        "ADDRESS": address,
        "IMAP_USER": address,
        "IMAP_PASSWORD": mail.users[address],
        "IMAP_TLS": "none",
    }
    ours |= {"IMAP_HOST": HOST, "IMAP_PORT": mail.imap_port, "SMTP_HOST": HOST, "SMTP_PORT": relay.port}
    ours |= {"SMTP_TLS": "none", "SMTP_USER": "", "SMTP_PASSWORD": ""}
    return settings | {f"GARANT_SUPPORT_{name}": str(value) for name, value in ours.items()}


UNUSED = (
    r"ticket|first response|response time|deadline|severit|support hours|quota|\bclaim|premises|deployment"
    r"|\bcloud\b|IBAN|billing address|credit note|issued automatically|^invoices$|mailbox|quarantine"
    r"|earlier release|upgrading|Deutsch|Français|to terminate|quarter or year|\bplans?\b|base terms"
)
STAFF_NEVER_READ = re.compile(rf"{UNUSED}|component|\bVAT\b", re.I)
